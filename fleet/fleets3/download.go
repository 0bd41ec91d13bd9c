package fleets3

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/minio/minio-go/v7"
)

// Open reads an object until ctx ends. A download that breaks resumes at the same byte. If there is no such object, the error is [fs.ErrNotExist].
func (s *Store) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	d := &download{ctx: requestOptions{download: true}.in(ctx), store: s, name: name}
	if err := s.retry(ctx, d.connect); err != nil {
		return nil, s.explain("read", name, err)
	}
	return d, nil
}

type download struct {
	ctx   context.Context
	store *Store
	name  string

	object minio.ObjectInfo // of the answer that had the first byte
	offset int64
	body   io.ReadCloser // nil after it broke
	err    error         // final
}

func (d *download) connect() error {
	var o minio.GetObjectOptions
	if d.offset > 0 {
		o.SetRange(d.offset, 0) // the range is valid
	}
	body, rest, header, err := d.store.client().GetObject(d.ctx, d.store.bucket, d.store.prefix+d.name, o)
	switch {
	case err != nil:
		return err
	case d.offset == 0:
		d.object = rest
	case rest.ETag != d.object.ETag || !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", d.offset)):
		body.Close()
		return errReplaced
	}
	d.body = body
	return nil
}

func (d *download) Read(p []byte) (n int, err error) {
	if d.err != nil {
		return 0, d.err
	}
	if err := d.store.retry(d.ctx, func() (err error) { n, err = d.readOnce(p); return err }); err != nil {
		d.err = d.store.explain("read", d.name, err)
	}
	return n, d.err
}

// readOnce returns an error only if it has made no progress.
func (d *download) readOnce(p []byte) (int, error) {
	if d.body == nil {
		if err := d.connect(); err != nil {
			return 0, err
		}
	}
	n, err := d.body.Read(p)
	switch d.offset += int64(n); {
	case d.offset == d.object.Size, err == io.EOF && d.object.Size < 0:
		d.err = io.EOF
	case err != nil:
		d.body.Close()
		if d.body = nil; n == 0 {
			return 0, err
		}
	}
	return n, nil
}

func (d *download) Close() error {
	if d.err = fs.ErrClosed; d.body == nil {
		return nil
	}
	return d.body.Close()
}
