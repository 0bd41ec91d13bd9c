package fleets3_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"net/http/httptest"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleets3"
	"github.com/raftfleet/raftfleet/internal/testing/s3mock"
)

// mocked returns the folder p/ of a mock, with the smallest parts. It has no network, so no request can reach another host.
func mocked(m *s3mock.Server, changes ...func(*fleets3.Options)) *fleets3.Store {
	env := s3mock.Env("http://127.0.0.1:1")
	o := fleets3.FromEnvironment(func(name string) string { return env[name] })
	o.PartMiB = 5
	for _, change := range changes {
		change(&o)
	}
	s := must(fleets3.New("s3://"+s3mock.Bucket+"/p", o))
	s.SendTo(m)
	return s
}

// eachProvider runs a test in virtual time, against a mock of each provider.
func eachProvider(t *testing.T, test func(*testing.T, *s3mock.Server, *fleets3.Store)) {
	for _, p := range s3mock.Profiles() {
		t.Run(p.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := s3mock.New(p)
				test(t, m, mocked(m))
			})
		})
	}
}

// threeParts is the content of an object with three of the smallest parts.
var threeParts = sync.OnceValue(func() []byte { return noise(10<<20 + 1) })

func TestEachProviderStoresObjects(t *testing.T) {
	eachProvider(t, func(t *testing.T, m *s3mock.Server, s *fleets3.Store) {
		ctx := t.Context()
		for name, data := range map[string][]byte{"large": threeParts(), "empty": nil, "a b&c": {1}} {
			if err := s.Write(ctx, name, writing(data, nil)); err != nil {
				t.Fatal(err)
			}
			if got, err := read(t, s, name); err != nil || !bytes.Equal(got, data) {
				t.Errorf("%s: %d bytes, %v", name, len(got), err)
			}
		}
		if err := s.Write(ctx, "empty", writing([]byte{1}, nil)); !errors.Is(err, fs.ErrExist) {
			t.Errorf("a name that is taken: %v", err)
		}
		if err := s.Write(ctx, "failed", writing([]byte{1}, io.ErrClosedPipe)); !errors.Is(err, io.ErrClosedPipe) || m.Uploads() != 0 {
			t.Errorf("%v; %d uploads are left", err, m.Uploads())
		}
		err := s.Write(ctx, "twice", func(w io.Writer) error {
			return writing([]byte{2, 2}, s.Write(ctx, "twice", writing([]byte{1}, nil)))(w)
		})
		if got := must(read(t, s, "twice")); !m.IgnoresConditions && (!errors.Is(err, fs.ErrExist) || len(got) != 1) {
			t.Errorf("the second of two writers: %v; the object has %d bytes", err, len(got))
		}
		m.Put("p/below/x", s3mock.Object{})
		m.Put("q", s3mock.Object{})
		if err, sizes := errors.Join(s.Remove(ctx, "twice"), s.Remove(ctx, "twice")), must(s.List(ctx)); err != nil || len(sizes) != 3 || sizes["a b&c"] != 1 {
			t.Errorf("%v, %v", sizes, err)
		}
	})
}

// Every other request of one kind fails in one way. The callers notice nothing, and never wait long.
func TestEachRequestSurvivesEachFault(t *testing.T) {
	type exchange struct {
		m     *s3mock.Server
		op    s3mock.Operation
		w     http.ResponseWriter
		r     *http.Request
		serve http.HandlerFunc
	}
	faults := map[string]func(exchange){
		"is throttled":           func(e exchange) { e.m.Reject(e.op, e.w, e.m.Throttled) },
		"has an internal error":  func(e exchange) { e.m.Reject(e.op, e.w, s3mock.Rejection{Status: 500, Code: "InternalError"}) },
		"is not answered":        func(e exchange) { <-e.r.Context().Done() },
		"loses its answer":       func(e exchange) { e.serve(httptest.NewRecorder(), e.r); panic(http.ErrAbortHandler) },
		"succeeds in silence":    func(e exchange) { e.serve(httptest.NewRecorder(), e.r); <-e.r.Context().Done() },
		"succeeds behind a 504":  func(e exchange) { e.serve(httptest.NewRecorder(), e.r); e.w.WriteHeader(http.StatusGatewayTimeout) },
		"has an error after 200": func(e exchange) { e.m.Reject(e.op, e.w, s3mock.Rejection{Status: 200, Code: "InternalError"}) },
	}
	operations := []s3mock.Operation{s3mock.Head, s3mock.Get, s3mock.Delete, s3mock.List, s3mock.Create, s3mock.UploadPart, s3mock.Complete, s3mock.ListUploads}
	eachProvider(t, func(t *testing.T, provider *s3mock.Server, _ *fleets3.Store) {
		for name, fault := range faults {
			for _, failing := range operations {
				if name == "has an error after 200" && (failing == s3mock.Head || failing == s3mock.Get) { // their bodies are not XML
					continue
				}
				m, requests := s3mock.New(provider.Profile), 0
				m.Intercept = func(op s3mock.Operation, w http.ResponseWriter, r *http.Request, serve http.HandlerFunc) {
					if op == failing {
						if requests++; requests%2 == 1 {
							fault(exchange{m, op, w, r, serve})
							return
						}
					}
					serve(w, r)
				}
				for i := range 8 {
					m.Put(fmt.Sprint("p/old", i), s3mock.Object{})
				}
				s, began := mocked(m), time.Now()
				err := errors.Join(s.Write(t.Context(), "x", writing([]byte("data"), nil)), s.Remove(t.Context(), "old0"), s.Clean(t.Context(), func(string) bool { return true }))
				data, readErr := read(t, s, "x")
				sizes, listErr := s.List(t.Context())
				err = errors.Join(err, readErr, listErr)
				if err != nil || string(data) != "data" || len(sizes) != 8 || m.Uploads() > 0 && !m.ExactUploadPrefix || time.Since(began) > 2*time.Minute {
					t.Errorf("%s %s: after %s, %q, %d objects, %d uploads, %v", failing, name, time.Since(began), data, len(sizes), m.Uploads(), err)
				}
			}
		}
	})
}

func TestAnUploadEndsIfItsLastRequestIsNeverAnswered(t *testing.T) {
	eachProvider(t, func(t *testing.T, m *s3mock.Server, s *fleets3.Store) {
		m.Intercept = func(op s3mock.Operation, w http.ResponseWriter, r *http.Request, serve http.HandlerFunc) {
			if op == s3mock.Complete {
				<-r.Context().Done()
				return
			}
			serve(w, r)
		}
		began := time.Now()
		err := s.Write(t.Context(), "x", writing([]byte{1}, nil))
		if err == nil || !strings.Contains(err.Error(), "has not answered") || time.Since(began) > 3*time.Minute || m.Uploads() != 0 {
			t.Errorf("after %s: %v; %d uploads", time.Since(began), err, m.Uploads())
		}
	})
}

// The server goes on joining the parts after the client has given up the request, and knows the upload no longer.
func TestAnUploadWaitsForASlowJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, joining := s3mock.New(s3mock.MinIO), false
		m.Intercept = func(op s3mock.Operation, w http.ResponseWriter, r *http.Request, serve http.HandlerFunc) {
			switch {
			case op != s3mock.Complete:
				serve(w, r)
			case joining:
				m.Reject(op, w, s3mock.Rejection{Status: 404, Code: "NoSuchUpload"})
			default:
				joining, r.Body = true, io.NopCloser(bytes.NewReader(must(io.ReadAll(r.Body))))
				time.AfterFunc(50*time.Second, func() { serve(httptest.NewRecorder(), r) })
				<-r.Context().Done()
			}
		}
		if err := mocked(m).Write(t.Context(), "x", writing([]byte{1}, nil)); err != nil {
			t.Error(err)
		}
	})
}

// uplink reads 16 KiB a second, and breaks after a number of bytes.
type uplink struct {
	io.ReadCloser
	breaksAfter int
}

func (u *uplink) Read(p []byte) (int, error) {
	time.Sleep(time.Second)
	n, err := u.ReadCloser.Read(p[:min(len(p), 16<<10)])
	if u.breaksAfter -= n; u.breaksAfter < 0 {
		panic(http.ErrAbortHandler)
	}
	return n, err
}

// A part takes over five minutes, and the first one is sent three times. Whoever provides the backup never has to wait long.
func TestASlowUplinkKeepsTheWriterMoving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, attempts := s3mock.New(s3mock.R2), 0
		m.Intercept = func(op s3mock.Operation, w http.ResponseWriter, r *http.Request, serve http.HandlerFunc) {
			if op == s3mock.UploadPart {
				attempts++
				r.Body = &uplink{r.Body, min(attempts, 3) * 2 << 20}
			}
			serve(w, r)
		}
		var longest time.Duration
		err := mocked(m).Write(t.Context(), "x", func(w io.Writer) (err error) {
			for rest := threeParts(); len(rest) > 0 && err == nil; rest = rest[min(len(rest), 64<<10):] {
				began := time.Now()
				_, err = w.Write(rest[:min(len(rest), 64<<10)])
				longest = max(longest, time.Since(began))
			}
			return err
		})
		if err != nil || longest > 30*time.Second || !bytes.Equal(m.Objects()["p/x"].Data, threeParts()) {
			t.Errorf("a write took %s; %v", longest, err)
		}
	})
}

func TestALongListingEndsAlthoughItIsThrottled(t *testing.T) {
	eachProvider(t, func(t *testing.T, m *s3mock.Server, s *fleets3.Store) {
		for i := range 300 {
			m.Put(fmt.Sprint("p/", i), s3mock.Object{})
		}
		requests := 0
		m.Intercept = func(op s3mock.Operation, w http.ResponseWriter, r *http.Request, serve http.HandlerFunc) {
			if requests++; requests%10 > 6 {
				m.Reject(op, w, m.Throttled)
				return
			}
			serve(w, r)
		}
		if sizes, err := s.List(t.Context()); err != nil || len(sizes) != 300 {
			t.Errorf("%d objects, %v", len(sizes), err)
		}
	})
}

func TestCleanTurnsPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, killed := s3mock.New(s3mock.AmazonS3), true
		m.Intercept = func(op s3mock.Operation, w http.ResponseWriter, r *http.Request, serve http.HandlerFunc) {
			if op == s3mock.Abort && (killed || strings.HasSuffix(r.URL.Path, "/0.backup")) {
				m.Reject(op, w, s3mock.Rejection{Status: 403, Code: "AccessDenied"})
				return
			}
			serve(w, r)
		}
		s := mocked(m)
		for i := range 10 {
			s.Write(t.Context(), fmt.Sprint(i, ".backup"), writing(nil, io.ErrClosedPipe))
		}
		killed = false
		time.Sleep(25 * time.Hour)
		if err := s.Clean(t.Context(), func(string) bool { return false }); err == nil || m.Uploads() != 1 {
			t.Errorf("%d uploads are left; %v", m.Uploads(), err)
		}
	})
}

func TestFinalErrorsComeAtOnceWithARemedy(t *testing.T) {
	for answer, want := range map[string]string{
		"403 <Error><Code>RequestTimeTooSkewed</Code></Error>":                                   "set the clock",
		"400 <Error><Code>ExpiredToken</Code></Error>":                                           "renew them",
		"400 <Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region></Error>": "region of the bucket, eu-west-1",
		"507 <Error><Code>XMinioStorageFull</Code></Error>":                                      "the bucket is full",
		"413 <html>Request Entity Too Large</html>":                                              "FLEET_S3_PART_MIB",
		"200 <!doctype html><html><body>Log in</body></html>":                                    "web page",
	} {
		synctest.Test(t, func(t *testing.T) {
			m := s3mock.New(s3mock.AmazonS3)
			m.Intercept = func(_ s3mock.Operation, w http.ResponseWriter, _ *http.Request, _ http.HandlerFunc) {
				var status int
				fmt.Sscan(answer, &status)
				w.WriteHeader(status)
				io.WriteString(w, answer[4:])
			}
			began := time.Now()
			if _, err := mocked(m).List(t.Context()); err == nil || !strings.Contains(err.Error(), want) || time.Since(began) > time.Second {
				t.Errorf("%s: after %s: %v", answer, time.Since(began), err)
			}
		})
	}
}

func TestDefaultPartsFollowTheMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	m := s3mock.New(s3mock.R2)
	s, set := mocked(m, func(o *fleets3.Options) { o.PartMiB = 0 }), mocked(m, func(o *fleets3.Options) { o.PartMiB = 84 })
	for limitMiB, wantGiB := range map[int64]int64{100: 78, 230: 136, 921: 556, 1344: 820, 1 << 20: 820} {
		debug.SetMemoryLimit(limitMiB << 20)
		if s.MaxBytes()>>30 != wantGiB || set.MaxBytes()>>30 != 820 {
			t.Errorf("with %d MiB: %d GiB by default, and %d GiB with a size", limitMiB, s.MaxBytes()>>30, set.MaxBytes()>>30)
		}
	}
	debug.SetMemoryLimit(128 << 20)
	outgrown := mocked(m, func(o *fleets3.Options) { o.PartMiB = 0 })
	for _, partMiB := range []int{8, 16, 32, 64, 84, 84} {
		if err := outgrown.WriteAfterLastPart(); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("parts of %d MiB: set a higher FLEET_S3_PART_MIB", partMiB)) {
			t.Errorf("a backup that is too large for parts of %d MiB: %v", partMiB, err)
		}
	}
	var parts []int64
	m.Intercept = func(op s3mock.Operation, w http.ResponseWriter, r *http.Request, serve http.HandlerFunc) {
		if op == s3mock.UploadPart {
			parts = append(parts, r.ContentLength)
		}
		serve(w, r)
	}
	err := s.Write(t.Context(), "x", func(w io.Writer) error {
		debug.SetMemoryLimit(math.MaxInt64) // an upload keeps the size that it began with
		return writing(threeParts(), nil)(w)
	})
	if err != nil || !slices.Equal(parts, []int64{8 << 20, 2<<20 + 1}) {
		t.Errorf("parts of %d bytes; %v", parts, err)
	}
}

func TestTheSizeOfParts(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	for value, wantGiB := range map[string]int64{"": 820, "5": 48, "1024": 10_000, "4": 0, "1025": 0, "8MiB": 0} {
		env := s3mock.Env("http://127.0.0.1:1")
		env["FLEET_S3_PART_MIB"] = value
		s, err := fleets3.New("s3://bucket", fleets3.FromEnvironment(func(name string) string { return env[name] }))
		if (err != nil) != (wantGiB == 0) || err == nil && s.MaxBytes()>>30 != wantGiB {
			t.Errorf("%q: %v", value, err)
		}
	}
}
