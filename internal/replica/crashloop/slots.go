package crashloop

import (
	"encoding/binary"
	"errors"
	"os"
	"runtime/debug"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// The file of the slots is mapped into memory, so the kernel has each change at once, and keeps it when the process dies. Nothing is
// synced: after a loss of power the file may be old or empty, which proves nothing against any group. Each slot is
//
//	format(1) kind(1) growing(1) length(1) token(4) group(8) position(8) unused(8) operation(96)
//
// and the format is 0 while it runs nothing.
const (
	slotFormat = 1
	slotBytes  = 32 + watchdog.MaxOperation
	slotCount  = 1024 // calls in slots with higher numbers leave no trace
)

// slots is a watchdog.Mirror.
type slots struct {
	memory []byte
	broken atomic.Bool
	mapped mappingLock // held for reading during each write to memory
}

// mapSlots empties the file, and maps it. A file that exists needs no new space.
func mapSlots(path string) (*slots, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	_, err = f.WriteAt(make([]byte, slotCount*slotBytes), 0)
	var memory []byte
	if err == nil {
		memory, err = mapFile(f, slotCount*slotBytes)
	}
	return &slots{memory: memory}, errors.Join(err, f.Close())
}

// of returns the bytes of a slot, nil if it has none.
func (s *slots) of(t watchdog.Token) []byte {
	if t.Slot() >= slotCount || s.broken.Load() {
		return nil
	}
	return s.memory[t.Slot()*slotBytes:][:slotBytes]
}

// survive is deferred around each write. A write faults if the disk fails, or if a file system that copies on write is full. The node goes
// on without the file then.
func (s *slots) survive(before bool) {
	debug.SetPanicOnFault(before)
	if recover() != nil {
		s.broken.Store(true)
	}
}

func (s *slots) Set(t watchdog.Token, g ident.GroupID, k watchdog.Kind, operation []byte, at watchdog.Position) {
	s.mapped.RLock()
	defer s.mapped.RUnlock()
	b := s.of(t)
	if b == nil {
		return
	}
	defer s.survive(debug.SetPanicOnFault(true))
	b[0] = 0
	clear(b[32:][:b[3]]) // with a machine of the program's own, these may be any bytes of a command
	if k == watchdog.Waiting {
		return
	}
	b[1], b[2], b[3] = byte(k), 0, byte(copy(b[32:], operation))
	binary.LittleEndian.PutUint32(b[4:], uint32(t))
	binary.LittleEndian.PutUint64(b[8:], uint64(g))
	binary.LittleEndian.PutUint64(b[16:], uint64(at))
	b[0] = slotFormat
}

func (s *slots) SetGrowing(t watchdog.Token, growing bool) {
	s.mapped.RLock()
	defer s.mapped.RUnlock()
	if b := s.of(t); b != nil {
		defer s.survive(debug.SetPanicOnFault(true))
		if b[2] = 0; growing {
			b[2] = 1
		}
	}
}

// lastCall is a call that ran when a process ended.
type lastCall struct {
	watchdog.Call
	token   watchdog.Token
	growing bool
}

func readSlots(file []byte) (calls []lastCall) {
	for b := file; len(b) >= slotBytes; b = b[slotBytes:] {
		if b[0] != slotFormat || b[3] > watchdog.MaxOperation {
			continue
		}
		calls = append(calls, lastCall{
			Call: watchdog.Call{
				Group: ident.GroupID(binary.LittleEndian.Uint64(b[8:])), Kind: watchdog.Kind(b[1]),
				Operation: string(b[32:][:b[3]]), At: watchdog.Position(binary.LittleEndian.Uint64(b[16:])),
			},
			token: watchdog.Token(binary.LittleEndian.Uint32(b[4:])), growing: b[2] != 0,
		})
	}
	return calls
}
