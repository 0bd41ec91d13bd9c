package documents

import (
	"regexp"
	"strings"
)

// Line is a command line of a document, as it stands there.
type Line struct {
	Number int // of its first line
	Text   string
}

var (
	fenced   = regexp.MustCompile("^```(\\w*)")
	indented = regexp.MustCompile(`^ {4}\s*(.*)$`)
	comment  = regexp.MustCompile(`^(?:#   |//\t)(.*)$`)
	// Other text in backquotes is a name, a path or code.
	inSentence = regexp.MustCompile("`((?:cd|curl|docker|fleet[a-z]+|git|go|kubectl|podman|scp|systemctl|[A-Z_]+=[^\\s`]*) [^`]+)`")
)

// Lines returns the command lines of a file. In Markdown, these are all indented lines, blocks of Bash, and commands in backquotes.
// In other files, these are the indented lines of comments.
func Lines(path, text string) []Line {
	var found []Line
	markdown := strings.HasSuffix(path, ".md")
	block := "" // the language of the block that the line is in
	for i, line := range strings.Split(text, "\n") {
		last := len(found) - 1
		if !markdown {
			if m := comment.FindStringSubmatch(line); m != nil {
				found = append(found, Line{i + 1, m[1]})
			}
			continue
		}
		if m := fenced.FindStringSubmatch(line); m != nil {
			switch {
			case block != "":
				block = ""
			case m[1] == "bash":
				block, found = "bash", append(found, Line{Number: i + 2})
			default:
				block = "other " + m[1]
			}
			continue
		}
		switch m := indented.FindStringSubmatch(line); {
		case block == "bash":
			found[last].Text += line + "\n"
		case block != "":
		case m != nil && last >= 0 && strings.HasSuffix(found[last].Text, "\\"):
			found[last].Text += "\n" + m[1]
		case m != nil:
			found = append(found, Line{i + 1, m[1]})
		default:
			for _, m := range inSentence.FindAllStringSubmatch(line, -1) {
				found = append(found, Line{i + 1, m[1]})
			}
		}
	}
	return found
}
