package fleets3

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// abandonedAfter is how long after its last part an upload of another process counts as interrupted.
const abandonedAfter = 24 * time.Hour

func (s *Store) abort(ctx context.Context, key, id string) error {
	return s.retry(ctx, func() error { return removed(s.client().AbortMultipartUpload(ctx, s.bucket, key, id)) })
}

// Clean removes the parts of interrupted uploads into the folder: of the names for which abandoned returns true, and of all names that
// end with .backup and have got no part for a day.
func (s *Store) Clean(ctx context.Context, abandoned func(name string) bool) error {
	const operation = "remove interrupted uploads from"
	var failed error // one upload that cannot be aborted must not keep the others
	for page := (minio.ListMultipartUploadsResult{IsTruncated: true}); page.IsTruncated; {
		key, id := page.NextKeyMarker, page.NextUploadIDMarker
		if err := s.retry(ctx, func() (err error) {
			page, err = s.client().ListMultipartUploads(ctx, s.bucket, s.prefix, key, id, "", 1000)
			return err
		}); err != nil {
			return s.explain(operation, "", err)
		}
		for _, u := range page.Uploads {
			if name, ok := s.nameOf(u.Key); ok && (abandoned(name) || strings.HasSuffix(name, ".backup") && s.idle(ctx, u)) {
				failed = cmp.Or(failed, s.explain(operation, "", s.abort(ctx, u.Key, u.UploadID)))
			}
		}
		if page.IsTruncated && page.NextKeyMarker == key && page.NextUploadIDMarker == id {
			return s.explain(operation, "", errEndless)
		}
	}
	return failed
}

// idle reports whether an upload has certainly got no part for abandonedAfter.
func (s *Store) idle(ctx context.Context, u minio.ObjectMultipartInfo) bool {
	last := u.Initiated // not all servers tell it
	for page := (minio.ListObjectPartsResult{IsTruncated: true}); page.IsTruncated && time.Since(last) > abandonedAfter; {
		after := page.NextPartNumberMarker
		err := s.retry(ctx, func() (err error) {
			page, err = s.client().ListObjectParts(ctx, s.bucket, u.Key, u.UploadID, after, 1000)
			return err
		})
		if err != nil || page.IsTruncated && page.NextPartNumberMarker <= after {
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
