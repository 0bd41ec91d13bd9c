package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
)

func TestMigrateSaysWhatIsWrong(t *testing.T) {
	file := filepath.Join(t.TempDir(), "backup")
	for _, test := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"migrate", t.TempDir()}, exitUsage, "give --to FILE"},
		{[]string{"migrate", "--to", file}, exitUsage, "the data folders"},
		{[]string{"migrate", "--to", file, t.TempDir()}, exitFailed, "give the data folder of a node"},
	} {
		var errs strings.Builder
		if code := execute(test.args, io.Discard, &errs); code != test.code || !strings.Contains(errs.String(), test.says) {
			t.Errorf("%q: exit %d: %s", test.args, code, &errs)
		}
	}
}
