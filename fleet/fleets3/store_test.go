package fleets3_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/internal/testing/seaweed"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func noise(n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func writing(b []byte, then error) func(io.Writer) error {
	return func(w io.Writer) error { _, err := w.Write(b); return errors.Join(err, then) }
}

func read(t *testing.T, s *fleets3.Store, name string) ([]byte, error) {
	r, err := s.Open(t.Context(), name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func serve(t *testing.T, h http.HandlerFunc) fleets3.Options {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return fleets3.Options{Endpoint: server.URL, Region: "here", AccessKey: "a", SecretKey: "s"}
}

// breaking ends the connection when it has sent some bytes.
type breaking struct {
	http.ResponseWriter
	left   int
	before func()
}

func (b *breaking) Write(p []byte) (int, error) {
	if b.left -= len(p); b.left < 0 {
		http.NewResponseController(b.ResponseWriter).Flush()
		b.before()
		panic(http.ErrAbortHandler)
	}
	return b.ResponseWriter.Write(p)
}

func TestADownloadResumes(t *testing.T) {
	data := noise(100 << 10)
	for fault, resumes := range map[string]bool{"breaks": true, "stalls": true, "is replaced": false, "ignores ranges": false, "goes away": false} {
		var requests atomic.Int32
		o := serve(t, func(w http.ResponseWriter, r *http.Request) {
			to := &breaking{w, 64 << 10, func() {}}
			w.Header().Set("ETag", `"first"`)
			switch again := requests.Add(1) > 1; {
			case fault == "stalls":
				to.before = func() { <-r.Context().Done() }
			case again && fault == "is replaced":
				w.Header().Set("ETag", `"second"`)
			case again && fault == "ignores ranges":
				r.Header.Del("Range")
			case again && fault == "goes away":
				panic(http.ErrAbortHandler)
			}
			http.ServeContent(to, r, "", time.Now(), bytes.NewReader(data))
		})
		if fault == "stalls" {
			o.StallTimeout = 200 * time.Millisecond
		} else if !resumes {
			o.RetryFor = 100 * time.Millisecond
		}
		got, err := read(t, must(fleets3.New("s3://bucket", o)), "x")
		if resumes != (err == nil) || resumes != bytes.Equal(got, data) || errors.Is(err, io.EOF) {
			t.Errorf("it %s: %d bytes, %v", fault, len(got), err)
		}
	}
}

func TestCleanSparesTheUploadsOfOthers(t *testing.T) {
	aborted := make(chan string, 10)
	now, old := time.Now().Format(time.RFC3339), time.Now().Add(-25*time.Hour).Format(time.RFC3339)
	o := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch id := r.FormValue("uploadId"); {
		case r.Method == http.MethodDelete:
			aborted <- id
			w.WriteHeader(http.StatusNoContent)
		case id == "slow.backup":
			fmt.Fprintf(w, "<R><Part><LastModified>%s</LastModified></Part></R>", now)
		case id != "":
			fmt.Fprint(w, "<R/>")
		default:
			fmt.Fprint(w, "<R>")
			for name, began := range map[string]string{"own": now, "new.backup": now, "old.backup": old, "slow.backup": old, "video": old, "below/old.backup": old} {
				fmt.Fprintf(w, "<Upload><Key>p/%s</Key><UploadId>%[1]s</UploadId><Initiated>%s</Initiated></Upload>", name, began)
			}
			fmt.Fprint(w, "</R>")
		}
	})
	err := must(fleets3.New("s3://bucket/p", o)).Clean(t.Context(), func(name string) bool { return name == "own" })
	var got []string
	for len(aborted) > 0 {
		got = append(got, <-aborted)
	}
	if slices.Sort(got); err != nil || !slices.Equal(got, []string{"old.backup", "own"}) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestThereAreNoDefaultKeys(t *testing.T) {
	if _, err := fleets3.New("s3://bucket", fleets3.Options{Endpoint: "http://127.0.0.1:1"}); err == nil || !strings.Contains(err.Error(), "AWS_ACCESS_KEY_ID") {
		t.Error(err)
	}
}

// FuzzLocation checks that a folder names the place that was given. It sends no request.
func FuzzLocation(f *testing.F) {
	for _, location := range []string{"s3://bucket", "S3://bucket/a b/ü%20/", "s3://", "s3://bucket//a", "s3://k:s@bucket", "bucket"} {
		f.Add(location)
	}
	f.Fuzz(func(t *testing.T, location string) {
		s, err := fleets3.New(location, fleets3.Options{Endpoint: "http://127.0.0.1:1", AccessKey: "a", SecretKey: "s"})
		if err == nil && s.String()[1:] != strings.TrimSuffix(location[1:], "/")+"/" {
			t.Errorf("%q became %q", location, s)
		}
	})
}

func TestWithARealServer(t *testing.T) {
	server := seaweed.Start(t)
	ctx, data := t.Context(), noise(17<<20)
	const prefix = "a b/ü/"
	open := func(o fleets3.Options) *fleets3.Store {
		o.PartMiB = 8
		return must(fleets3.New("s3://"+seaweed.Bucket+"/"+prefix, o))
	}
	s := open(server.Options())
	uploads := func() int {
		return len(must(server.Client.ListMultipartUploads(ctx, seaweed.Bucket, "", "", "", "", 100)).Uploads)
	}
	t.Run("an upload that fails leaves nothing", func(t *testing.T) {
		if err := s.Write(ctx, "failed", writing(data, io.ErrClosedPipe)); !errors.Is(err, io.ErrClosedPipe) || uploads() != 0 {
			t.Errorf("%v; %d uploads", err, uploads())
		}
		if _, err := s.Open(ctx, "failed"); !errors.Is(err, fs.ErrNotExist) {
			t.Error(err)
		}
	})
	t.Run("the parts of a killed process are removed", func(t *testing.T) {
		must(server.Client.NewMultipartUpload(ctx, seaweed.Bucket, prefix+"killed.backup", minio.PutObjectOptions{}))
		for _, left := range []int{1, 0} {
			if err := s.Clean(ctx, func(name string) bool { return left == 0 && name == "killed.backup" }); err != nil || uploads() != left {
				t.Errorf("%v; %d uploads, want %d", err, uploads(), left)
			}
		}
	})
	t.Run("of two writers, the first that ends wins", func(t *testing.T) {
		err := s.Write(ctx, "twice", func(w io.Writer) error { return writing(data[:2], s.Write(ctx, "twice", writing(data[:1], nil)))(w) })
		if got := must(read(t, s, "twice")); !errors.Is(err, fs.ErrExist) || len(got) != 1 {
			t.Errorf("%d bytes, %v", len(got), err)
		}
	})
	t.Run("each request is throttled, and then loses its answer", func(t *testing.T) {
		o := server.Options()
		proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(o.Endpoint)))
		proxy.ErrorLog = log.New(io.Discard, "", 0)
		var seen sync.Map
		o.Region, o.Endpoint = "", serve(t, func(w http.ResponseWriter, r *http.Request) {
			switch count, _ := seen.LoadOrStore(r.Method+r.RequestURI, new(atomic.Int32)); count.(*atomic.Int32).Add(1) {
			case 1:
				w.WriteHeader(http.StatusServiceUnavailable)
			case 2:
				proxy.ServeHTTP(httptest.NewRecorder(), r)
				panic(http.ErrAbortHandler)
			default:
				proxy.ServeHTTP(&breaking{w, 5 << 20, func() {}}, r)
			}
		}).Endpoint
		s := open(o)
		if err := s.Write(ctx, "large", writing(data, nil)); err != nil {
			t.Fatal(err)
		}
		if got, err := read(t, s, "large"); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%d bytes, %v", len(got), err)
		}
		if err, sizes := s.Remove(ctx, "twice"), must(s.List(ctx)); err != nil || len(sizes) != 1 || sizes["large"] != int64(len(data)) {
			t.Errorf("%v, %v", sizes, err)
		}
	})
	t.Run("a wrong key", func(t *testing.T) {
		o := server.Options()
		o.SecretKey = "wrong"
		if err := open(o).Write(ctx, "x", writing(nil, nil)); err == nil || !strings.Contains(err.Error(), "check the keys") {
			t.Error(err)
		}
	})
}
