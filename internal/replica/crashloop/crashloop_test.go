package crashloop

import (
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

const guilty, innocent ident.GroupID = 1001, 1002

type nobody struct{}

func (nobody) Slow() func()               { return nil }
func (nobody) Stuck(watchdog.Call) func() { return nil }

func recurse(n int) int {
	if n < 0 { // the stack overflows long before n does
		panic(n)
	}
	return recurse(n+1) + 1
}

func open(t testing.TB, dir string, program uint64) (*Folder, *watchdog.Table) {
	t.Helper()
	f, err := Open(dir, program, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return f, watchdog.New(watchdog.Limits{Slow: 1000, Stuck: 1000}, f.Mirror())
}

// TestProcess is the process that dies. It has two nodes. A call of the innocent group runs on both, in the same slots as any other.
func TestProcess(t *testing.T) {
	dir, how := os.Getenv("DEATHS_DIR"), os.Getenv("DEATHS_HOW")
	if dir == "" {
		t.Skip("other tests run it")
	}
	own, err := os.Create(filepath.Join(dir, "own"))
	if err != nil || debug.SetCrashOutput(own, debug.CrashOptions{}) != nil {
		t.Fatal(err)
	}
	debug.SetMaxStack(1 << 20)
	_, other := open(t, filepath.Join(dir, "other"), 1)
	f, table := open(t, filepath.Join(dir, "node"), 1)
	began := make(chan bool)
	for _, table := range []*watchdog.Table{other, table} {
		go table.Run(innocent, "innocent", nobody{}, func(s *watchdog.Slot) {
			s.Set(watchdog.Restore, nil, 0)
			began <- true
			time.Sleep(time.Hour)
		})
		<-began
	}
	table.Run(guilty, "guilty", nobody{}, func(s *watchdog.Slot) {
		s.Set(watchdog.Command, []byte("bad"), watchdog.PositionOf(17, 2))
		switch how {
		case "overflow":
			recurse(0)
		case "elsewhere":
			go recurse(0)
		case "quit":
			signalSelf(t, syscall.SIGQUIT)
		case "memory":
			table.Check()
			b := make([]byte, 160<<20) // never touched
			table.Check()
			signalSelf(t, syscall.SIGKILL)
			t.Log(len(b), &b[0])
		case "closed":
			_ = f.Close()
			fallthrough
		case "kill":
			signalSelf(t, syscall.SIGKILL)
		}
		time.Sleep(time.Hour)
	})
}

func signalSelf(t *testing.T, s os.Signal) {
	self, err := os.FindProcess(os.Getpid())
	if err == nil {
		err = self.Signal(s)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func die(t *testing.T, dir, how string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestProcess$")
	cmd.Env = append(os.Environ(), "DEATHS_DIR="+dir, "DEATHS_HOW="+how)
	if out, err := cmd.CombinedOutput(); err == nil || strings.Contains(string(out), "--- FAIL") {
		t.Fatalf("%v: %s", err, out)
	}
}

func TestHazard182_OnlyTheGroupThatKillsIsSetAside(t *testing.T) {
	for deaths, cause := range map[string]string{
		"overflow overflow overflow": "a stack overflow",
		"memory memory":              "memory or a stack that kept growing",
		"overflow overflow":          "",
		"memory":                     "",
		"kill kill kill kill":        "",
		"kill kill quit elsewhere":   "",
		"closed closed overflow":     "",
	} {
		t.Run(deaths, func(t *testing.T) {
			dir := t.TempDir()
			for how := range strings.FieldsSeq(deaths) {
				die(t, dir, how)
			}
			other, _ := open(t, filepath.Join(dir, "other"), 1)
			defer other.Close()
			f, _ := open(t, filepath.Join(dir, "node"), 1)
			defer f.Close()
			s, aside := f.Aside(guilty)
			if s.Cause != cause || aside && s.Call.String() != `the command "bad" at 17.2` {
				t.Errorf("set aside: %v, %+v", aside, s)
			}
			if cause == "a stack overflow" && !strings.HasPrefix(watchdog.Brief(s.Stack, 1), "crashloop.recurse") {
				t.Errorf("stack: %s", s.Stack)
			}
			if _, blamed := f.Blamed()[innocent]; blamed || len(other.Blamed()) > 0 {
				t.Errorf("blamed: %v and %v", f.Blamed(), other.Blamed())
			}
		})
	}
}

func TestTheProgramKeepsItsCrashOutputAtFirst(t *testing.T) {
	dir := t.TempDir()
	die(t, dir, "kill")
	die(t, dir, "overflow")
	if own := readCrashOutput(filepath.Join(dir, "own")); !strings.Contains(own, "crashloop.recurse") {
		t.Errorf("the program got %q", own)
	}
}

func TestAnOperatorOrANewBuildReleases(t *testing.T) {
	dir := t.TempDir()
	start := func(program uint64, want bool, then func(*Folder)) {
		t.Helper()
		f, _ := open(t, filepath.Join(dir, "node"), program)
		defer f.Close()
		if _, aside := f.Aside(guilty); aside != want {
			t.Fatalf("set aside: %v", aside)
		}
		then(f)
	}
	die(t, dir, "memory")
	die(t, dir, "memory")
	start(1, true, func(*Folder) {})
	start(1, true, func(f *Folder) { f.Release(guilty) })
	start(1, false, func(*Folder) {})
	die(t, dir, "overflow")
	start(1, true, func(*Folder) {})
	start(2, false, func(*Folder) {})
}

func TestAFileThatFaultsDoesNoHarm(t *testing.T) {
	dir := t.TempDir()
	f, table := open(t, dir, 1)
	defer f.Close()
	if err := os.Truncate(filepath.Join(dir, "running"), 0); err != nil {
		t.Fatal(err)
	}
	table.Run(guilty, "g", nobody{}, func(s *watchdog.Slot) { s.Set(watchdog.Command, nil, 0) })
	if !f.slots.broken.Load() {
		t.Error("the write did not fault")
	}
}

func FuzzLastProcess(f *testing.F) {
	f.Add(append([]byte{slotFormat, 1, 1, 3}, make([]byte, slotBytes)...), "goroutine 5 [running]:\nx/internal/replica/watchdog.marked(0x0, 0x1)\n")
	f.Fuzz(func(t *testing.T, slots []byte, output string) {
		h := history{Suspects: make(map[ident.GroupID]*Suspect)}
		h.add(readSlots(slots), parseCrash(output))
		for _, s := range h.Suspects {
			if s.Aside || s.Deaths != 1 {
				t.Errorf("after one death: %+v", s)
			}
		}
	})
}

// BenchmarkCommand measures what each command pays.
func BenchmarkCommand(b *testing.B) {
	f, table := open(b, b.TempDir(), 1)
	defer f.Close()
	table.Run(guilty, "g", nobody{}, func(s *watchdog.Slot) {
		for b.Loop() {
			s.Set(watchdog.Command, []byte("add"), 1)
			s.Wait()
		}
	})
}
