package series

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

func TestMain(m *testing.M) {
	bufpool.OverwriteReleased()
	m.Run()
}

// An uploader is a store that has only its Write.
type uploader struct {
	view.BackupStore
	upload func(context.Context, func(io.Writer) error) error
}

func (u uploader) Write(ctx context.Context, _ string, write func(io.Writer) error) error {
	return u.upload(ctx, write)
}

// storeWith stores some bytes, waits for a day, and reports whether the upload was said to have stalled.
func storeWith(t *testing.T, size int, u uploader) (stalled bool, err error) {
	synctest.Test(t, func(t *testing.T) {
		var reported atomic.Bool
		w := &Writer{Store: u, Exec: scheduler.NewScope(bubble{scheduler.System})}
		err = w.store(t.Context(), "file", func(to io.Writer) error {
			_, err := to.Write(make([]byte, size))
			return err
		}, func(error) { reported.Store(true) })
		time.Sleep(24 * time.Hour)
		stalled = reported.Load()
	})
	return stalled, err
}

// The job of that upload would count as running forever.
func TestAnUploadThatHasFailedDoesNotStallLater(t *testing.T) {
	refused := errors.New("refused")
	stalled, err := storeWith(t, 1, uploader{upload: func(_ context.Context, write func(io.Writer) error) error {
		time.AfterFunc(time.Second, func() { _ = write(io.Discard) })
		return refused
	}})
	if stalled || err != refused {
		t.Errorf("stalled: %t, error: %v", stalled, err)
	}
}

func TestAStoreHasTimeToSendWhatItHasBuffered(t *testing.T) {
	const size = 64 << 20
	for rate, wantStalled := range map[int]bool{100 << 10: false, 10 << 10: true} {
		stalled, err := storeWith(t, size, uploader{upload: func(ctx context.Context, write func(io.Writer) error) error {
			sending := time.Duration(size/rate) * time.Second
			return errors.Join(write(io.Discard), scheduler.Sleep(ctx, scheduler.System, sending))
		}})
		if stalled != wantStalled || (err != nil) != wantStalled {
			t.Errorf("at %d bytes a second: stalled: %t, error: %v", rate, stalled, err)
		}
	}
}

func TestASlowUploadFromTheBufferOutlastsTheTimeForRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, rate = defaultBuffer, slowRate + 2<<10
		w := &Writer{Exec: scheduler.NewScope(bubble{scheduler.System})}
		w.Store = uploader{upload: func(ctx context.Context, write func(io.Writer) error) error {
			err := write(io.Discard)
			time.Sleep(size / rate * time.Second)
			return errors.Join(err, ctx.Err())
		}}
		var content bufpool.Chain
		content.Write(make([]byte, size))
		if err := w.put(t.Context(), "file", &content, func(err error) { t.Error("retrying:", err) }); err != nil {
			t.Error(err)
		}
	})
}

// A blockingWriter accepts some bytes, and then blocks until ctx ends.
type blockingWriter struct {
	ctx  context.Context
	room int64
}

func (w *blockingWriter) Write(b []byte) (int, error) {
	if w.room -= int64(len(b)); w.room < 0 {
		<-w.ctx.Done()
		return 0, w.ctx.Err()
	}
	return len(b), nil
}

func TestAStallInTheMiddleOfAHugeFileIsNoticedWithinAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &Writer{Exec: scheduler.NewScope(bubble{scheduler.System})}
		w.Store = uploader{upload: func(ctx context.Context, write func(io.Writer) error) error {
			return write(&blockingWriter{ctx, 100 << 30})
		}}
		began, part := time.Now(), make([]byte, 16<<20)
		err := w.store(t.Context(), "file", func(to io.Writer) (err error) {
			for err == nil {
				_, err = to.Write(part)
			}
			return err
		}, func(error) {})
		if took := time.Since(began); err != errStalled.error || took > time.Hour {
			t.Errorf("after %s of virtual time: %v", took, err)
		}
	})
}
