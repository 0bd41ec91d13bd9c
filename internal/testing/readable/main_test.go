package main

import (
	"strings"
	"testing"
)

func TestOnlyNewLinesAreRejected(t *testing.T) {
	fits := "//" + strings.Repeat("é", maxColumns-2)
	old := linesOf(fits + " old\nif wait(); ok {}\n")
	for line, want := range map[string]string{
		fits:                         "",
		fits + "x":                   "a.go:3: the line has 121 columns",
		"\t\t" + fits + "  old":      "",
		"if Wait(); ok {}":           "",
		"if ok := f(); ok {}":        "",
		"if f(); ok {}":              "a.go:3: the if header",
		"if a {} else if f(); ok {}": "a.go:3: the if header",
	} {
		got := strings.Join(check("a.go", "package a\nfunc _() {\n"+line+"\n}\n", old), "\n")
		if !strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}
