package documents

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// update rewrites all generated sections. The packages run one after another, because two of them write to the same page.
const update = "RAFTFLEET_UPDATE=1 go test -p 1 -run TestReference ./cmd/fleetctl ./cmd/fleetd ./fleet"

// Generated checks that a page has the given text between the lines <!-- generated: NAME --> and <!-- end -->. If RAFTFLEET_UPDATE is
// set, it writes the text there instead.
func Generated(tb testing.TB, page, name, text string) {
	tb.Helper()
	whole, err := os.ReadFile(page)
	if err != nil {
		tb.Fatal(err)
	}
	begin, end := "<!-- generated: "+name+" -->\n", "<!-- end -->\n"
	before, rest, _ := strings.Cut(string(whole), begin)
	have, after, found := strings.Cut(rest, end)
	want := "\n" + strings.TrimSpace(text) + "\n\n"
	switch {
	case !found:
		tb.Fatalf("%s has no generated section %q", page, name)
	case have == want:
	case os.Getenv("RAFTFLEET_UPDATE") == "":
		tb.Errorf("the section %q of %s is stale. To update it, run: %s", name, page, update)
	default:
		if err := os.WriteFile(page, []byte(before+begin+want+end+after), 0o644); err != nil {
			tb.Fatal(err)
		}
	}
}

// Table returns a Markdown table, or "" if there are no rows.
func Table(headings []string, rows [][]string) string {
	if len(rows) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| " + strings.Join(headings, " | ") + " |\n|" + strings.Repeat("---|", len(headings)) + "\n")
	for _, row := range rows {
		for _, cell := range row {
			b.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`) + " ")
		}
		b.WriteString("|\n")
	}
	return b.String() + "\n"
}

// Code formats text as code, unless it is empty.
func Code(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

// literal matches the words of a help text that Markdown should show as they are: flags, variables, URLs and paths.
var literal = regexp.MustCompile(`--[a-z][a-z0-9-]*|\$[A-Z][A-Z0-9_]*|(?:s3://|~/)[\w/.]*\w`)

// Prose converts a help text to Markdown.
func Prose(text string) string { return literal.ReplaceAllString(text, "`$0`") }

// Flag returns how a flag is written, its default unless that is a zero value, and its description, all in Markdown.
func Flag(f *pflag.Flag) (name, byDefault, meaning string) {
	value, usage := pflag.UnquoteUsage(f)
	name = Code(strings.TrimSpace("--" + f.Name + " " + strings.NewReplacer("Array", "", "Slice", "").Replace(value)))
	if f.Shorthand != "" {
		name = Code("-"+f.Shorthand) + ", " + name
	}
	switch {
	case f.DefValue == "false", f.DefValue == "0", f.DefValue == "0s", f.DefValue == "[]":
	case strings.Contains(f.DefValue, " "): // a description, not a value
		byDefault = Prose(f.DefValue)
	default:
		byDefault = Code(f.DefValue)
	}
	return name, byDefault, Prose(usage)
}

// Flags returns a table of flags.
func Flags(flags *pflag.FlagSet) string {
	var rows [][]string
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			name, byDefault, meaning := Flag(f)
			rows = append(rows, []string{name, byDefault, meaning})
		}
	})
	return Table([]string{"Flag", "Default", "Meaning"}, rows)
}

// CommandIndex returns a table that links to the sections of a program's commands.
func CommandIndex(root *cobra.Command) string {
	var rows [][]string
	for _, cmd := range subcommands(root) {
		rows = append(rows, []string{fmt.Sprintf("[%s](#%s-%[1]s)", cmd.Name(), root.Name()), Prose(cmd.Short)})
	}
	return Table([]string{"Command", "Purpose"}, rows)
}

// CommandSections returns a section for each command below parent. The function flags describes the flags of a command.
func CommandSections(parent *cobra.Command, flags func(*cobra.Command) string) string {
	var b strings.Builder
	for _, cmd := range subcommands(parent) {
		level := min(len(strings.Fields(cmd.CommandPath())), 3)
		fmt.Fprintf(&b, "%s %s\n\n%s.\n\n", strings.Repeat("#", level), cmd.CommandPath(), Prose(cmd.Short))
		if !cmd.HasSubCommands() {
			b.WriteString(block(strings.TrimSuffix(cmd.UseLine(), " [flags]")))
		}
		for paragraph := range strings.SplitSeq(cmd.Long, "\n\n") {
			if strings.HasPrefix(paragraph, "  ") {
				b.WriteString(block(paragraph))
			} else if rest, named := strings.CutPrefix(paragraph, cmd.Name()+" "); named {
				b.WriteString(Code(cmd.Name()) + " " + Prose(rest) + "\n\n")
			} else if paragraph != "" {
				b.WriteString(Prose(paragraph) + "\n\n")
			}
		}
		if len(cmd.Aliases) > 0 {
			b.WriteString("Alias: `" + strings.Join(cmd.Aliases, "`, `") + "`.\n\n")
		}
		b.WriteString(flags(cmd))
		if cmd.Example != "" {
			b.WriteString("For example:\n\n" + block(cmd.Example))
		}
		b.WriteString(CommandSections(cmd, flags))
	}
	return b.String()
}

// CommandSynopses is like CommandSections, but leaves the explanations and examples to --help. It returns the flags for
// which isShared is true in a table of their own, and only names them beside each command.
func CommandSynopses(root *cobra.Command, isShared func(*pflag.Flag) bool) (sections, sharedFlags string) {
	s := synopses{isShared: isShared, shared: pflag.NewFlagSet("shared", pflag.PanicOnError)}
	s.addBelow(root)
	return s.text.String(), Flags(s.shared)
}

type synopses struct {
	isShared func(*pflag.Flag) bool
	shared   *pflag.FlagSet
	text     strings.Builder
}

func (s *synopses) addBelow(parent *cobra.Command) {
	for _, cmd := range subcommands(parent) {
		level := min(len(strings.Fields(cmd.CommandPath())), 3)
		fmt.Fprintf(&s.text, "%s %s\n\n%s.\n\n", strings.Repeat("#", level), cmd.CommandPath(), Prose(cmd.Short))
		usage, own := strings.TrimSuffix(cmd.UseLine(), " [flags]"), pflag.NewFlagSet("own", pflag.PanicOnError)
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden || !s.isShared(f) {
				own.AddFlag(f)
				return
			}
			if s.shared.Lookup(f.Name) == nil {
				s.shared.AddFlag(f)
			}
			value, _ := pflag.UnquoteUsage(f)
			usage += " [" + strings.TrimSpace("--"+f.Name+" "+strings.TrimSuffix(value, "Array")) + "]"
		})
		if usage != cmd.CommandPath() {
			s.text.WriteString(block(usage))
		}
		s.text.WriteString(Flags(own))
		s.addBelow(cmd)
	}
}

func subcommands(parent *cobra.Command) (all []*cobra.Command) {
	for _, cmd := range parent.Commands() {
		if cmd.IsAvailableCommand() {
			all = append(all, cmd)
		}
	}
	return all
}

// block returns a block whose commands the tests do not run. It removes the indentation of help texts.
func block(text string) string {
	return "```text\n" + strings.ReplaceAll(strings.TrimPrefix(text, "  "), "\n  ", "\n") + "\n```\n\n"
}
