package fleets3

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// maxAnswer limits an answer that is not an object. A page of a listing has about 1 MiB.
const maxAnswer = 64 << 20

var errStalled = errors.New("the server has not answered, and no byte has moved")

// requestOptions travel with the context of a request, because the S3 client has no other way to its transport.
type requestOptions struct {
	stall    time.Duration // instead of transport.stall
	download bool          // the answer is an object
}

type requestOptionsKey struct{}

func (o requestOptions) in(ctx context.Context) context.Context {
	return context.WithValue(ctx, requestOptionsKey{}, o)
}

// transport ends requests that stall, and does not let an error pass as a success.
type transport struct {
	next  http.RoundTripper
	stall time.Duration
}

func newTransport(stall time.Duration) *transport {
	dialer := &net.Dialer{Timeout: stall, Control: limitUnsent}
	return &transport{stall: stall, next: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext, TLSHandshakeTimeout: stall,
		DisableCompression: true, IdleConnTimeout: 10 * time.Second,
	}}
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	o, _ := r.Context().Value(requestOptionsKey{}).(requestOptions)
	ctx, cancel := context.WithCancelCause(r.Context())
	w := &watchdog{ctx: ctx, cancel: cancel, limit: cmp.Or(o.stall, t.stall)}
	stalled := func() { cancel(fmt.Errorf("%w for %s", errStalled, w.limit)) }
	w.timer = time.AfterFunc(w.limit, stalled)
	r = r.WithContext(ctx)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = watchedRequest{r.Body, w}
	}
	resp, err := t.next.RoundTrip(r)
	w.timer.Stop()
	if err != nil {
		defer cancel(nil)
		return nil, w.explain(err)
	}
	resp.Body = watchedAnswer{resp.Body, w}
	if o.download || resp.StatusCode != http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return nil, err
	}
	// A server that has sent 200 can only report an error in the body. The client would take that for an empty listing.
	switch rootElement(body) {
	case "Error":
		resp.StatusCode = http.StatusInternalServerError
	case "html", "HTML":
		return nil, errNotS3
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

func rootElement(document []byte) string {
	for d := xml.NewDecoder(bytes.NewReader(document)); ; {
		token, err := d.RawToken()
		if err != nil {
			return ""
		}
		if start, ok := token.(xml.StartElement); ok {
			return start.Name.Local
		}
	}
}

// A watchdog cancels one request when its timer runs out.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	limit  time.Duration
	timer  *time.Timer
}

func (w *watchdog) explain(err error) error {
	if cause := context.Cause(w.ctx); err != nil && err != io.EOF && errors.Is(cause, errStalled) {
		return cause
	}
	return err
}

// watchedRequest counts each read as progress, because the connection has then taken the bytes before it.
type watchedRequest struct {
	io.ReadCloser
	*watchdog
}

func (b watchedRequest) Read(p []byte) (int, error) {
	b.timer.Reset(b.limit)
	return b.ReadCloser.Read(p)
}

// watchedAnswer limits only the time within a read, so that a slow reader is no stall.
type watchedAnswer struct {
	io.ReadCloser
	*watchdog
}

func (b watchedAnswer) Read(p []byte) (int, error) {
	b.timer.Reset(b.limit)
	defer b.timer.Stop()
	n, err := b.ReadCloser.Read(p)
	return n, b.explain(err)
}

func (b watchedAnswer) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}
