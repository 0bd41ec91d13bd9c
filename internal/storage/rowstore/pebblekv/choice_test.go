//go:build unix

package pebblekv

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
)

// BenchmarkChoice gives Pebble and bbolt the load of a large table: 3 million rows of 200 bytes, and then durable batches of 50 000 random updates.
// Run it with -benchtime 20x.
func BenchmarkChoice(b *testing.B) {
	const all, batch = 3_000_000, 50_000
	noise, value := rand.NewChaCha8([32]byte{}), func(r *rand.ChaCha8) []byte { v := make([]byte, 200); r.Read(v); return v }
	key := func(n int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }
	measure := func(b *testing.B, dir string, write func(numbers []int) error, read func(n int) error) {
		numbers := make([]int, batch)
		for n := range all {
			if numbers[n%batch] = n; n%batch == batch-1 {
				must(b, write(numbers))
			}
		}
		var before, after syscall.Rusage
		must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &before))
		for b.Loop() {
			for i := range numbers {
				numbers[i] = rand.N(all)
				if err := read(numbers[i]); err != nil {
					b.Fatal(err)
				}
			}
			slices.Sort(numbers)
			must(b, write(numbers))
		}
		must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &after))
		size := int64(0)
		must(b, filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
			if err == nil {
				size += info.Size()
			}
			return nil
		}))
		b.ReportMetric(float64(b.N*batch)/b.Elapsed().Seconds(), "updates/s")
		b.ReportMetric(float64(after.Oublock-before.Oublock)*512/float64(b.N*batch), "written-B/update")
		b.ReportMetric(float64(size)/all, "disk-B/row")
	}
	b.Run("pebble", func(b *testing.B) {
		f := newFolder(b.TempDir())
		f.CacheBytes = 64 << 20
		k, prefix := open(b, f), keysOf(1).Low
		measure(b, f.Dir, func(numbers []int) error {
			return errors.Join(k.Write(0, func(to rowstore.Batch) {
				for _, n := range numbers {
					to.Set(slices.Concat(prefix, key(n)), value(noise))
				}
			}), k.Sync())
		}, func(n int) error { _, err := k.Get(slices.Concat(prefix, key(n))); return err })
	})
	b.Run("bbolt", func(b *testing.B) {
		dir, name := b.TempDir(), []byte("rows")
		db, err := bbolt.Open(filepath.Join(dir, "db"), 0o600, &bbolt.Options{FreelistType: bbolt.FreelistMapType})
		must(b, err)
		defer db.Close()
		measure(b, dir, func(numbers []int) error {
			return db.Update(func(tx *bbolt.Tx) error {
				to, err := tx.CreateBucketIfNotExists(name)
				for i := 0; i < len(numbers) && err == nil; i++ {
					to.FillPercent, err = 1, to.Put(key(numbers[i]), value(noise))
				}
				return err
			})
		}, func(n int) error {
			return db.View(func(tx *bbolt.Tx) error { tx.Bucket(name).Get(key(n)); return nil })
		})
	})
}
