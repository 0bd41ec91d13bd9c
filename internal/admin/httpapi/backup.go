package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
)

const (
	routeBackup  = "POST /v1/backup"
	routeRestore = "POST /v1/restore"

	// maxBackups is how many backups and restores a node works on at a time.
	maxBackups = 4
	// drainTimeout is how long the rest of a body is read after an error. The caller gets the error only if it could send all.
	drainTimeout = 30 * time.Second
	// streamStall is how long a backup or a restore may move nothing. It outlasts the retries of a caller whose object storage is away.
	streamStall = 5 * time.Minute
)

// backup sends a backup as it is written. Once it has begun, the backup itself says why it was not finished.
func (s *Server) backup(w http.ResponseWriter, r *http.Request) error {
	q := readQuery(r, "group", "prefix", "type")
	if q.err != nil {
		return q.err
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	o := view.BackupOptions{Selection: view.Selection{Names: q.values["group"], Prefix: q.text("prefix"), Type: q.text("type")}}
	stream := newStream(w, r)
	if r.ContentLength != 0 {
		o.Since = stream
	}
	_, err := s.node.Backup(ctx, stream, o)
	if stream.begun {
		return nil
	}
	return err
}

func (s *Server) restore(w http.ResponseWriter, r *http.Request) error {
	q := readQuery(r, "group", "prefix", "type", "as", "partial", "keep_existing", "drop_lingering", "pause_effects",
		"dry_run", "allow_duplicates")
	o := view.RestoreOptions{
		Selection: view.Selection{Names: q.values["group"], Prefix: q.text("prefix"), Type: q.text("type")},
		As:        q.text("as"), Partial: q.flag("partial"), KeepExisting: q.flag("keep_existing"), PauseEffects: q.flag("pause_effects"),
		DropLingering: q.flag("drop_lingering"), DryRun: q.flag("dry_run"), AllowDuplicates: q.flag("allow_duplicates"),
	}
	if o.As != "" && len(o.Names) != 1 {
		q.fail("give one group with it", "as is the new name of one group, and %d are given", len(o.Names))
	}
	if q.err != nil {
		return q.err
	}
	body := newStream(w, r)
	var done view.Restored
	err := s.node.Change(r.Context(), func(ctx context.Context) (err error) {
		done, err = s.node.Restore(ctx, body, o)
		return err
	})
	if err != nil {
		body.drain()
		return err
	}
	if o.DryRun {
		return writeJSON(w, withoutNull(done))
	}
	who := callerOf(r).name
	s.node.Note(view.Event{Kind: view.EventOperator + "restore", Detail: fmt.Sprintf("%d groups, by %s", done.Groups, who)})
	s.log.Info("restored through the admin API", "by", who, "groups", done.Groups, "selected", o.Names,
		"prefix", o.Prefix, "type", o.Type, "as", o.As,
		"duplicate_keys", done.DuplicateKeys, "from", r.RemoteAddr)
	return writeJSON(w, withoutNull(done))
}

// stream is a long body or answer. It has no time limit, but each part of it has one.
type stream struct {
	http.ResponseWriter
	ctx     context.Context // of the request
	body    io.Reader
	control *http.ResponseController
	stall   time.Duration // the limit of each part
	begun   bool          // the answer
}

func newStream(w http.ResponseWriter, r *http.Request) *stream {
	s := &stream{ResponseWriter: w, ctx: r.Context(), body: r.Body, control: http.NewResponseController(w), stall: streamStall}
	s.control.SetWriteDeadline(time.Time{}) // the server has set one for short answers
	return s
}

// limit sets a deadline, unless the request was canceled, as when its token is removed. Then it returns that error. It looks afterward,
// since it may have overwritten the deadline of Server.replaceGuard.
func (s *stream) limit(set func(time.Time) error, deadline time.Time) error {
	set(deadline)
	if err := s.ctx.Err(); errors.Is(err, context.Canceled) {
		set(time.Now().Add(farewellTime))
		return err
	}
	return nil
}

func (s *stream) Read(p []byte) (int, error) {
	if err := s.limit(s.control.SetReadDeadline, time.Now().Add(s.stall)); err != nil {
		return 0, err
	}
	defer s.limit(s.control.SetReadDeadline, time.Time{})
	return s.body.Read(p)
}

func (s *stream) Write(p []byte) (int, error) {
	if err := s.limit(s.control.SetWriteDeadline, time.Now().Add(s.stall)); err != nil {
		return 0, err
	}
	if !s.begun {
		s.begun = true
		s.Header().Set("Content-Type", "application/octet-stream")
		s.Header().Set("X-Content-Type-Options", "nosniff")
	}
	defer s.limit(s.control.SetWriteDeadline, time.Time{})
	n, err := s.ResponseWriter.Write(p)
	if err == nil {
		err = s.control.Flush()
	}
	return n, err
}

func (s *stream) drain() {
	s.stall = drainTimeout
	for end := time.Now().Add(drainTimeout); time.Now().Before(end); {
		if _, err := io.CopyN(io.Discard, s, 1<<20); err != nil {
			return
		}
	}
}
