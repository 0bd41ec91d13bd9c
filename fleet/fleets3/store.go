// Package fleets3 keeps backups in Amazon S3, or on a server that is compatible with it. Only programs that import it link the S3 client.
//
// # Tasks
//
//   - To open a bucket, call [New], usually with the options from [FromEnvironment].
//   - To schedule backups, set the [Store] in fleet.Backups.
//   - To make a single backup, call Node.Backup inside [Store.Write].
//   - To restore, pass the reader from [Store.Open] to Node.Restore.
//   - To manage stored backups, use [Store.List] and [Store.Remove].
package fleets3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/raftfleet/raftfleet/fleet/view"
)

const scheme = "s3://"

// Store is a folder in a bucket. It is safe for concurrent use.
type Store struct {
	bucket    string
	prefix    string // empty, or ends with a slash
	partMiB   int    // 0 if it follows the memory limit
	retryFor  time.Duration
	transport *transport

	options  Options
	guessing *minio.Core // the first client. It guesses the region if the options have none and the server does not tell it
	current  atomic.Pointer[minio.Core]

	keys     *credentials.Credentials
	file     *credentialsFile // or nil
	rotates  bool             // the keys can change
	accepted atomic.Bool      // a request has succeeded

	outgrown atomic.Int64 // the size in MiB of the last parts that were too small for an upload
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
	if o.PartMiB != 0 && (o.PartMiB < 5 || o.PartMiB > 1024) {
		return nil, errors.New("the size of the parts of an upload (FLEET_S3_PART_MIB) is not valid: give a number of MiB from 5 to 1024")
	}
	s := &Store{
		bucket: parts[0], prefix: strings.Join(append(parts[1:], ""), "/"), partMiB: o.PartMiB,
		retryFor: cmp.Or(o.RetryFor, time.Minute), transport: newTransport(cmp.Or(o.StallTimeout, 20*time.Second)),
		options: o, rotates: o.InstanceCredentials || o.CredentialsFile != "",
	}
	var err error
	if s.keys, s.file, err = o.credentials(); err != nil {
		return nil, err
	}
	if s.guessing, err = o.client(s.keys, s.transport); err != nil {
		return nil, err
	}
	s.current.Store(s.guessing)
	return s, nil
}

// String returns the URL of the folder, which ends with a slash.
func (s *Store) String() string { return scheme + s.bucket + "/" + s.prefix }

// An Object is an entry of a listing.
type Object struct {
	Size     int64     // in bytes
	Modified time.Time // by the clock of the server
}

// List returns the sizes of the objects in the folder by name, without those in folders below it.
func (s *Store) List(ctx context.Context) (sizes map[string]int64, err error) {
	objects, err := s.Objects(ctx)
	sizes = make(map[string]int64, len(objects))
	for name, o := range objects {
		sizes[name] = o.Size
	}
	return sizes, err
}

// Objects is like List, but also says when each object was written.
func (s *Store) Objects(ctx context.Context) (map[string]Object, error) {
	l := &listing{store: s, objects: make(map[string]Object), seen: make(map[string]bool), sorted: true}
	for !l.done {
		if err := s.retry(ctx, func() error { return l.advance(ctx) }); err != nil {
			return nil, s.explain("list", "", err)
		}
	}
	return l.objects, nil
}

// A listing continues after a page that has failed. If it began again, a long one might never end on a server that throttles.
type listing struct {
	store   *Store
	objects map[string]Object
	seen    map[string]bool // keys and prefixes
	last    string          // key
	sorted  bool            // directory buckets do not list in order, and cannot continue after a key
	legacy  bool            // the server lacks ListObjectsV2
	done    bool
}

// advance returns an error only if it has made no progress.
func (l *listing) advance(ctx context.Context) error {
	o := minio.ListObjectsOptions{Prefix: l.store.prefix, UseV1: l.legacy, FetchOwner: new(false)}
	if l.sorted {
		o.StartAfter = l.last
	}
	before, entries := len(l.seen), 0
	for entry := range l.store.client().ListObjectsIter(ctx, l.store.bucket, o) {
		switch entries++; {
		case unsupported(entry.Err) && !l.legacy:
			l.legacy = true
			return nil
		case entry.Err != nil && len(l.seen) > before:
			return nil
		case entry.Err != nil:
			return entry.Err
		case entries > 2*len(l.seen)+1000:
			return errEndless
		}
		l.seen[entry.Key] = true
		if name, ok := l.store.nameOf(entry.Key); ok {
			l.objects[name] = Object{entry.Size, entry.LastModified}
			l.last, l.sorted = entry.Key, l.sorted && entry.Key >= l.last
		}
	}
	l.done = ctx.Err() == nil
	return ctx.Err()
}

func (s *Store) nameOf(key string) (name string, inFolder bool) {
	name, ok := strings.CutPrefix(key, s.prefix)
	return name, ok && name != "" && !strings.Contains(name, "/")
}

// Remove removes an object, if it exists.
func (s *Store) Remove(ctx context.Context, name string) error {
	return s.explain("remove", name, s.retry(ctx, func() error {
		return removed(s.client().RemoveObject(ctx, s.bucket, s.prefix+name, minio.RemoveObjectOptions{}))
	}))
}

// removed returns nil if what a DELETE names is gone. Some servers answer it with 200 or 404, where the client expects 204.
func removed(err error) error {
	if a := answer(err); a.Code == minio.NoSuchKey || a.Code == minio.NoSuchUpload || a.StatusCode == http.StatusOK {
		return nil
	}
	return err
}
