package admin

import (
	"io"
	"time"

	"github.com/raftfleet/raftfleet/internal/share"
)

const (
	// uncountedBytes is how much of a request may arrive before it counts as a body.
	uncountedBytes = 64 << 10
	// arrivalTimeout is how long the rest may take then.
	arrivalTimeout = time.Minute
)

// arrivingRequest counts the memory of a large request of a stream while that is read.
type arrivingRequest struct {
	from  io.Reader
	claim share.Claim // of the memory
	end   func()      // ends the stream
	read  int64
	late  *time.Timer
}

func (a *arrivingRequest) Read(p []byte) (int, error) {
	n, err := a.from.Read(p)
	if a.read += int64(n); a.read <= uncountedBytes {
		return n, err
	}
	if a.late == nil {
		a.late = time.AfterFunc(arrivalTimeout, a.end)
	}
	if !a.claim.Take(int64(n)) {
		return 0, errNoMemory
	}
	return n, err
}

// done is called after each request, and at the end of the stream.
func (a *arrivingRequest) done() {
	if a.read = 0; a.late != nil {
		a.late.Stop()
		a.claim.Release()
		a.late = nil
	}
}
