package points

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

var errBucket = errors.New("the bucket fails")

// A bucket has the files of one fleet.
type bucket struct {
	files map[string][]byte
	// lost has the files that the nodes can no longer see. The model still restores from them.
	lost map[string]bool

	random     *rand.Rand
	failures   int // of 100 uploads
	down       bool
	writerZone int // of the last upload
}

func newBucket(seed uint64, failures int) *bucket {
	return &bucket{
		files: make(map[string][]byte), lost: make(map[string]bool),
		random: rand.New(rand.NewPCG(seed, 0x6275636b6574)), failures: failures,
	}
}

// A store is a bucket as a view.BackupStore. That of the model itself has no exec, never fails, and sees all files.
type store struct {
	*bucket
	zone int
	exec scheduler.Exec
}

func (s store) String() string { return "the bucket" }

func (s store) sees(name string) bool { return s.exec == nil || !s.lost[name] }

// request takes the time of a round trip.
func (s store) request(ctx context.Context) error {
	if s.exec == nil {
		return nil
	}
	delay := pick[time.Duration](s.random, 1, 1, 20, 20, 20, 700) * time.Millisecond
	if err := scheduler.Sleep(ctx, s.exec, delay); err != nil {
		return err
	}
	if s.down {
		return errBucket
	}
	return nil
}

// Write may also fail after it has stored the file.
func (s store) Write(ctx context.Context, name string, write func(io.Writer) error) error {
	var file bytes.Buffer
	if err := write(&file); err != nil {
		return err
	}
	s.writerZone = s.zone
	err := s.request(ctx)
	fails := s.random.IntN(100) < s.failures
	_, exists := s.files[name]
	switch {
	case err != nil:
	case exists && s.sees(name):
		return fs.ErrExist
	case !fails || s.random.IntN(2) == 0:
		s.files[name], s.lost[name] = file.Bytes(), false
	}
	if err == nil && fails {
		return errBucket
	}
	return err
}

func (s store) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := s.request(ctx); err != nil {
		return nil, err
	}
	file, exists := s.files[name]
	if !exists || !s.sees(name) {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(file)), nil
}

func (s store) List(ctx context.Context) (map[string]int64, error) {
	if err := s.request(ctx); err != nil {
		return nil, err
	}
	sizes := make(map[string]int64)
	for name, file := range s.files {
		if s.sees(name) {
			sizes[name] = int64(len(file))
		}
	}
	return sizes, nil
}

func (s store) Remove(ctx context.Context, name string) error {
	err := s.request(ctx)
	if err == nil {
		delete(s.files, name)
	}
	return err
}

func (s store) Clean(context.Context, func(string) bool) error { return nil }
