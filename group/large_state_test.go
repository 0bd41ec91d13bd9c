package group_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"testing"
	"time"

	. "github.com/raftfleet/raftfleet/group"
)

type table struct{ Rows map[string][]byte }

// BenchmarkLargeState writes and loads states of 100 MB: many small rows, and fewer large ones. Commands wait while
// such a state is written. times-the-state is the maximum size of the heap, divided by the size of the state. The heap
// includes the state and the headroom of the garbage collector.
func BenchmarkLargeState(b *testing.B) {
	const size = 100 << 20
	d := Define("table", func() *table { return &table{Rows: map[string][]byte{}} })
	for _, row := range []int{100, 1000, 100_000} {
		before := heapInUse()
		m := d.NewMachine().(typedMachine)
		for i := range size / row {
			stateIn[table](m).Rows[fmt.Sprintf("row-%09d", i*7919%(size/row))] = make([]byte, row)
		}
		state := float64(heapInUse() - before)
		write, _, err := m.SnapshotInPlace()
		if err != nil {
			b.Fatal(err)
		}
		file, err := os.Create(filepath.Join(b.TempDir(), "state"))
		if err != nil {
			b.Fatal(err)
		}
		defer file.Close()
		b.Run(fmt.Sprintf("write/row=%d", row), func(b *testing.B) {
			b.SetBytes(size)
			peak := watchHeap()
			for b.Loop() {
				if _, err := file.Seek(0, io.SeekStart); err != nil {
					b.Fatal(err)
				}
				if err := write(file); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(peak()-before)/state, "times-the-state")
		})
		write = nil
		b.Run(fmt.Sprintf("load/row=%d", row), func(b *testing.B) {
			b.SetBytes(size)
			length, err := file.Seek(0, io.SeekCurrent)
			if err != nil {
				b.Fatal(err)
			}
			peak := watchHeap()
			for b.Loop() {
				m = d.NewMachine().(typedMachine) // as a member does
				if _, err := file.Seek(0, io.SeekStart); err != nil {
					b.Fatal(err)
				}
				if err := m.Restore(sizedFile{file, length - 1}); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(peak()-before)/state, "times-the-state")
		})
	}
}

func heapInUse() uint64 {
	runtime.GC()
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// watchHeap returns a function that returns the maximum size of the heap since then, in bytes.
func watchHeap() (most func() uint64) {
	runtime.GC()
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	ended, peak := make(chan struct{}), make(chan uint64)
	go func() {
		most := uint64(0)
		ticker := time.NewTicker(time.Millisecond)
		defer ticker.Stop()
		for {
			metrics.Read(sample)
			most = max(most, sample[0].Value.Uint64())
			select {
			case <-ticker.C:
			case <-ended:
				peak <- most
				return
			}
		}
	}()
	return func() uint64 { close(ended); return <-peak }
}

// sizedFile has Len, which returns how many bytes are left after the first one, the format.
type sizedFile struct {
	io.Reader
	size int64
}

func (f sizedFile) Len() int { return int(f.size) }
