package admin

import (
	"errors"
	"io"
	"time"
)

const (
	// uncountedBytes is how much of a request may arrive before it counts as a body.
	uncountedBytes = 64 << 10
	// arrivalTimeout is how long the rest may take then.
	arrivalTimeout = time.Minute
)

var errTooManyBodies = errors.New("the node holds too many large requests")

// arrivingRequest counts the memory of a large request of a stream while that is read.
type arrivingRequest struct {
	from    io.Reader
	all     *bodies
	end     func() // ends the stream
	read    int64
	counted int64
	late    *time.Timer
}

func (a *arrivingRequest) Read(p []byte) (int, error) {
	n, err := a.from.Read(p)
	if a.read += int64(n); a.read <= uncountedBytes {
		return n, err
	}
	if a.late == nil {
		a.late = time.AfterFunc(arrivalTimeout, a.end)
	}
	if a.counted += int64(n); a.all.bytes.Add(int64(n)) > a.all.limit {
		return 0, errTooManyBodies
	}
	return n, err
}

// done is called after each request, and at the end of the stream.
func (a *arrivingRequest) done() {
	if a.read = 0; a.late != nil {
		a.late.Stop()
		a.all.bytes.Add(-a.counted)
		a.counted, a.late = 0, nil
	}
}
