package s3mock

import "net/http"

// A Rejection is an error of the S3 API.
type Rejection struct {
	Status int
	Code   string
}

// A Profile has the rules in which a provider differs from others. They come from the providers' documentation and from public bug reports, and
// were not compared with the services themselves.
type Profile struct {
	Name string
	// Throttled is the answer to too many requests.
	Throttled Rejection
	// NoConditions is the answer to If-None-Match when an upload is completed. Zero: the header is honored, unless IgnoresConditions is set.
	NoConditions      Rejection
	IgnoresConditions bool
	// EqualParts requires all parts but the last to have one size, and the last not to be larger.
	EqualParts bool
	// LateErrors sends status 200 and white space before an upload is completed, so that a failure is only in the body.
	LateErrors bool
	// ExactUploadPrefix lists only the uploads whose key is the whole prefix.
	ExactUploadPrefix bool
	// OnlyListV1 rejects ListObjectsV2.
	OnlyListV1 bool
	// DropsMetadata forgets the X-Amz-Meta headers of an object.
	DropsMetadata bool
	// Deleted is the status of a successful DELETE. Default 204.
	Deleted int
}

var slowDown = Rejection{http.StatusServiceUnavailable, "SlowDown"}

// The profiles.
var (
	AmazonS3 = Profile{Name: "Amazon S3", Throttled: slowDown, LateErrors: true}
	R2       = Profile{Name: "Cloudflare R2", Throttled: Rejection{http.StatusTooManyRequests, "TooManyRequests"}, EqualParts: true}
	GCS      = Profile{
		Name: "Google Cloud Storage", Throttled: Rejection{http.StatusTooManyRequests, "SlowDown"}, NoConditions: Rejection{http.StatusBadRequest, "NotImplemented"},
	}
	B2 = Profile{
		Name: "Backblaze B2", Throttled: Rejection{http.StatusServiceUnavailable, "ServiceUnavailable"}, NoConditions: Rejection{http.StatusNotImplemented, "NotImplemented"},
	}
	MinIO = Profile{Name: "MinIO", Throttled: slowDown, ExactUploadPrefix: true}
	// Gateway is no product. It has the shortcuts that older servers and gateways take.
	Gateway = Profile{Name: "a minimal gateway", Throttled: slowDown, IgnoresConditions: true, OnlyListV1: true, DropsMetadata: true, Deleted: http.StatusOK}
)

// Profiles returns all profiles.
func Profiles() []Profile { return []Profile{AmazonS3, R2, GCS, B2, MinIO, Gateway} }
