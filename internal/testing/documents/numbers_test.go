package documents

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// numbers lists what documents say, and the source text that makes it true.
var numbers = []struct{ document, source string }{
	{"`CallTimeout` (10 s)", "dur(&c.CallTimeout, 10*time.Second)"},
	{"`PurgeAfter` (10 min)", "dur(&c.PurgeAfter, 10*time.Minute)"},
	{"`Config.StabilizationWindow` (30 s)", "dur(&c.StabilizationWindow, 30*time.Second)"},
	{"`--purge-after` (10 min)", "PurgeAfter: duration(10 * time.Minute)"},
	{"`--drain-timeout` (30 s)", "DrainTimeout: duration(30 * time.Second)"},
	{"| A command | 1 MiB |", "cmp.Or(c.MaxCommandBytes, 1<<20)"},
	{"`MaxCommandBytes` allows up to 16 MiB", "d.MaxCommandBytes > 16<<20"},
	{"Body of a command or query | 8 MiB", "MaxBodyBytes = 8 << 20"},
	{"A node holds at most 10,000 watches", "DefaultMaxWatches = 10_000"},
	{"leaves 2,048 file descriptors", "reservedFiles = 2048"},
	{"A rejection is kept for at least 4 minutes", "RejectionTime = 4 * time.Minute"},
	{"took more than 2 minutes to arrive", "MaxDelay = 2 * time.Minute"},
	{"Replicas of a group | 9", "replicas < 1 || replicas > 9"},
	{"Group or type name | 200 bytes", "MaxNameBytes = 200"},
	{"Operation name | 100 bytes", "maxOperationName = 100"},
	{"Node or zone name | 64 bytes", "len(zone) > 64"},
	{"Nodes in a fleet | 10,000 | | | Groups in a fleet | 10,000,000 | Includes unused and lingering groups | | " +
		"Archives in a fleet | 100,000", "MaxGroups = 10_000_000 MaxNodes = 10_000 MaxArchives = 100_000"},
	{"sends at most 2 snapshots and receives at most 2", "SnapshotsIn: 2, SnapshotsOut: 2"},
	{"aborted after 30 s without progress", "c.stall, 30*time.Second"},
	{"segments are 16 MiB", "maxSegmentBytes = 16 << 20"},
	{"Up to N/2 groups (or 4, if that is more) move", "return max(4, nodes/2)"},
	{"more than 20% of the fleet", "Percent: 20"},
	{"A group stores at most 64 MiB of results", "maxAnswerBytes = 64 << 20 // all kept answers of a group"},
	{"at most 16,384 commands in flight", "SlotBits = 14"},
	{"at most 1,024 unknown outcomes", "maxRetained = 1024"},
	{"entries of up to 512 KiB", "BatchBytes = 512 << 10"},
	{"A tick is 50 ms", "defaultTick = 50 * time.Millisecond"},
	{"one heartbeat every 200 ms", "HeartbeatInterval = 200 * time.Millisecond"},
	{"silent for 1 s", "NodeTimeout = time.Second"},
	{"first waits 5 s", "listenFirst = 5 * time.Second"},
	{"at most 250 entries behind", "CaughtUpEntries = 250"},
	{"A key can be at most 1 KiB, and a value at most 1 MB", "MaxKeyBytes = 1 << 10 MaxValueBytes = 1_000_000"},
	{"for `visibility_ms` (30 s)", "DefaultVisibility = 30 * time.Second"},
	{"After `max_tries` tries (5)", "DefaultTries = 5"},
	{"queue holds at most 100,000 messages totaling 64 MiB, and a message can be at most 256 KiB", "MaxMessages = 100_000 // with dead letters MaxBytes = 64 << 20 // of all bodies and IDs MaxBodyBytes = 256 << 10"},
	{"Timers in a group | 100,000", "maxTimers = 100_000"},
	{"Failed timers in an object | 10,000 more, with 16 MiB", "maxFailedTimers = 10_000 maxFailedTimerBytes = 16 << 20"},
	{"at most 10,000 pending effects", "maxEffects = 10_000"},
	{"runs 256 effects of an action", "sharedAttempts = 256"},
	{"each object can run 4", "ownAttempts = 4"},
	{"up to 1,024 in total", "maxAttempts = 1024"},
	{"grows from 100 ms to about a minute", "firstBackoff, lastBackoff = 100 * time.Millisecond, time.Minute"},
	{"After ten failures", "reportedFailures = 10"},
	{"finishes the removal after 10 s", "removalGrace = 10 * time.Second"},
}

func TestNumbers(t *testing.T) {
	var all strings.Builder
	for _, text := range Read(t, root) {
		all.WriteString(text)
	}
	said, done := oneSpace(all.String()), oneSpace(source(t))
	for _, n := range numbers {
		if !strings.Contains(said, n.document) {
			t.Errorf("no document says %q any more: correct this test", n.document)
		}
		if !strings.Contains(done, n.source) {
			t.Errorf("the source has no %q any more: correct the documents that say %q, and this test", n.source, n.document)
		}
	}
}

// Defaults of group.Config stand in parentheses behind the field.
func TestDefaultsOfGroups(t *testing.T) {
	defaults, checked := reflect.ValueOf(group.Config{}.WithDefaults()), 0
	for document, text := range Read(t, root) {
		for _, m := range regexp.MustCompile("`(\\w+)` \\((\\d(?:[\\w ]|,\\d)*)\\)").FindAllStringSubmatch(text, -1) {
			field := defaults.FieldByName(m[1])
			if !field.IsValid() {
				continue
			}
			checked++
			want := strings.NewReplacer(" ", "", ",", "").Replace(m[2]) // as 10,000, or 200 ms
			if d, ok := field.Interface().(time.Duration); ok {
				if said, err := time.ParseDuration(want); err != nil || said != d {
					t.Errorf("%s says that %s is %s by default: it is %s", document, m[1], m[2], d)
				}
			} else if got := fmt.Sprint(field.Interface()); got != want {
				t.Errorf("%s says that %s is %s by default: it is %s", document, m[1], m[2], got)
			}
		}
	}
	if checked < 6 {
		t.Errorf("only %d defaults were found", checked)
	}
}

func oneSpace(text string) string { return strings.Join(strings.Fields(text), " ") }

// source returns all Go code of the repository without tests and test rigs.
func source(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path == filepath.Join(root, "internal", "testing"):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		text, err := os.ReadFile(path)
		all.Write(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}
