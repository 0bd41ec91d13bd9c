package fleets3_test

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/internal/testing/s3mock"
)

// The keys may not ask for the bucket's location, and no region is set. Each kind of request must work as the first one of a store.
func TestTheRegionIsLearnedWithoutPermissionToAsk(t *testing.T) {
	rejections := map[string]func(http.ResponseWriter, s3mock.Operation){
		"in the body": func(w http.ResponseWriter, op s3mock.Operation) {
			if w.WriteHeader(http.StatusBadRequest); op != s3mock.Head {
				io.WriteString(w, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region></Error>")
			}
		},
		"in a header": func(w http.ResponseWriter, _ s3mock.Operation) {
			w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
			w.WriteHeader(http.StatusMovedPermanently)
		},
	}
	for name, reject := range rejections {
		t.Run(name, func(t *testing.T) {
			m := s3mock.New(s3mock.Gateway) // only HEAD tells it that a name is taken
			m.Intercept = func(op s3mock.Operation, w http.ResponseWriter, r *http.Request, serve http.HandlerFunc) {
				switch {
				case r.URL.Query().Has("location"):
					m.Reject(op, w, s3mock.Rejection{Status: http.StatusForbidden, Code: "AccessDenied"})
				case !strings.Contains(r.Header.Get("Authorization"), "/eu-west-1/"):
					reject(w, op)
				default:
					serve(w, r)
				}
			}
			in := func(region string) *fleets3.Store { return mocked(m, func(o *fleets3.Options) { o.Region = region }) }
			ctx := t.Context()
			if err := in("").Write(ctx, "a", writing([]byte{1}, nil)); err != nil {
				t.Fatal(err)
			}
			if err := in("").Write(ctx, "a", writing([]byte{2, 2}, nil)); !errors.Is(err, fs.ErrExist) {
				t.Errorf("a name that is taken: %v", err)
			}
			if got, err := read(t, in(""), "a"); err != nil || len(got) != 1 {
				t.Errorf("read %v, %v", got, err)
			}
			if sizes, err := in("").List(ctx); err != nil || sizes["a"] != 1 {
				t.Errorf("listed %v, %v", sizes, err)
			}
			if err := in("").Remove(ctx, "a"); err != nil || len(m.Objects()) != 0 {
				t.Errorf("remove: %v", err)
			}
			if _, err := in("us-west-2").List(ctx); err == nil || !strings.Contains(err.Error(), "set AWS_REGION to the region of the bucket, eu-west-1") {
				t.Errorf("with a wrong region that was set: %v", err)
			}
		})
	}
}
