package series

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
)

// defaultBuffer is how much of a file waits in memory, so that a slow store does not keep a cut open.
const defaultBuffer = 64 << 20

var (
	errNoGroups   = errors.New("the fleet has no groups")
	errOverBudget = errors.New("the summary is larger than the increments that it would replace")
)

// A storageError comes from the store, and not from the fleet.
type storageError struct{ error }

func (e storageError) Unwrap() error { return e.error }

func isStorage(err error) bool {
	_, is := errors.AsType[storageError](err)
	return is
}

// A spool keeps a file in memory. If the file outgrows it, the upload begins under the name that is known so far.
type spool struct {
	buffer bufpool.Chain
	limit  int
	budget int64
	size   int64
	err    error

	begin  func() io.Writer
	stream io.Writer
}

func (s *spool) Write(b []byte) (int, error) {
	if s.size += int64(len(b)); s.budget > 0 && s.size > s.budget {
		s.err = errOverBudget
	}
	switch {
	case s.err != nil:
	case s.stream != nil:
		_, s.err = s.stream.Write(b)
	case s.size <= int64(s.limit):
		s.buffer.Write(b)
	default:
		s.stream = s.begin()
		s.buffer.Write(b)
		s.err = s.buffer.MoveTo(s.stream)
	}
	if s.err != nil {
		return 0, s.err
	}
	return len(b), nil
}

// stream begins an upload. The caller writes the content, and must call finish with the error of making it.
func (w *Writer) stream(ctx context.Context, name string, stalled func(error)) (_ io.Writer, finish func(error) error) {
	from, pipe := io.Pipe()
	stored := make(chan error, 1)
	w.Exec.Go(func() {
		write := func(to io.Writer) error {
			_, err := io.Copy(to, from)
			return err
		}
		err := w.store(ctx, name, write, func(err error) {
			stalled(err)
			from.CloseWithError(err) // which ends the backup's cut
		})
		if err != nil {
			err = storageError{err}
		}
		from.CloseWithError(err)
		stored <- err
	})
	return pipe, func(made error) error {
		pipe.CloseWithError(made)
		err, _ := scheduler.Await(context.WithoutCancel(ctx), w.Exec, stored)
		return cmp.Or(made, err)
	}
}

// write makes a file and stores it. It tells retrying of each upload that hangs, or that it repeats.
func (w *Writer) write(ctx context.Context, t *task, retrying func(error)) (o outcome, err error) {
	before := w.Fleet()
	var finish func(error) error
	to := &spool{limit: cmp.Or(w.buffer, defaultBuffer), budget: t.budget}
	to.begin = func() (stream io.Writer) {
		stream, finish = w.stream(ctx, t.file.Name(), retrying)
		return stream
	}
	link, err := w.encode(ctx, to, t)
	err = cmp.Or(to.err, err)
	if err == nil && t.needsGroups && link.Groups+len(link.Missing) == 0 {
		err = errNoGroups
	}
	o = outcome{file: t.file, parent: link.Parent, empty: link.Empty}
	o.file.Size = to.size
	if err == nil && t.parent != nil {
		if o.flaw = flawOf(&link, before, w.Fleet()); o.flaw == "" {
			o.point = o.file.asPoint(w.Now())
		}
	}
	if finish != nil {
		if err = finish(err); err == nil && o.point.ID != "" {
			o.point = o.point.mark()
			err = w.put(ctx, o.point.Name(), new(bufpool.Chain), retrying)
		}
		return o, err
	}
	if err != nil {
		return o, err
	}
	if o.point.ID != "" {
		o.file = o.point
	}
	return o, w.put(ctx, o.file.Name(), &to.buffer, retrying)
}

func (w *Writer) encode(ctx context.Context, to io.Writer, t *task) (link backup.Link, err error) {
	write := func(to io.Writer) (err error) {
		link, err = w.WriteLink(ctx, to, t.file.ID, t.parent)
		return err
	}
	if w.Encrypter != nil {
		err = w.Encrypter.Encrypt(to, write)
	} else {
		err = write(to)
	}
	return link, err
}

// flawOf says why an increment is no point, or returns "". The fleet is that from before and after it.
func flawOf(link *backup.Link, before, after Fleet) string {
	switch {
	case len(link.Missing) > 1:
		return fmt.Sprintf("%d groups cannot be read, for example %s: %s",
			len(link.Missing), link.Missing[0].Group, link.Missing[0].Error)
	case len(link.Missing) > 0:
		return fmt.Sprintf("group %s cannot be read: %s", link.Missing[0].Group, link.Missing[0].Error)
	case len(link.Unconfirmed) > 0:
		return "the last increment is unconfirmed: " + link.Unconfirmed[0]
	case !link.IsPoint():
		return "the last increment is incomplete"
	case before.Catalog != after.Catalog:
		return "the catalog was recovered during the last increment"
	}
	return cmp.Or(before.Unfit, after.Unfit)
}

// put stores a file from memory. It repeats the upload for a while, because that costs the fleet nothing, whereas each
// new increment would be larger than the last. An upload that is under way ends only if it stalls.
func (w *Writer) put(ctx context.Context, name string, content *bufpool.Chain, retrying func(error)) error {
	retries, cancel := w.Exec.WithTimeout(ctx, grace/4)
	defer cancel()
	const firstPause = 250 * time.Millisecond
	for pause := firstPause; ; pause = min(2*pause, 5*time.Second) {
		err := w.store(ctx, name, content.CopyTo, retrying)
		if err == nil && pause == firstPause { // a store that has given up on an upload might still be reading it
			content.Release()
		}
		if err == nil || errors.Is(err, fs.ErrExist) { // only an earlier attempt can have used the name
			return nil
		}
		if ctx.Err() == nil {
			retrying(storageError{err})
		}
		if !w.Exec.Sleep(retries, pause) {
			return storageError{err}
		}
	}
}
