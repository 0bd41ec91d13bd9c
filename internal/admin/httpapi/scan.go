package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// The routes of SQL and exports.
const (
	routeSchema = "GET /v1/data/schema"
	routeScan   = "POST /v1/data/scan"
)

const (
	// maxScans is how many scans a node is asked for at a time.
	maxScans = 16
	// scanStall is how long the caller of a scan may read nothing, as a pager does. Meanwhile the leaders keep old versions of rows.
	scanStall = 15 * time.Minute
	// Frames are sent when there are scanBuffer bytes, and with a heartbeat after each scanBeat.
	scanBuffer, scanBeat = 64 << 10, 250 * time.Millisecond
)

// Scans is what a Node also implements if it can scan the fleet. See relation.Source.
type Scans interface {
	Schema(ctx context.Context) (relation.Schema, error)
	// Scan calls emit with one batch at a time, and ends with its first error.
	Scan(ctx context.Context, s relation.Scan, emit func(relation.Batch) error) error
}

// addScans adds the routes. They have the rights of states.
func (s *Server) addScans(add func(route string, e endpoint) *path) {
	node, ok := s.node.(Scans)
	if !ok {
		return
	}
	schema, scan := add(routeSchema, scanRoutes{s, node}.schema), add(routeScan, scanRoutes{s, node}.scan)
	schema.secret, schema.shows = true, true
	scan.secret, scan.shows, scan.reads, scan.noTimeout, scan.slots = true, true, true, true, newRoom(maxScans, "scans")
}

type scanRoutes struct {
	*Server
	scans Scans
}

func (s scanRoutes) schema(w http.ResponseWriter, r *http.Request) error {
	if err := readQuery(r).err; err != nil {
		return err
	}
	schema, err := s.scans.Schema(r.Context())
	if err != nil {
		return err
	}
	who := callerOf(r)
	schema.Tables = slices.DeleteFunc(slices.Clone(schema.Tables), func(t relation.Table) bool { return who.Allow(who.Prefix, t.Type) != nil })
	return writeJSON(w, withoutNull(schema))
}

// narrowScan limits a scan to the names that the caller may see, and refuses other types.
func (r Rights) narrowScan(q *relation.Scan) error {
	for i := range q.Parts {
		p := &q.Parts[i]
		if r.Allow(r.Prefix, p.Table.Type) != nil {
			return newError(KindForbidden, fmt.Sprintf("use a token with the role %s%.200s", r.role, p.Table.Type), "the token allows only groups of type "+strings.Join(r.Types, ", "))
		}
		f, some := r.Narrow(group.Filter{Prefix: p.Objects.Prefix})
		if p.Objects.Prefix = f.Prefix; !some {
			p.Objects = relation.Objects{From: "b", Through: "a"} // none
		}
	}
	return nil
}

func (s scanRoutes) scan(w http.ResponseWriter, r *http.Request) error {
	if err := readQuery(r).err; err != nil {
		return err
	}
	var q relation.Scan
	if err := readJSON(r, &q); err != nil {
		return err
	}
	who := callerOf(r)
	if err := who.narrowScan(&q); err != nil {
		return err
	}
	var tables []string // by the names that count, since the caller chooses Table.Name
	for _, p := range q.Parts {
		tables = append(tables, strings.TrimSuffix(p.Table.Type+"."+p.Table.Source, "."))
	}
	s.log.Info("scanned tables through the admin API", "by", who.name, "tables", fmt.Sprintf("%.2000s", strings.Join(tables, ", ")), "from", r.RemoteAddr)
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	w.Header().Set("X-Accel-Buffering", "no") // proxies must not wait for more
	out := &frameWriter{stream: newStream(w, r)}
	out.stream.stall = scanStall
	stop := out.beat(cancel)
	defer stop() // also after a panic
	err := s.scans.Scan(ctx, q, out.batch)
	stop()
	if context.Cause(r.Context()) == error(errTokenRemoved) {
		err, out.buffer = errTokenRemoved, nil
	}
	switch {
	case err == nil:
		_, _ = out.stream.Write(appendFrame(out.buffer, frameEnd, nil)) // an error means that the caller has gone
	case !out.stream.begun:
		return err
	default:
		text, _ := json.Marshal(asError(err, false)) // it has only strings
		_ = out.stream.limit(out.stream.control.SetWriteDeadline, time.Now().Add(scanStall))
		_, _ = w.Write(appendFrame(out.buffer, frameError, text)) // not through the stream, which refuses all once the token is removed
	}
	return nil
}

// A frameWriter collects whole frames, so that the last one can always follow what was sent.
type frameWriter struct {
	mu     sync.Mutex
	stream *stream
	buffer []byte
}

func (f *frameWriter) batch(b relation.Batch) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.buffer = appendBatch(f.buffer, b); len(f.buffer) < scanBuffer {
		return nil
	}
	return f.flush()
}

func (f *frameWriter) flush() error {
	_, err := f.stream.Write(f.buffer)
	f.buffer = f.buffer[:0]
	return err
}

// beat sends heartbeats until stop has returned. It calls lost when the caller has gone.
func (f *frameWriter) beat(lost func()) (stop func()) {
	var beating sync.WaitGroup
	stopped := make(chan struct{})
	beating.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(scanBeat):
			}
			f.mu.Lock()
			f.buffer = appendFrame(f.buffer, frameBeat, nil)
			err := f.flush()
			if f.mu.Unlock(); err != nil {
				lost()
				return
			}
		}
	})
	return sync.OnceFunc(func() { close(stopped); beating.Wait() })
}
