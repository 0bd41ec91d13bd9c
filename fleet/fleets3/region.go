package fleets3

import (
	"context"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// Without Options.Region, the client asks the server for the bucket's location. Keys that may not ask get us-east-1, and the server then rejects
// the first request and names the right region.

// client returns the client for the region that is known now.
func (s *Store) client() *minio.Core { return s.current.Load() }

// inRegion sends a request, and sends it once more if the server's error has named the bucket's region.
func (s *Store) inRegion(request func() error) error {
	used := s.client()
	err := request()
	region := answer(err).Region
	if region == "" || s.options.Region != "" || used != s.guessing {
		return err
	}
	o := s.options
	o.Region = region
	located, invalid := o.client(s.keys, s.transport)
	if invalid != nil {
		return err
	}
	s.current.CompareAndSwap(used, located)
	return request()
}

// findRegion reports whether a HEAD request has failed because of its region, and the right one is known now. The answer to HEAD has no body,
// so it takes another request to learn the region.
func (s *Store) findRegion(ctx context.Context, headErr error) bool {
	status := answer(headErr).StatusCode
	if s.options.Region != "" || status != http.StatusBadRequest && status != http.StatusMovedPermanently {
		return false
	}
	_ = s.retry(ctx, func() error { // only the region in its error matters
		_, err := s.client().ListMultipartUploads(ctx, s.bucket, s.prefix, "", "", "", 1)
		return err
	})
	return s.client() != s.guessing
}
