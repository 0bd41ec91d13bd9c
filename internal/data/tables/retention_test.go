package tables

import (
	"testing"
	"time"
)

func FuzzRetention(f *testing.F) {
	f.Add(Retention{time.Hour, 10}.text())
	f.Add("10 -1")
	f.Add("10 5 and more")
	f.Fuzz(func(t *testing.T, text string) {
		if keep := parseRetention(text); keep.For < 0 || parseRetention(keep.text()) != keep {
			t.Fatalf("%q is read as %+v", text, keep)
		}
	})
}
