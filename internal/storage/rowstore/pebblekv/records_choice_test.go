//go:build unix

package pebblekv

import (
	"encoding/binary"
	"math/rand/v2"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/bbolt"

	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// A recordStore keeps the states of small objects. write is durable.
type recordStore struct {
	write func(numbers []int, state func() []byte) error
	read  func(number int) error
}

// BenchmarkRecords compares the places where a node could keep the changes of a million idle replicas of 400 bytes.
// Each round reads 32 random ones and writes them durably, as the calls of one sync would. Use -benchtime 20000x.
func BenchmarkRecords(b *testing.B) {
	b.Run("log", func(b *testing.B) { measureRecords(b, recordsInLog(b)) })
	b.Run("pebble", func(b *testing.B) { measureRecords(b, recordsInPebble(b)) })
	b.Run("bbolt", func(b *testing.B) { measureRecords(b, recordsInBolt(b)) })
}

func measureRecords(b *testing.B, s recordStore) {
	const all, batch = 1_000_000, 32
	noise, numbers := make([]byte, 1<<20), make([]int, 10_000)
	rand.NewChaCha8([32]byte{}).Read(noise)
	states := func() []byte { return noise[rand.N(len(noise)-400):][:400] }
	for n := range all {
		numbers[n%len(numbers)] = n
		if (n+1)%len(numbers) == 0 {
			must(b, s.write(numbers, states))
		}
	}
	var before, after syscall.Rusage
	must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &before))
	for numbers = numbers[:batch]; b.Loop(); {
		for i := range numbers {
			numbers[i] = i*all/batch + rand.N(all/batch)
			must(b, s.read(numbers[i]))
		}
		must(b, s.write(numbers, states))
	}
	must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &after))
	changes := float64(b.N * batch)
	cpu := time.Duration(after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano())
	b.ReportMetric(float64(cpu.Microseconds())/changes, "CPU-µs/change")
	b.ReportMetric(float64(after.Oublock-before.Oublock)*512/changes, "written-B/change")
}

func recordKey(number int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(number)) }

func recordsInLog(b *testing.B) recordStore {
	log, err := wal.Open(filepath.Join(b.TempDir(), "wal"), wal.Options{})
	must(b, err)
	b.Cleanup(func() { must(b, log.Close()) })
	last, done := make(map[int]uint64), make(chan error, 1)
	member := func(number int) wal.Member { return wal.Member{Group: uint64(number) + 2, ID: 1} }
	return recordStore{
		write: func(numbers []int, state func() []byte) error {
			batch := log.NewBatch()
			for _, n := range numbers {
				last[n]++
				batch.Append(member(n), &wal.State{Term: 1}, []wal.Entry{{Index: last[n], Term: 1, Data: state()}})
			}
			err := log.Submit(batch, true, func(err error) { done <- err })
			if err != nil {
				return err
			}
			return <-done
		},
		read: func(n int) error {
			_, err := log.Entries(member(n), last[n], last[n]+1, 1<<20)
			return err
		},
	}
}

// recordsInPebble uses Pebble's own log, which this package turns off.
func recordsInPebble(b *testing.B) recordStore {
	db, err := pebble.Open(b.TempDir(), &pebble.Options{CacheSize: 64 << 20, MemTableSize: 32 << 20})
	must(b, err)
	b.Cleanup(func() { must(b, db.Close()) })
	return recordStore{
		write: func(numbers []int, state func() []byte) error {
			batch := db.NewBatch()
			defer batch.Close()
			for _, n := range numbers {
				must(b, batch.Set(recordKey(n), state(), nil))
			}
			return batch.Commit(pebble.Sync)
		},
		read: func(n int) error {
			_, value, err := db.Get(recordKey(n))
			if err != nil {
				return err
			}
			return value.Close()
		},
	}
}

func recordsInBolt(b *testing.B) recordStore {
	options := &bbolt.Options{FreelistType: bbolt.FreelistMapType, NoFreelistSync: true}
	db, err := bbolt.Open(filepath.Join(b.TempDir(), "db"), 0o600, options)
	must(b, err)
	b.Cleanup(func() { must(b, db.Close()) })
	name := []byte("records")
	return recordStore{
		write: func(numbers []int, state func() []byte) error {
			return db.Update(func(tx *bbolt.Tx) error {
				to, err := tx.CreateBucketIfNotExists(name)
				for i := 0; i < len(numbers) && err == nil; i++ {
					err = to.Put(recordKey(numbers[i]), state())
				}
				return err
			})
		},
		read: func(n int) error {
			return db.View(func(tx *bbolt.Tx) error { tx.Bucket(name).Get(recordKey(n)); return nil })
		},
	}
}
