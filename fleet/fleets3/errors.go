package fleets3

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

var (
	errReplaced = errors.New("the download cannot be resumed, since the object was replaced or the server ignores ranges: try again")
	errNotS3    = errors.New("the server has answered with a web page: check that the endpoint is that of the S3 API, and any proxy")
	errEndless  = errors.New("the server repeats the same page of a listing")
)

// leastAttempts is how often a request is tried even if that takes longer than Options.RetryFor, unless it stalls. Over a slow uplink, one
// attempt to send a part can take minutes.
const leastAttempts = 4

// retry repeats a request while that can help, with exponential backoff.
func (s *Store) retry(ctx context.Context, request func() error) error {
	err := s.inRegion(request)
	end := time.Now().Add(s.retryFor)
	for attempts, pause := 1, 50*time.Millisecond; err != nil && ctx.Err() == nil; attempts, pause = attempts+1, min(2*pause, 3*time.Second) {
		if s.awaitsKeys(err) {
			s.keys.Expire()
		} else if !transient(err) {
			break
		}
		if !time.Now().Before(end) && (attempts >= leastAttempts || errors.Is(err, errStalled)) {
			break
		}
		if stopped := scheduler.Sleep(ctx, scheduler.System, pause/2+rand.N(pause)); stopped != nil {
			return fmt.Errorf("%w; last: %v", stopped, err)
		}
		err = s.inRegion(request)
	}
	if err == nil {
		s.accepted.Store(true)
	} else if ctx.Err() != nil && !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("%w; last: %v", ctx.Err(), err)
	}
	return err
}

// awaitsKeys reports whether keys that worked before are probably being rotated.
func (s *Store) awaitsKeys(err error) bool { return s.rotates && s.accepted.Load() && badKeys(err) }

func badKeys(err error) bool {
	switch a := answer(err); a.Code {
	case "ExpiredToken", "InvalidToken", "TokenRefreshRequired", "InvalidAccessKeyId", "SignatureDoesNotMatch":
		return true
	default:
		return a.StatusCode == http.StatusUnauthorized
	}
}

// answer returns what the server has said, or zero.
func answer(err error) minio.ErrorResponse {
	a, _ := errors.AsType[minio.ErrorResponse](err)
	return a
}

// unsupported reports whether the server lacks a feature. Amazon S3 says so with status 501, and Google Cloud Storage with 400.
func unsupported(err error) bool {
	a := answer(err)
	return a.Code == minio.NotImplemented || a.StatusCode == http.StatusNotImplemented
}

// transient reports whether the same request may succeed later. The code decides before the status, which says nothing if the error came
// after a 200.
func transient(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	if untrusted || unsupported(err) || badKeys(err) {
		return false
	}
	for _, final := range []error{http.ErrSchemeMismatch, errReplaced, errNotS3, errEndless, fs.ErrExist} {
		if errors.Is(err, final) {
			return false
		}
	}
	a := answer(err)
	switch a.Code {
	case "RequestTimeout", "SlowDown", "BadDigest", "IncompleteBody", "XAmzContentSHA256Mismatch", "ClientDisconnect", "OperationAborted", "ConditionalRequestConflict":
		return true
	case "AccessDenied", "PreconditionFailed", "InvalidPart", "InvalidPartOrder", "EntityTooSmall", minio.NoSuchUpload:
		return false
	}
	if a.StatusCode >= 300 && a.StatusCode < 500 {
		return a.StatusCode == http.StatusRequestTimeout || a.StatusCode == http.StatusTooManyRequests
	}
	return a.StatusCode != http.StatusInsufficientStorage
}

// remedy says what to do about an answer, or returns "".
func remedy(operation string, err error) string {
	switch a := answer(err); {
	case a.Code == "InvalidObjectState":
		return "the object is archived: restore it with the provider's tools first"
	case a.Code == "RequestTimeTooSkewed":
		return "set the clock of this machine"
	case a.Code == "ExpiredToken":
		return "the temporary keys have expired: renew them, for example in a credentials file"
	case a.Code == "AuthorizationHeaderMalformed", a.Code == "InvalidRegion", a.StatusCode == http.StatusMovedPermanently:
		return "set AWS_REGION to the region of the bucket" + strings.TrimSuffix(", "+a.Region, ", ") + ", and check the endpoint"
	case a.StatusCode == http.StatusInsufficientStorage, strings.Contains(a.Code, "Quota"):
		return "the bucket is full: make room, or keep fewer backups"
	case a.StatusCode == http.StatusRequestEntityTooLarge, a.Code == "EntityTooLarge":
		return "the server or a proxy limits the size of requests: raise that limit, or set a lower FLEET_S3_PART_MIB"
	case a.Code == minio.NoSuchUpload:
		return "the upload was aborted, perhaps by a lifecycle rule or by another backup of this name: try again"
	case a.StatusCode == http.StatusForbidden && operation == "remove":
		return "check that the keys may delete, and whether the bucket locks or retains objects"
	case a.StatusCode == http.StatusForbidden, badKeys(err):
		return "check the keys, their permissions, the region and this machine's clock"
	}
	return ""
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
	case s.file != nil && s.file.failure() != nil && remedy(operation, err) != "":
		err = fmt.Errorf("%s: the last valid keys were used, because %v", strings.TrimSuffix(err.Error(), "."), s.file.failure())
	case remedy(operation, err) != "":
		err = fmt.Errorf("%s: %s", strings.TrimSuffix(err.Error(), "."), remedy(operation, err))
	default:
		err = errors.New(err.Error())
	}
	return fmt.Errorf("%s %s%s: %w", operation, s, name, err)
}
