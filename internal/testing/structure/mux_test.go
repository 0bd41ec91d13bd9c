package structure

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A dependency registers /debug/vars on the default mux. So no program, example or document serves that mux, and no package adds to it.
func TestNothingUsesTheDefaultMux(t *testing.T) {
	uses := regexp.MustCompile(`http\.Handle(Func)?\(|http\.(ListenAndServe|Serve)(TLS)?\(.*, nil\)|"net/http/pprof"|"expvar"`)
	server := regexp.MustCompile(`(?s)http\.Server\{.*?\}\n`)
	err := filepath.WalkDir("../../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || strings.HasSuffix(path, "_test.go") || filepath.Ext(path) != ".go" && filepath.Ext(path) != ".md" {
			return err
		}
		text, err := os.ReadFile(path)
		if use := uses.Find(text); use != nil {
			t.Errorf("%s has %s", path, use)
		}
		for _, literal := range server.FindAllString(string(text), -1) {
			if !strings.Contains(literal, "Handler:") {
				t.Errorf("%s has a server without a handler: %s", path, literal)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
