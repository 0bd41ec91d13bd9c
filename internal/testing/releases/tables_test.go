package releases

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleetage"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// tableBackups are a chain, the newest first. The format is the number in the first line of a file.
var tableBackups = []struct {
	name   string
	format int
}{{"second-incremental.encrypted.backup", 3}, {"first-incremental.backup", 2}, {"full.encrypted.backup", 3}}

// backupKeyFile is beside the backups. Its private key protects nothing else.
const backupKeyFile = "key.txt"

// The tables and streams that a release stored open whole, from its data directories and from its backups. Half-built indexes are
// completed, and lagging consumers get every item in order.
func TestDataOfTables(t *testing.T) {
	t.Parallel()
	for _, r := range From(t, 4) {
		dir := filepath.Join(r.Dir, "tables")
		text, err := os.ReadFile(filepath.Join(dir, "answers.json"))
		must(t, err)
		var a answers
		must(t, json.Unmarshal(text, &a))

		t.Run(r.Name+"/folders", func(t *testing.T) {
			slowUnlessNewest(t, r)
			t.Parallel()
			f := &testFleet{t: t, dir: Unpack(t, filepath.Join(dir, "folders.tar.gz")), types: libraryTypes()}
			f.start(a.Killed.Add(time.Minute))
			f.checkTables(a)
		})
		t.Run(r.Name+"/backups", func(t *testing.T) {
			integration.Only(t)
			t.Parallel()
			f := &testFleet{t: t, dir: t.TempDir(), types: libraryTypes(), restored: true}
			f.start(a.Killed.Add(time.Minute))
			_, err := f.nodes[0].Restore(t.Context(), decryptChain(t, Unpack(t, filepath.Join(dir, "backups.tar.gz"))), view.RestoreOptions{})
			must(t, err)
			f.checkTables(a)
		})
	}
}

func decryptChain(t *testing.T, dir string) io.Reader {
	text, err := os.ReadFile(filepath.Join(dir, backupKeyFile))
	must(t, err)
	key, err := fleetage.ParseIdentities(text)
	must(t, err)
	var chain []io.Reader
	for _, file := range tableBackups {
		b, err := os.ReadFile(filepath.Join(dir, file.name))
		must(t, err)
		chain = append(chain, key.Decrypt(bytes.NewReader(b)))
	}
	return io.MultiReader(chain...)
}

func (f *testFleet) checkTables(a answers) {
	f.run(a.Reads)
	f.run(a.Writes)
	f.stop()
	f.start(a.Killed.Add(2 * time.Hour))
	f.run(a.Later)
}
