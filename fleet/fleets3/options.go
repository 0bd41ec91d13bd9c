package fleets3

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Options say how to reach a bucket. They need keys or InstanceCredentials.
type Options struct {
	// Endpoint is the URL of the server, such as https://s3.example.com:9000. Default: Amazon S3.
	Endpoint string
	// Region is that of the bucket. By default the server is asked.
	Region string
	// AccessKey and SecretKey sign the requests. Temporary keys also have a SessionToken.
	AccessKey, SecretKey, SessionToken string
	// InstanceCredentials gets and renews the keys of the role of this AWS instance, task or pod. Only then is a metadata address asked.
	InstanceCredentials bool
	// RetryFor is how long a request that has failed is repeated. Default 1 min.
	RetryFor time.Duration
	// StallTimeout is how long a transfer may move no byte before it counts as failed. Default 20 s.
	StallTimeout time.Duration
}

// FromEnvironment reads AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL, AWS_REGION or AWS_DEFAULT_REGION, AWS_ACCESS_KEY_ID,
// AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN and FLEET_S3_INSTANCE_CREDENTIALS. Pass [os.Getenv].
func FromEnvironment(getenv func(string) string) Options {
	get := func(name string) string { return strings.TrimSpace(getenv(name)) }
	instance, _ := strconv.ParseBool(get("FLEET_S3_INSTANCE_CREDENTIALS")) // New says what is missing
	return Options{
		Endpoint: cmp.Or(get("AWS_ENDPOINT_URL_S3"), get("AWS_ENDPOINT_URL")), Region: cmp.Or(get("AWS_REGION"), get("AWS_DEFAULT_REGION")),
		AccessKey: get("AWS_ACCESS_KEY_ID"), SecretKey: get("AWS_SECRET_ACCESS_KEY"), SessionToken: get("AWS_SESSION_TOKEN"),
		InstanceCredentials: instance,
	}
}

func (o Options) credentials() (*credentials.Credentials, error) {
	switch {
	case o.InstanceCredentials && o.AccessKey+o.SecretKey != "":
		return nil, errors.New("both keys and instance credentials are given for S3: remove one of them")
	case o.InstanceCredentials:
		return credentials.NewIAM(""), nil
	case o.AccessKey == "" || o.SecretKey == "":
		return nil, errors.New("the keys for S3 are missing: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or FLEET_S3_INSTANCE_CREDENTIALS=true for the role of this machine")
	}
	return credentials.NewStaticV4(o.AccessKey, o.SecretKey, o.SessionToken), nil
}

// client returns a client that sends each request once. See Store.retry.
func (o Options) client(stall time.Duration) (*minio.Core, error) {
	keys, err := o.credentials()
	if err != nil {
		return nil, err
	}
	at, err := url.Parse(cmp.Or(o.Endpoint, "https://s3.amazonaws.com"))
	if err != nil || at.Scheme != "http" && at.Scheme != "https" || at.Host == "" || at.User != nil || at.RequestURI() != "/" {
		return nil, errors.New("the S3 endpoint (AWS_ENDPOINT_URL) is not valid: give https://HOST[:PORT] or http://HOST[:PORT], without keys or bucket")
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableCompression: true, IdleConnTimeout: 10 * time.Second,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := (&net.Dialer{Timeout: stall}).DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return stallConn{conn, stall}, nil
		},
	}
	return minio.NewCore(at.Host, &minio.Options{Creds: keys, Secure: at.Scheme == "https", Region: o.Region, Transport: transport, MaxRetries: 1})
}

// stallConn fails when no byte has moved in either direction for some time.
type stallConn struct {
	net.Conn
	timeout time.Duration
}

func (c stallConn) Read(b []byte) (int, error) {
	c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Read(b)
}

func (c stallConn) Write(b []byte) (int, error) {
	c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Write(b)
}
