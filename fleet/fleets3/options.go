package fleets3

import (
	"cmp"
	"errors"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Options say how to reach a bucket. They need keys, a CredentialsFile or InstanceCredentials.
type Options struct {
	// Endpoint is the URL of the server, such as https://s3.example.com:9000. Default: Amazon S3.
	Endpoint string
	// Region is that of the bucket. By default the server is asked, which needs no permission.
	Region string
	// AccessKey and SecretKey sign the requests. Temporary keys also have a SessionToken.
	AccessKey, SecretKey, SessionToken string
	// CredentialsFile is the path of a file with the keys, in the format of ~/.aws/credentials or as lines such as AWS_ACCESS_KEY_ID=....
	// Changes take effect with the next request, also during an upload. New fails if the file is not valid or every user can read it. If
	// that happens later, the last valid keys stay in use.
	CredentialsFile string
	// Profile is the section of the CredentialsFile. Default "default".
	Profile string
	// InstanceCredentials gets and renews the keys of the role of this AWS instance, task or pod. Only then is a metadata address asked.
	InstanceCredentials bool
	// PartMiB is the size of the parts of an upload in MiB, from 5 to 1,024. An object has at most 10,000 parts, and an upload keeps up to two
	// in memory. The default of 84 allows 820 GiB, and needs up to 168 MiB. If the process has a Go memory limit (GOMEMLIMIT) below
	// 1,344 MiB, the default is a sixteenth of that limit, but at least 8, and it doubles up to 84 after an upload that needed more parts.
	// A value that is set here is used whatever the limit.
	PartMiB int
	// RetryFor is how long a request that has failed is repeated. Default 1 min.
	RetryFor time.Duration
	// StallTimeout is how long a transfer may move no byte before it counts as failed. Default 20 s.
	StallTimeout time.Duration
}

// FromEnvironment reads AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL, AWS_REGION or AWS_DEFAULT_REGION, AWS_ACCESS_KEY_ID,
// AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_PROFILE, FLEET_S3_CREDENTIALS_FILE, FLEET_S3_INSTANCE_CREDENTIALS and FLEET_S3_PART_MIB. If
// none of these provides keys, AWS_SHARED_CREDENTIALS_FILE names the credentials file. Pass [os.Getenv].
func FromEnvironment(getenv func(string) string) Options {
	get := func(name string) string { return strings.TrimSpace(getenv(name)) }
	instance, _ := strconv.ParseBool(get("FLEET_S3_INSTANCE_CREDENTIALS")) // New says what is missing
	o := Options{
		Endpoint: cmp.Or(get("AWS_ENDPOINT_URL_S3"), get("AWS_ENDPOINT_URL")), Region: cmp.Or(get("AWS_REGION"), get("AWS_DEFAULT_REGION")),
		AccessKey: get("AWS_ACCESS_KEY_ID"), SecretKey: get("AWS_SECRET_ACCESS_KEY"), SessionToken: get("AWS_SESSION_TOKEN"),
		CredentialsFile: get("FLEET_S3_CREDENTIALS_FILE"), Profile: get("AWS_PROFILE"), InstanceCredentials: instance,
	}
	if o.AccessKey+o.SecretKey+o.CredentialsFile == "" && !instance {
		o.CredentialsFile = get("AWS_SHARED_CREDENTIALS_FILE")
	}
	var err error
	if o.PartMiB, err = strconv.Atoi(cmp.Or(get("FLEET_S3_PART_MIB"), "0")); err != nil {
		o.PartMiB = -1 // New rejects it
	}
	return o
}

// credentials returns the source of the keys, and the file if that is one.
func (o Options) credentials() (*credentials.Credentials, *credentialsFile, error) {
	hasKeys := o.AccessKey+o.SecretKey != ""
	switch {
	case o.InstanceCredentials && hasKeys:
		return nil, nil, errors.New("both keys and instance credentials are given for S3: remove one of them")
	case o.CredentialsFile != "" && (o.InstanceCredentials || hasKeys):
		return nil, nil, errors.New("a credentials file is given for S3, and also keys or instance credentials: remove one of them")
	case o.CredentialsFile != "":
		file := &credentialsFile{path: o.CredentialsFile, profile: o.Profile}
		file.Retrieve()
		return credentials.New(file), file, file.failure()
	case o.InstanceCredentials:
		return credentials.NewIAM(""), nil, nil
	case o.AccessKey == "" || o.SecretKey == "":
		return nil, nil, errors.New("the keys for S3 are missing: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or FLEET_S3_CREDENTIALS_FILE, " +
			"or FLEET_S3_INSTANCE_CREDENTIALS=true for the role of this machine")
	}
	return credentials.NewStaticV4(o.AccessKey, o.SecretKey, o.SessionToken), nil, nil
}

// client returns a client that sends each request once. See Store.retry.
func (o Options) client(keys *credentials.Credentials, t *transport) (*minio.Core, error) {
	at, err := url.Parse(cmp.Or(o.Endpoint, "https://s3.amazonaws.com"))
	if err != nil || at.Scheme != "http" && at.Scheme != "https" || at.Host == "" || at.User != nil || at.RequestURI() != "/" {
		return nil, errors.New("the S3 endpoint (AWS_ENDPOINT_URL) is not valid: give https://HOST[:PORT] or http://HOST[:PORT], without keys or bucket")
	}
	return minio.NewCore(at.Host, &minio.Options{Creds: keys, Secure: at.Scheme == "https", Region: o.Region, Transport: t, MaxRetries: 1})
}
