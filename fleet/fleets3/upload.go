package fleets3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"
)

const (
	// S3 allows maxParts parts, and the length of a backup is not known. So parts grow by partBytes after each partsPerSize.
	partBytes    = 8 << 20
	partsPerSize = 500
	maxParts     = 10_000

	// writerHeader identifies the Write that made an object.
	writerHeader = "X-Amz-Meta-Raftfleet-Upload"
	abortTimeout = 5 * time.Second
	// abandonedAfter is how long after its last part an upload of another process counts as interrupted.
	abandonedAfter = 24 * time.Hour
)

// Write stores what write writes, up to 820 GiB. The object appears whole, and only if write returns nil. If the name is taken, the error is
// [fs.ErrExist]. Two parts are in memory: of 8 MiB each at first, of 16 MiB at 10 GB, and of 160 MiB at most.
func (s *Store) Write(ctx context.Context, name string, write func(io.Writer) error) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	u := &upload{ctx: ctx, store: s, name: name, key: s.prefix + name, writer: rand.Text()}
	if _, err := u.stat(); err == nil {
		return s.explain("write", name, fs.ErrExist)
	} else if answer(err).StatusCode/100 != 4 { // the next request tells more than HEAD can, and the keys may only allow to write
		return s.explain("write", name, err)
	}
	if err := s.retry(ctx, func() (err error) {
		o := minio.PutObjectOptions{ContentType: "application/octet-stream", UserMetadata: map[string]string{writerHeader: u.writer}}
		u.id, err = s.client.NewMultipartUpload(ctx, s.bucket, u.key, o)
		return err
	}); err != nil {
		return s.explain("write", name, err)
	}
	if err = write(u); err == nil {
		err = s.explain("write", name, u.complete())
	}
	if err != nil {
		cancel()
		_ = u.sending.Wait()
		aborting, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		_ = s.abort(aborting, u.key, u.id) // else Clean does
	}
	return err
}

// upload sends one part while it fills the next.
type upload struct {
	ctx                   context.Context
	store                 *Store
	name, key, id, writer string

	filling []byte
	begun   int // parts

	sending errgroup.Group // owns the fields below, and keeps the first error
	sent    []byte
	parts   []minio.CompletePart
}

func (u *upload) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		room := partBytes*(1+u.begun/partsPerSize) - len(u.filling)
		n := min(room, len(p)-written)
		u.filling = append(u.filling, p[written:written+n]...)
		if written += n; n == room {
			err = u.sendPart()
		}
	}
	return written, u.store.explain("write", u.name, err)
}

func (u *upload) sendPart() error {
	if err := u.sending.Wait(); err != nil {
		return err
	}
	if u.begun == maxParts {
		return errors.New("the backup is larger than 820 GiB: select fewer groups for each backup")
	}
	u.begun++
	u.sent, u.filling = u.filling, u.sent[:0]
	u.sending.Go(func() error {
		digest, signed := md5.Sum(u.sent), sha256.Sum256(u.sent) // buckets with Object Lock require the first
		o := minio.PutObjectPartOptions{Md5Base64: base64.StdEncoding.EncodeToString(digest[:]), Sha256Hex: hex.EncodeToString(signed[:]), DisableContentSha256: true}
		return u.store.retry(u.ctx, func() error {
			part, err := u.store.client.PutObjectPart(u.ctx, u.store.bucket, u.key, u.id, len(u.parts)+1, bytes.NewReader(u.sent), int64(len(u.sent)), o)
			if err != nil {
				u.sent = bytes.Clone(u.sent) // the transport may still be reading it
				return err
			}
			u.parts = append(u.parts, minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag})
			return nil
		})
	})
	return nil
}

func (u *upload) complete() error {
	if len(u.filling) > 0 || u.begun == 0 {
		if err := u.sendPart(); err != nil {
			return err
		}
	}
	if err := u.sending.Wait(); err != nil {
		return err
	}
	join := func(o minio.PutObjectOptions) error {
		return u.store.retry(u.ctx, func() error {
			_, err := u.store.joiner.CompleteMultipartUpload(u.ctx, u.store.bucket, u.key, u.id, u.parts, o)
			return err
		})
	}
	var ifAbsent minio.PutObjectOptions
	ifAbsent.SetMatchETagExcept("*")
	err := join(ifAbsent)
	if answer(err).StatusCode == http.StatusNotImplemented {
		err = join(minio.PutObjectOptions{})
	}
	if err == nil {
		return nil
	}
	switch there, unknown := u.stat(); {
	case unknown != nil:
		return err
	case there.Metadata.Get(writerHeader) != u.writer:
		return fs.ErrExist
	}
	return nil // only the answer was lost
}

func (u *upload) stat() (there minio.ObjectInfo, err error) {
	err = u.store.retry(u.ctx, func() (err error) {
		there, err = u.store.client.StatObject(u.ctx, u.store.bucket, u.key, minio.StatObjectOptions{})
		return err
	})
	return there, err
}

func (s *Store) abort(ctx context.Context, key, id string) error {
	err := s.retry(ctx, func() error { return s.client.AbortMultipartUpload(ctx, s.bucket, key, id) })
	if answer(err).Code == minio.NoSuchUpload {
		return nil
	}
	return err
}

// Clean removes the parts of interrupted uploads into the folder: of the names for which abandoned returns true, and of all names that
// end with .backup and have got no part for a day.
func (s *Store) Clean(ctx context.Context, abandoned func(name string) bool) error {
	const operation = "remove interrupted uploads from"
	for page := (minio.ListMultipartUploadsResult{IsTruncated: true}); page.IsTruncated; {
		key, id := page.NextKeyMarker, page.NextUploadIDMarker
		if err := s.retry(ctx, func() (err error) {
			page, err = s.client.ListMultipartUploads(ctx, s.bucket, s.prefix, key, id, "", 1000)
			return err
		}); err != nil {
			return s.explain(operation, "", err)
		}
		for _, u := range page.Uploads {
			if name, ok := s.nameOf(u.Key); ok && (abandoned(name) || strings.HasSuffix(name, ".backup") && s.idle(ctx, u)) {
				if err := s.abort(ctx, u.Key, u.UploadID); err != nil {
					return s.explain(operation, "", err)
				}
			}
		}
	}
	return nil
}

// idle reports whether an upload has certainly got no part for abandonedAfter.
func (s *Store) idle(ctx context.Context, u minio.ObjectMultipartInfo) bool {
	last := u.Initiated // not all servers tell it
	for page := (minio.ListObjectPartsResult{IsTruncated: true}); page.IsTruncated && time.Since(last) > abandonedAfter; {
		var err error
		if page, err = s.client.ListObjectParts(ctx, s.bucket, u.Key, u.UploadID, page.NextPartNumberMarker, 1000); err != nil {
			return false
		}
		for _, part := range page.ObjectParts {
			if part.LastModified.After(last) {
				last = part.LastModified
			}
		}
	}
	return !last.IsZero() && time.Since(last) > abandonedAfter
}
