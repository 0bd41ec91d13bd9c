package credentials

import (
	"fmt"
	"os"
	"runtime"

	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
)

// ReadSecret reads a file with a key or a token. It refuses a file that every user of the machine can read, except on Windows,
// where the mode of a file does not say who can.
func ReadSecret(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if mode := info.Mode().Perm(); mode&0o004 != 0 && runtime.GOOS != "windows" {
		return nil, fmt.Errorf("every user of this machine can read the secret in %s (mode %04o): chmod 640 %s, or mount it with that mode", name, mode, quote.Operand(name))
	}
	return textfile.ReadAll(file, name, textfile.MaxBytes)
}
