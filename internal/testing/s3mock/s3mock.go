// Package s3mock is one S3 bucket in memory, which follows the rules of a provider's [Profile]. It is an http.Handler for tests on loopback, and an
// http.RoundTripper for tests in virtual time. It checks access keys and checksums, but no signatures.
package s3mock

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// Bucket is the name of the bucket.
	Bucket = "bucket"
	// AccessKey is accepted by a new server.
	AccessKey = "mock-access"

	minPart, maxParts = 5 << 20, 10_000
	pageSize          = 3 // a server may return fewer entries than were asked for, and this makes every listing turn pages
)

// An Operation is a kind of request.
type Operation string

// The operations.
const (
	Head        Operation = "HeadObject"
	Get         Operation = "GetObject"
	Delete      Operation = "DeleteObject"
	List        Operation = "ListObjects"
	Create      Operation = "CreateMultipartUpload"
	UploadPart  Operation = "UploadPart"
	Complete    Operation = "CompleteMultipartUpload"
	Abort       Operation = "AbortMultipartUpload"
	ListUploads Operation = "ListMultipartUploads"
	ListParts   Operation = "ListParts"
)

// Object is what the bucket has under a key.
type Object struct {
	Data     []byte
	Modified time.Time
	Archived bool // it is listed, but cannot be read
	Retained bool // it cannot be deleted
	metadata http.Header
}

type upload struct {
	key      string
	began    time.Time
	metadata http.Header
	parts    map[int][]byte
	lastPart time.Time
}

// Server is the bucket. It is safe for concurrent use.
type Server struct {
	Profile
	// Intercept, if set before the first request, gets each one in place of the server. It calls serve to pass a request on.
	Intercept func(op Operation, w http.ResponseWriter, r *http.Request, serve http.HandlerFunc)

	mu        sync.Mutex
	accessKey string
	objects   map[string]Object
	uploads   map[string]*upload // by id
	created   int
}

// New returns an empty bucket.
func New(p Profile) *Server {
	return &Server{Profile: p, accessKey: AccessKey, objects: make(map[string]Object), uploads: make(map[string]*upload)}
}

// Env returns the variables with which a client reaches the server at an endpoint, and nothing else.
func Env(endpoint string) map[string]string {
	return map[string]string{"AWS_ENDPOINT_URL": endpoint, "AWS_REGION": "mock", "AWS_ACCESS_KEY_ID": AccessKey, "AWS_SECRET_ACCESS_KEY": "mock-secret"}
}

// Rotate revokes the access key, and accepts another one.
func (s *Server) Rotate(accessKey string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accessKey = accessKey
}

// Put stores an object.
func (s *Server) Put(key string, o Object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = o
}

// Objects returns all objects by key.
func (s *Server) Objects() map[string]Object {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.objects)
}

// Uploads returns the number of uploads that are neither completed nor aborted.
func (s *Server) Uploads() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.uploads)
}

// Reject sends an error. The profile decides whether the status is 200 anyway.
func (s *Server) Reject(op Operation, w http.ResponseWriter, why Rejection) {
	if op == Complete && s.LateErrors && why.Status >= 500 {
		io.WriteString(w, xml.Header+"   ")
	} else {
		w.WriteHeader(why.Status)
	}
	if op != Head {
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%[1]s.</Message></Error>", why.Code)
	}
}

// RoundTrip serves a request without a network. A handler breaks the connection by panicking with http.ErrAbortHandler.
func (s *Server) RoundTrip(r *http.Request) (answer *http.Response, err error) {
	defer func() {
		if p := recover(); p == http.ErrAbortHandler {
			answer, err = nil, cmp.Or(r.Context().Err(), io.ErrClosedPipe)
		} else if p != nil {
			panic(p)
		}
	}()
	served, w := r.Clone(r.Context()), httptest.NewRecorder()
	if served.Body == nil {
		served.Body = http.NoBody
	}
	s.ServeHTTP(w, served)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	answer = w.Result()
	answer.Request = r
	return answer, nil
}

func operationOf(r *http.Request, key string) Operation {
	q := r.URL.Query()
	switch {
	case q.Has("uploadId"):
		return map[string]Operation{"PUT": UploadPart, "POST": Complete, "DELETE": Abort, "GET": ListParts}[r.Method]
	case q.Has("uploads"):
		return map[string]Operation{"POST": Create, "GET": ListUploads}[r.Method]
	case key == "":
		return List
	}
	return map[string]Operation{"HEAD": Head, "GET": Get, "DELETE": Delete}[r.Method]
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	op := operationOf(r, key)
	serve := func(w http.ResponseWriter, r *http.Request) {
		var body bytes.Buffer
		body.Grow(int(r.ContentLength) + bytes.MinRead)
		_, err := body.ReadFrom(r.Body)
		s.mu.Lock()
		defer s.mu.Unlock()
		var why Rejection
		switch {
		case err != nil:
			why = Rejection{http.StatusBadRequest, "IncompleteBody"}
		case !strings.Contains(r.Header.Get("Authorization"), "Credential="+s.accessKey+"/"):
			why = Rejection{http.StatusForbidden, "InvalidAccessKeyId"}
		case bucket != Bucket:
			why = Rejection{http.StatusNotFound, "NoSuchBucket"}
		case r.URL.Query().Has("uploadId"):
			why = s.serveUpload(op, w, r, body.Bytes())
		default:
			why = s.serveObject(op, w, r, key)
		}
		if why.Status != 0 {
			s.Reject(op, w, why)
		}
	}
	if s.Intercept != nil {
		s.Intercept(op, w, r, serve)
	} else {
		serve(w, r)
	}
}

var notImplemented = Rejection{http.StatusNotImplemented, "NotImplemented"}

func etag(data []byte) string {
	return fmt.Sprintf(`"%d-%x"`, len(data), md5.Sum(data[:min(len(data), 1024)]))
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func (s *Server) serveObject(op Operation, w http.ResponseWriter, r *http.Request, key string) (why Rejection) {
	switch o, exists := s.objects[key]; {
	case op == List:
		return s.list(w, r)
	case op == ListUploads:
		s.listUploads(w, r)
	case op == Create:
		s.created++
		id, metadata := fmt.Sprintf("%06d", s.created), r.Header.Clone()
		maps.DeleteFunc(metadata, func(name string, _ []string) bool { return s.DropsMetadata || !strings.HasPrefix(name, "X-Amz-Meta-") })
		s.uploads[id] = &upload{key: key, began: time.Now(), metadata: metadata, parts: make(map[int][]byte)}
		fmt.Fprintf(w, "<InitiateMultipartUploadResult><UploadId>%s</UploadId></InitiateMultipartUploadResult>", id)
	case op == "":
		return notImplemented
	case op == Delete && o.Retained:
		return Rejection{http.StatusForbidden, "AccessDenied"}
	case op == Delete:
		delete(s.objects, key)
		w.WriteHeader(cmp.Or(s.Deleted, http.StatusNoContent))
	case !exists:
		return Rejection{http.StatusNotFound, "NoSuchKey"}
	case op == Get && o.Archived:
		return Rejection{http.StatusForbidden, "InvalidObjectState"}
	default:
		maps.Copy(w.Header(), o.metadata)
		w.Header().Set("ETag", etag(o.Data))
		w.Header().Set("Last-Modified", o.Modified.UTC().Format(http.TimeFormat))
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(o.Data))
	}
	return why
}

func (s *Server) list(w http.ResponseWriter, r *http.Request) (why Rejection) {
	q := r.URL.Query()
	if q.Has("list-type") && s.OnlyListV1 {
		return notImplemented
	}
	prefix, after := q.Get("prefix"), cmp.Or(q.Get("continuation-token"), q.Get("start-after"), q.Get("marker"))
	io.WriteString(w, "<ListBucketResult>")
	defer io.WriteString(w, "</ListBucketResult>")
	entries := 0
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		name, inside := strings.CutPrefix(key, prefix)
		below, _, nested := strings.Cut(name, "/")
		if nested {
			key = prefix + below + "/"
		}
		switch o := s.objects[key]; {
		case !inside || key <= after:
			continue
		case entries == pageSize:
			fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken><NextMarker>%[1]s</NextMarker>", html.EscapeString(after))
			return why
		case nested:
			fmt.Fprintf(w, "<CommonPrefixes><Prefix>%s</Prefix></CommonPrefixes>", html.EscapeString(key))
		default:
			fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size><LastModified>%s</LastModified></Contents>", html.EscapeString(key), len(o.Data), stamp(o.Modified))
		}
		after, entries = key, entries+1
	}
	return why
}

// listUploads orders uploads by their ids alone.
func (s *Server) listUploads(w http.ResponseWriter, r *http.Request) {
	prefix, after, entries := r.FormValue("prefix"), r.FormValue("upload-id-marker"), 0
	io.WriteString(w, "<ListMultipartUploadsResult>")
	defer io.WriteString(w, "</ListMultipartUploadsResult>")
	for _, id := range slices.Sorted(maps.Keys(s.uploads)) {
		u := s.uploads[id]
		if id <= after || !strings.HasPrefix(u.key, prefix) || s.ExactUploadPrefix && u.key != prefix {
			continue
		}
		if entries == pageSize {
			fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextKeyMarker>%s</NextKeyMarker><NextUploadIdMarker>%s</NextUploadIdMarker>", html.EscapeString(s.uploads[after].key), after)
			return
		}
		fmt.Fprintf(w, "<Upload><Key>%s</Key><UploadId>%s</UploadId><Initiated>%s</Initiated></Upload>", html.EscapeString(u.key), id, stamp(u.began))
		after, entries = id, entries+1
	}
}

func (s *Server) serveUpload(op Operation, w http.ResponseWriter, r *http.Request, body []byte) (why Rejection) {
	id := r.URL.Query().Get("uploadId")
	u := s.uploads[id]
	switch {
	case u == nil:
		return Rejection{http.StatusNotFound, "NoSuchUpload"}
	case op == Abort:
		delete(s.uploads, id)
		w.WriteHeader(cmp.Or(s.Deleted, http.StatusNoContent))
	case op == ListParts:
		fmt.Fprintf(w, "<ListPartsResult><Part><LastModified>%s</LastModified></Part></ListPartsResult>", stamp(u.lastPart))
	case op == UploadPart:
		number, _ := strconv.Atoi(r.URL.Query().Get("partNumber"))
		if number < 1 || number > maxParts {
			return Rejection{http.StatusBadRequest, "InvalidArgument"}
		}
		if sum := md5.Sum(body); r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]) { // Object Lock requires the header
			return Rejection{http.StatusBadRequest, "BadDigest"}
		}
		u.parts[number], u.lastPart = body, time.Now()
		w.Header().Set("ETag", etag(body))
	default:
		if why = s.complete(u, r.Header.Get("If-None-Match") != "", body); why.Status == 0 {
			delete(s.uploads, id)
			fmt.Fprintf(w, "<CompleteMultipartUploadResult><Bucket>%s</Bucket></CompleteMultipartUploadResult>", Bucket)
		}
	}
	return why
}

func (s *Server) complete(u *upload, conditional bool, body []byte) (why Rejection) {
	var asked struct {
		Part []struct {
			PartNumber int
			ETag       string
		}
	}
	switch _, exists := s.objects[u.key]; {
	case xml.Unmarshal(body, &asked) != nil || len(asked.Part) == 0:
		return Rejection{http.StatusBadRequest, "MalformedXML"}
	case conditional && s.NoConditions.Status != 0:
		return s.NoConditions
	case conditional && exists && !s.IgnoresConditions:
		return Rejection{http.StatusPreconditionFailed, "PreconditionFailed"}
	}
	var parts [][]byte
	for i, p := range asked.Part {
		data, last := u.parts[p.PartNumber], i == len(asked.Part)-1
		parts = append(parts, data)
		switch {
		case strings.Trim(p.ETag, `"`) != strings.Trim(etag(data), `"`), s.EqualParts && (len(data) > len(parts[0]) || !last && len(data) != len(parts[0])):
			return Rejection{http.StatusBadRequest, "InvalidPart"}
		case !last && len(data) < minPart:
			return Rejection{http.StatusBadRequest, "EntityTooSmall"}
		}
	}
	s.objects[u.key] = Object{Data: bytes.Join(parts, nil), Modified: time.Now(), metadata: u.metadata}
	return why
}
