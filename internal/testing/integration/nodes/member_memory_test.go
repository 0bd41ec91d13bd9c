package nodes_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet"
)

func TestMemberMemoryThatLacksItsUnitIsLogged(t *testing.T) {
	t.Parallel()
	for bytes, want := range map[int64]bool{4: true, 4 << 20: false} {
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		n, err := fleet.Open(t.Context(), fleet.Config{InMemory: true, MemberMemory: bytes, Logger: slog.New(slog.NewTextHandler(log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		n.Close()
		if text, err := os.ReadFile(log.Name()); err != nil || strings.Contains(string(text), "Config.MemberMemory") != want {
			t.Errorf("%d bytes: %v\n%s", bytes, err, text)
		}
	}
}
