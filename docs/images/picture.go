//go:build ignore

// Picture runs the demo, asks a node for its status after the crash, and draws what both
// printed as docs/images/demo.svg for README.md. It needs script(1) of util-linux:
//
//	go run docs/images/picture.go
package main

import (
	"bufio"
	"fmt"
	"html"
	"log"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

func main() {
	if out, err := exec.Command("go", "build", "-o", "bin/", "./cmd/fleetd", "./cmd/fleetctl").CombinedOutput(); err != nil {
		log.Fatalf("%v\n%s", err, out)
	}
	demo := exec.Command("bin/fleetd", "demo", "--groups", "1000", "--for", "10s")
	stdout, err := demo.StdoutPipe()
	if err != nil {
		log.Fatal(err)
	}
	if err := demo.Start(); err != nil {
		log.Fatal(err)
	}
	var lines, status []string
	var addr string
	for s := bufio.NewScanner(stdout); s.Scan(); {
		line := s.Text()
		if _, after, ok := strings.Cut(line, "--addr "); ok {
			addr, _, _ = strings.Cut(after, " ")
		}
		lines = append(lines, line)
		if status == nil && strings.Contains(line, "node suspect") {
			status = terminal("bin/fleetctl --addr " + addr + " status")
		}
	}
	if err := demo.Wait(); err != nil {
		log.Fatal(err)
	}
	// The picture leaves out how the demo starts, and the seconds in which nothing happens.
	table, crash := index(lines, "leaders on"), index(lines, "kill -9")
	nodes := index(status, "NAME")
	shown := slices.Concat(
		[]string{"$ go run ./cmd/fleetd demo --groups 1000", "  …"}, lines[table:table+2], lines[crash-1:],
		[]string{"", "$ fleetctl status      # in another terminal, just after the crash", "  …"}, status[nodes:nodes+7],
	)
	if err := os.WriteFile("docs/images/demo.svg", []byte(draw(shown)), 0o644); err != nil {
		log.Fatal(err)
	}
}

// terminal returns what a command prints on a terminal, without colors.
func terminal(command string) []string {
	out, err := exec.Command("script", "-qc", command, "/dev/null").Output()
	if err != nil {
		log.Fatal(err)
	}
	return strings.Split(regexp.MustCompile("\x1b\\[[0-9]*m|\r").ReplaceAllString(string(out), ""), "\n")
}

func index(lines []string, part string) int {
	i := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, part) })
	if i < 0 {
		log.Fatalf("no line contains %q", part)
	}
	return i
}

func draw(lines []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 860 %d" font-family="ui-monospace,Menlo,Consolas,'DejaVu Sans Mono',monospace" font-size="13">`+"\n", 17*len(lines)+20)
	b.WriteString(`<rect width="100%" height="100%" rx="8" fill="#161b22"/>` + "\n")
	for i, line := range lines {
		color := "#c9d1d9"
		switch {
		case strings.HasPrefix(line, "$ "):
			color = "#79c0ff"
		case strings.Contains(line, "s  > "), strings.Contains(line, "suspect"):
			color = "#e3b341"
		case strings.HasPrefix(line, "Every "):
			color = "#56d364"
		}
		fmt.Fprintf(&b, `<text x="14" y="%d" fill="%s" xml:space="preserve">%s</text>`+"\n", 17*i+24, color, html.EscapeString(line))
	}
	b.WriteString("</svg>\n")
	return b.String()
}
