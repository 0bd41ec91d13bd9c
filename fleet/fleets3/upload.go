package fleets3

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
)

// DefaultPartMiB is the default of [Options.PartMiB], unless the process has a low memory limit.
const DefaultPartMiB = 84

const (
	// S3 allows maxParts parts, Cloudflare R2 requires them to be equal, and the length of a backup is not known in advance. So the size of
	// the first part limits that of the object.
	maxParts = 10_000
	// By default a part takes at most 1/memoryShare of the memory limit, but no less than leastDefaultMiB.
	memoryShare     = 16
	leastDefaultMiB = 8

	// writerHeader identifies the Write that made an object.
	writerHeader = "X-Amz-Meta-Raftfleet-Upload"
	abortTimeout = 5 * time.Second

	// A server may be silent while it joins the parts. It gets a second for each joinRate bytes, but at most maxJoin.
	joinRate = 64 * mib
	maxJoin  = 10 * time.Minute
)

// partBytes returns the size of the parts of an upload that begins now. A node sets the memory limit when it starts, which is after New.
func (s *Store) partBytes() int {
	if s.partMiB != 0 {
		return s.partMiB * mib
	}
	return int(min(DefaultPartMiB, max(leastDefaultMiB, 2*s.outgrown.Load(), debug.SetMemoryLimit(-1)/memoryShare/mib))) * mib
}

// Write stores what write writes, up to 10,000 parts of [Options.PartMiB]: 820 GiB by default, and less under a low memory limit. The object
// appears whole, and only if write returns nil. If the name is taken, the error is [fs.ErrExist]. Up to two parts are in memory, and never
// much more than the object's size.
func (s *Store) Write(ctx context.Context, name string, write func(io.Writer) error) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	u := &upload{
		ctx: ctx, store: s, name: name, key: s.prefix + name, writer: rand.Text(), partBytes: s.partBytes(),
		filling: new(part), sending: new(part), moved: make(chan struct{}, 1),
	}
	_, err = u.stat()
	if s.findRegion(ctx, err) {
		_, err = u.stat()
	}
	if err == nil {
		return s.explain("write", name, fs.ErrExist)
	} else if answer(err).StatusCode/100 != 4 { // the next request tells more than HEAD can, and the keys may only allow to write
		return s.explain("write", name, err)
	}
	if err := s.retry(ctx, func() (err error) {
		o := minio.PutObjectOptions{ContentType: "application/octet-stream", UserMetadata: map[string]string{writerHeader: u.writer}}
		u.id, err = s.client().NewMultipartUpload(ctx, s.bucket, u.key, o)
		return err
	}); err != nil {
		return s.explain("write", name, err)
	}
	if err = write(u); err == nil {
		err = s.explain("write", name, u.complete())
	}
	if err != nil {
		cancel()
		_ = u.awaitPart()
		aborting, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		_ = s.abort(aborting, u.key, u.id) // else Clean does
	}
	return err
}

// upload sends one part while it fills the next.
//
// It fills no faster than it sends. Otherwise the writer would wait for a whole part at a time, which takes minutes over a slow uplink, and the
// nodes and proxies that provide the backup would give up. Each attempt to send a part releases three quarters of the room that is still held back,
// so the writer also goes on during a retry.
type upload struct {
	ctx                   context.Context
	store                 *Store
	name, key, id, writer string
	partBytes             int

	filling *part
	size    int64 // of the parts that have begun
	err     error // final

	sent  chan error    // gets the result of the part in flight; nil without one
	room  atomic.Int64  // how far filling may grow while a part is in flight
	moved chan struct{} // gets a value when room has grown
	// The goroutine that sends a part owns the fields below.
	sending *part
	parts   []minio.CompletePart
}

func (u *upload) Write(p []byte) (written int, err error) {
	for written < len(p) && u.err == nil {
		room := u.partBytes
		if u.sent != nil {
			room = int(u.room.Load())
		}
		switch n := min(room-u.filling.size, len(p)-written); {
		case n > 0:
			u.filling.append(p[written : written+n])
			written += n
		case u.sent == nil:
			u.beginPart()
		default:
			select {
			case <-u.moved:
			case u.err = <-u.sent:
				u.sent = nil
			}
		}
	}
	return written, u.store.explain("write", u.name, u.err)
}

// awaitPart waits until no part is in flight, and returns the first error of the upload.
func (u *upload) awaitPart() error {
	if u.sent != nil {
		u.err, u.sent = <-u.sent, nil
	}
	return u.err
}

// beginPart begins to send what is filled. No part may be in flight.
func (u *upload) beginPart() {
	if len(u.parts) == maxParts {
		u.store.outgrown.Store(int64(u.partBytes / mib))
		u.err = fmt.Errorf("the backup is larger than %d GiB, which is 10,000 parts of %d MiB: set a higher FLEET_S3_PART_MIB (Options.PartMiB) and "+
			"allow memory for two parts, or select fewer groups for each backup", u.size>>30, u.partBytes/mib)
		return
	}
	u.sending, u.filling = u.filling, u.sending
	u.filling.size = 0
	u.size += int64(u.sending.size)
	u.room.Store(0)
	sent := make(chan error, 1)
	u.sent = sent
	go func() { sent <- u.sendPart() }()
}

func (u *upload) sendPart() error {
	s, checksums, size := u.store, u.sending.checksums(), int64(u.sending.size)
	stall := s.transport.stall
	return s.retry(u.ctx, func() error {
		released := u.room.Load()
		releases := (int64(u.partBytes) - released) / 4 * 3
		body := &partReader{part: u.sending, progress: func(offset int) {
			u.room.Store(released + releases*int64(offset)/size)
			select {
			case u.moved <- struct{}{}:
			default:
			}
		}}
		defer body.detach()
		done, err := s.client().PutObjectPart(requestOptions{stall: stall}.in(u.ctx), s.bucket, u.key, u.id, len(u.parts)+1, body, size, checksums)
		if errors.Is(err, errStalled) { // the part may be on its way through the buffers of a proxy
			stall *= 2
		}
		if err == nil {
			u.parts = append(u.parts, minio.CompletePart{PartNumber: done.PartNumber, ETag: done.ETag})
		}
		return err
	})
}

// complete sends the last part, and has the server join all parts.
func (u *upload) complete() error {
	if u.awaitPart() == nil {
		u.beginPart()
	}
	if err := u.awaitPart(); err != nil {
		return err
	}
	j := &join{upload: u, conditional: true, stall: u.store.transport.stall + min(time.Duration(u.size/joinRate)*time.Second, maxJoin)}
	return u.store.retry(u.ctx, j.attempt)
}

// A join completes an upload. A request that fails may have succeeded, so the object itself decides.
type join struct {
	*upload
	conditional bool // the server is asked not to replace an object
	stall       time.Duration
	unanswered  bool // an earlier request may have succeeded, or may still be running
}

var errJoining = errors.New("the server has not confirmed the upload, so the object may still appear")

func (j *join) attempt() error {
	var o minio.PutObjectOptions
	if j.conditional {
		o.SetMatchETagExcept("*")
	}
	s := j.store
	_, err := s.client().CompleteMultipartUpload(requestOptions{stall: j.stall}.in(j.ctx), s.bucket, j.key, j.id, j.parts, o)
	if err == nil {
		return nil
	}
	if errors.Is(err, errStalled) {
		j.stall *= 2
	}
	j.unanswered = j.unanswered || transient(err)
	there, absent := s.client().StatObject(j.ctx, s.bucket, j.key, minio.StatObjectOptions{})
	switch a, writer := answer(err), there.Metadata.Get(writerHeader); {
	case absent == nil && (writer == j.writer || writer == "" && j.unanswered && there.Size == j.size): // some gateways drop metadata
		return nil
	case absent == nil, a.Code == minio.PreconditionFailed && !j.unanswered:
		return fs.ErrExist
	case j.conditional && (unsupported(err) || a.StatusCode == http.StatusBadRequest && !transient(err) && !badKeys(err)):
		j.conditional = false // servers without conditional writes reject the header in many ways
		return j.attempt()
	case j.unanswered && (a.Code == minio.NoSuchUpload || a.Code == minio.PreconditionFailed):
		return errJoining
	}
	return err
}

func (u *upload) stat() (there minio.ObjectInfo, err error) {
	err = u.store.retry(u.ctx, func() (err error) {
		there, err = u.store.client().StatObject(u.ctx, u.store.bucket, u.key, minio.StatObjectOptions{})
		return err
	})
	return there, err
}
