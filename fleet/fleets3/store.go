// Package fleets3 keeps backups in Amazon S3, or on a server that is compatible with it. Only programs that import it link the S3 client.
//
// Put a [Store] into fleet.Backups for regular backups, or use its Write and Open with Node.Backup and Node.Restore.
package fleets3

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/exec"
)

const scheme = "s3://"

// Store is a folder in a bucket. It is safe for concurrent use.
type Store struct {
	bucket   string
	prefix   string // empty, or ends with a slash
	retryFor time.Duration
	client   *minio.Core
	joiner   *minio.Core // waits longer: a server may be silent while it joins the parts of an upload
}

var _ view.BackupStore = (*Store)(nil)

// IsURL reports whether a location begins with s3://.
func IsURL(location string) bool {
	return len(location) >= len(scheme) && strings.EqualFold(location[:len(scheme)], scheme)
}

// New returns the folder s3://BUCKET or s3://BUCKET/PREFIX. The prefix is not percent-decoded. New sends no request, and creates no bucket.
func New(location string, o Options) (*Store, error) {
	if !IsURL(location) {
		return nil, fmt.Errorf("%q is not in S3: give s3://BUCKET/PREFIX", location)
	}
	parts := strings.Split(strings.TrimSuffix(location[len(scheme):], "/"), "/")
	if s3utils.CheckValidBucketName(parts[0]) != nil || strings.Contains(parts[0], ":") {
		return nil, errors.New("the name of the bucket is not valid: give s3://BUCKET/PREFIX, without server or keys")
	}
	if slices.ContainsFunc(parts, func(part string) bool { return part == "" || part == "." || part == ".." }) {
		return nil, fmt.Errorf("%q has //, . or .. in its path, which servers treat differently: remove that", location)
	}
	s := &Store{bucket: parts[0], prefix: strings.Join(append(parts[1:], ""), "/"), retryFor: cmp.Or(o.RetryFor, time.Minute)}
	var err error
	if s.client, err = o.client(cmp.Or(o.StallTimeout, 20*time.Second)); err != nil {
		return nil, err
	}
	if s.joiner, err = o.client(max(o.StallTimeout, 10*time.Minute)); err != nil {
		return nil, err
	}
	return s, nil
}

// String returns the URL of the folder, which ends with a slash.
func (s *Store) String() string { return scheme + s.bucket + "/" + s.prefix }

// List returns the sizes of the objects in the folder by name, without those in folders below it.
func (s *Store) List(ctx context.Context) (sizes map[string]int64, err error) {
	err = s.retry(ctx, func() error {
		sizes = make(map[string]int64)
		for o := range s.client.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix}) {
			if o.Err != nil {
				return o.Err
			}
			if name, ok := s.nameOf(o.Key); ok {
				sizes[name] = o.Size
			}
		}
		return ctx.Err()
	})
	return sizes, s.explain("list", "", err)
}

func (s *Store) nameOf(key string) (name string, inFolder bool) {
	name, ok := strings.CutPrefix(key, s.prefix)
	return name, ok && name != "" && !strings.Contains(name, "/")
}

// Remove removes an object, if it exists.
func (s *Store) Remove(ctx context.Context, name string) error {
	err := s.retry(ctx, func() error { return s.client.RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{}) })
	if answer(err).Code == minio.NoSuchKey {
		return nil
	}
	return s.explain("remove", name, err)
}

// retry repeats a request while that can help, with exponential backoff.
func (s *Store) retry(ctx context.Context, request func() error) error {
	err := request()
	end := time.Now().Add(s.retryFor)
	for pause := 50 * time.Millisecond; err != nil && transient(err) && time.Now().Before(end); pause = min(2*pause, 3*time.Second) {
		if stopped := exec.Sleep(ctx, exec.System, pause/2+rand.N(pause)); stopped != nil {
			return fmt.Errorf("%w; last: %v", stopped, err)
		}
		err = request()
	}
	return err
}

// answer returns what the server has said, or zero.
func answer(err error) minio.ErrorResponse {
	a, _ := errors.AsType[minio.ErrorResponse](err)
	return a
}

func transient(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch a := answer(err); {
	case untrusted, errors.Is(err, http.ErrSchemeMismatch), errors.Is(err, errReplaced), a.StatusCode == http.StatusNotImplemented:
		return false
	case a.StatusCode >= 300 && a.StatusCode < 500:
		return a.StatusCode == http.StatusRequestTimeout || a.StatusCode == http.StatusTooManyRequests || a.Code == "RequestTimeout" || a.Code == "BadDigest"
	}
	return true
}

// explain adds the operation and a remedy to an error. It never matches io.EOF, which readers would take for the end of an object.
func (s *Store) explain(operation, name string, err error) error {
	switch a := answer(err); {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, fs.ErrExist):
	case a.Code == minio.NoSuchKey:
		err = fs.ErrNotExist
	case a.Code == minio.NoSuchBucket:
		err = errors.New("the bucket does not exist: create it, or check its name and the endpoint")
	case a.StatusCode == http.StatusForbidden:
		err = fmt.Errorf("%s: check the keys, their permissions, the region and this machine's clock", strings.TrimSuffix(err.Error(), "."))
	default:
		err = errors.New(err.Error())
	}
	return fmt.Errorf("%s %s%s: %w", operation, s, name, err)
}
