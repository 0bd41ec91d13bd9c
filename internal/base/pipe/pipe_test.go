package pipe

import (
	"io"
	"testing"
)

func TestTheFunctionReadsWhatIsWritten(t *testing.T) {
	for limit, want := range map[int64]string{0: "", 4: "abcd", 100: "abcdef"} {
		var got []byte
		w := To(func(r io.Reader) { got, _ = io.ReadAll(io.LimitReader(r, limit)) })
		for _, part := range []string{"abc", "", "def"} {
			if n, err := w.Write([]byte(part)); n != len(part) || err != nil {
				t.Fatalf("Write(%q) returns %d, %v", part, n, err)
			}
		}
		if w.Close(); string(got) != want {
			t.Errorf("with a limit of %d it reads %q, want %q", limit, got, want)
		}
	}
}
