package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/term"

	"github.com/raftfleet/raftfleet/internal/base/textfile"
)

// script runs the queries on standard input, until one fails.
func (s *sqlSession) script(ctx context.Context) error {
	text, err := textfile.ReadAll(s.in, "standard input", textfile.MaxBytes)
	if err != nil {
		return usagef("give queries as text", "%v", err)
	}
	open := ""
	for line := range strings.Lines(string(text)) {
		if open += line; isComplete(open) {
			if err := s.run(ctx, open); err != nil {
				return err
			}
			open = ""
		}
	}
	return s.run(ctx, open)
}

var (
	// quotedOrComment matches the parts of SQL in which a semicolon ends nothing. One that is still open is matched to the end.
	quotedOrComment = regexp.MustCompile("(?s)'[^']*'?|\"[^\"]*\"?|`[^`]*`?|\\[[^\\]]*\\]?|--[^\n]*|/\\*.*?(?:\\*/|$)")
	closedComment   = regexp.MustCompile(`(?s)^--|^/\*.*\*/$`)
)

// isComplete reports whether lines are a command, or end with a whole statement, or have nothing to run.
func isComplete(lines string) bool {
	code := strings.TrimSpace(quotedOrComment.ReplaceAllStringFunc(lines, func(part string) string {
		if closedComment.MatchString(part) {
			return " "
		}
		return "x"
	}))
	return code == "" || code[0] == '.' || strings.HasSuffix(code, ";")
}

// shell reads queries from a terminal. Ctrl-C cancels the running query or the open one, and Ctrl-D leaves.
func (s *sqlSession) shell(ctx context.Context) error {
	if f, is := s.in.(*os.File); is {
		before, err := term.MakeRaw(int(f.Fd()))
		if err != nil {
			return err
		}
		defer term.Restore(int(f.Fd()), before)
	}
	keys := newKeyboard(ctx, s.in)
	screen := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{keys, s.errs}, "")
	screen.History = loadHistory(s.cacheFile("sql-history"))
	if s.width > 0 {
		screen.SetSize(s.width, 24)
	}
	defer func(out, errs io.Writer) { s.out, s.errs = out, errs }(s.out, s.errs)
	if s.errs = screen; s.outTerminal { // a raw terminal needs other line ends
		s.out = screen
	}
	fmt.Fprintln(screen, plural(len(s.db.Tables), "table")+": "+sqlHelp)
	for open := ""; ; {
		if screen.SetPrompt("sql> "); open != "" {
			screen.SetPrompt("...> ")
		}
		line, err := screen.ReadLine()
		switch open += line + "\n"; {
		case err != nil && err != term.ErrPasteIndicator:
			screen.SetPrompt("")
			fmt.Fprintln(screen)
			return ctx.Err()
		case keys.dropped.Swap(false):
		case slices.Contains([]string{".quit", ".exit", "quit", "exit", `\q`}, strings.TrimRight(open, "; \n")):
			return nil
		case slices.Contains([]string{".help", "help", `\?`}, strings.TrimRight(open, "; \n")):
			fmt.Fprintln(screen, sqlHelp)
		case !isComplete(open):
			continue
		default:
			query, cancel := context.WithCancel(ctx)
			keys.running.Store(&cancel)
			s.report(query, s.run(query, open))
			keys.running.Store(nil)
			cancel()
		}
		open = ""
	}
}

// A keyboard passes on what is typed, except for Ctrl-C, which a raw terminal does not turn into a signal.
type keyboard struct {
	ctx     context.Context
	typed   chan byte
	running atomic.Pointer[context.CancelFunc]
	dropped atomic.Bool // Ctrl-C has ended the line
}

const ctrlC = 3

func newKeyboard(ctx context.Context, in io.Reader) *keyboard {
	k := &keyboard{ctx: ctx, typed: make(chan byte, 64<<10)}
	go func() { // reading from a terminal cannot be canceled; the goroutine ends with the process
		defer close(k.typed)
		for key := make([]byte, 1); ; {
			if _, err := io.ReadFull(in, key); err != nil {
				return
			}
			if cancel := k.running.Load(); key[0] == ctrlC && cancel != nil {
				(*cancel)()
			} else {
				k.typed <- key[0]
			}
		}
	}()
	return k
}

func (k *keyboard) Read(p []byte) (int, error) {
	select {
	case key, open := <-k.typed:
		if !open {
			return 0, io.EOF
		}
		if p[0] = key; key == ctrlC {
			p[0] = '\r'
			k.dropped.Store(true)
		}
		return 1, nil
	case <-k.ctx.Done():
		return 0, io.EOF
	}
}

// cacheFile returns the path of a file that only saves the user work. Its directory may not exist yet. It is "" if the user has no home.
func (a *app) cacheFile(name string) string {
	if dir := a.env("XDG_CACHE_HOME"); dir != "" {
		return filepath.Join(dir, "raftfleet", name)
	}
	if dir := a.env("LOCALAPPDATA"); dir != "" && runtime.GOOS == "windows" {
		return filepath.Join(dir, "raftfleet", name)
	}
	if home := a.env("HOME"); home != "" {
		return filepath.Join(home, ".cache", "raftfleet", name)
	}
	return ""
}

// history is a term.History that is kept in a file, if that is possible.
type history struct {
	file  string
	lines []string
}

const historyLines = 500

func loadHistory(file string) *history {
	text, _ := os.ReadFile(file)
	return &history{file, strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })}
}

func (h *history) Add(line string) {
	if strings.TrimSpace(line) == "" || h.Len() > 0 && h.At(0) == line {
		return
	}
	h.lines = append(h.lines, line)
	if h.file != "" && os.MkdirAll(filepath.Dir(h.file), 0o700) == nil {
		saved := append(loadHistory(h.file).lines, line) // with those of other shells
		_ = os.WriteFile(h.file, []byte(strings.Join(saved[max(0, len(saved)-historyLines):], "\n")+"\n"), 0o600)
	}
}

func (h *history) Len() int          { return len(h.lines) }
func (h *history) At(ago int) string { return h.lines[len(h.lines)-1-ago] }
