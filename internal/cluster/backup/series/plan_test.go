package series

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

var noon = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

const someSeries = "00000000000000aa"

// A day of increments, each of which has a size for each interval that it covers. A restore reads a bounded amount.
func TestChainsStayShort(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		name                         string
		base, increment              int64
		lostChanges                  bool
		maxBases, maxFiles, maxTimes int // maxTimes limits the bytes of all increments, in those of the changes
	}{
		{"idle", 100 * mib, 0, false, 2, 68, 1},
		{"quiet", 100 * mib, 10 << 10, false, 2, 200, 2},
		{"quiet, with costly summaries", 100 * mib, 10 << 10, true, 14, maxFiles + 1, 1},
		{"large", 10_000 * mib, mib, false, 14, maxFiles + 1, 1},
		{"busy", 100 * mib, 10 * mib, false, 320, 33, 1},
		{"small and busy", 10 * mib, 10 * mib, false, 350, 28, 1},
	} {
		p := &plan{series: someSeries, interval: 10 * time.Second, window: 24 * time.Hour, listed: true}
		files, began := make(map[string]File), make(map[string]int)
		newID := func() string { return fmt.Sprintf("%016x", len(files)+1) }
		store := func(t *task, step int, size int64) outcome {
			t.file.Size = size
			files[t.file.ID], began[t.file.ID] = t.file, step
			return outcome{file: t.file, point: t.file, parent: new(backup.Parent), empty: size == 0}
		}
		const steps = 9000
		bases, longest, written := 0, 0, int64(0)
		for step := range steps {
			now := moment{noon.Add(time.Duration(step) * p.interval), time.Duration(step+1) * p.interval}
			if task := p.beginBase(now, newID); task != nil {
				p.endBase(now, store(task, step, c.base), nil)
				bases++
			}
			task := p.beginIncrement(now, newID)
			if task.budget > 0 && c.lostChanges {
				p.endIncrement(now, task, outcome{}, errOverBudget)
				task = p.beginIncrement(now, newID)
			}
			size := c.increment * int64(step-began[task.file.Parent])
			p.endIncrement(now, task, store(task, step, size), nil)
			count, bytes := 0, int64(0)
			for id := task.file.ID; id != ""; id = files[id].Parent {
				count, bytes = count+1, bytes+files[id].Size
			}
			longest, written = max(longest, count), written+size
			if bytes > c.base+max(bytesPerBase*c.base, minBytes)+c.increment {
				t.Fatalf("%s: a restore reads %d bytes", c.name, bytes)
			}
		}
		if bases < 2 || bases > c.maxBases || longest > c.maxFiles || written > int64(c.maxTimes)*steps*c.increment {
			t.Errorf("%s: %d bases, chains of up to %d files, and %d bytes in increments", c.name, bases, longest, written)
		}
	}
}

// listingOf reads files such as "p2<b1@90", a point on base b1 that was made 90 minutes before noon.
func listingOf(text string) *Listing {
	var files []File
	for i, word := range strings.Fields(text) {
		var minutes time.Duration
		link, age, _ := strings.Cut(word, "@")
		fmt.Sscanf(age, "%d", &minutes)
		id, parent, _ := strings.Cut(link, "<")
		at := noon.Add(-minutes * time.Minute)
		kind := map[byte]Kind{'b': Base, 'i': Increment, 'p': Point}[id[0]]
		if id == parent {
			kind = Mark
		}
		files = append(files, File{Series: someSeries, Kind: kind, Start: at, End: at,
			Order: int64(i + 1), ID: id, Parent: parent, Size: 1})
	}
	return newListing(someSeries, files)
}

// The window is an hour, so files expire after two.
func TestHazard490_OnlyUnneededFilesExpire(t *testing.T) {
	for _, c := range []struct{ why, files, inUse, want string }{
		{"ancestors stay", "b1@900 p2<b1@800 p3<b1@700 p4<p3@600 p5<p3@10", "", "p2"},
		{"children go first", "b1@900 p2<b1@800 p3<p2@700 b4@600 p5<b4@500 p6<p5@10", "", "p3 p2 b1"},
		{"the newest point stays", "b1@900 p2<b1@800 i3<p2@700", "", "i3"},
		{"a broken point replaces none", "b1@900 p2<b1@800 p4<p3@700", "", "p4"},
		{"a base awaits its first point", "b1@900 p2<b1@800 b3@700", "", ""},
		{"another writer may use a chain for the grace period", "b1@900 i2<b1@110 b3@100 p4<b3@90", "", ""},
		{"the writer's own chain stays", "b1@900 i2<b1@800 b3@700 p4<b3@600", "i2", ""},
		{"a mark goes before its increment", "b1@900 i2<b1@800 i2<i2@800 b3@700 p4<b3@600", "", "i2 i2 b1"},
		{"a file from a wrong clock expires too", "b1@-9000 p2<b1@-9000 b3@700 p4<b3@600", "", "p2 b1"},
		{"but not before the next one", "b1@-9000 p2<b1@-9000 b3@70 p4<b3@60", "", ""},
	} {
		var got []string
		for _, f := range listingOf(c.files).expired(noon, time.Hour, strings.Fields(c.inUse)) {
			got = append(got, f.ID)
		}
		if !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("%s: %q expire, want %q", c.why, got, c.want)
		}
	}
}

func TestHazard490_AChainThatOthersMayRemoveIsNotContinued(t *testing.T) {
	files := listingOf("b1@100 p2<b1@95").Files
	p := &plan{series: someSeries, window: time.Hour, listed: true}
	p.chain = newChain(files, new(backup.Parent), files[1].Start)
	task := p.beginIncrement(moment{noon, 1}, func() string { return "p3" })
	if task != nil || !p.needsBase(moment{noon, 1}) {
		t.Errorf("the next increment is %+v", task)
	}
}

func FuzzParse(f *testing.F) {
	point := File{Series: someSeries + "_0123abcd", Start: noon, Order: noon.UnixMilli() + 5,
		Catalog: 1, ID: someSeries, Parent: "00000000000000bb"}
	point = point.asPoint(noon.Add(time.Microsecond))
	for _, file := range []File{point, point.mark()} {
		if got, ok := Parse(file.Name()); !ok || got != file || !got.End.After(noon) {
			f.Errorf("%s is read as %+v", file.Name(), got)
		}
		if _, dated := backup.TimeInName(file.Name()); dated || strings.HasSuffix(file.Name(), ".backup") {
			f.Errorf("%s passes for a full backup", file.Name())
		}
		f.Add(file.Name(), point.Name())
	}
	f.Fuzz(func(t *testing.T, a, b string) {
		parseRecord(a, b).problems(noon, false)
		for _, l := range Split(map[string]int64{a: 1, b: 2}) {
			for _, file := range l.Files {
				chain, err := l.Chain(file)
				if (file.Name() != a && file.Name() != b) || (err == nil && chain[len(chain)-1].Kind != Base) {
					t.Errorf("%+v has the chain %+v", file, chain)
				}
			}
			l.expired(noon, time.Hour, nil)
		}
	})
}
