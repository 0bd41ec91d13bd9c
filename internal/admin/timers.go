package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/raftfleet/raftfleet/fleet/view"
)

const routeCancelTimers = "POST /v1/timers/cancel"

type timersAnswer struct {
	Timers int `json:"timers"`
}

func (s *Server) cancelTimers(w http.ResponseWriter, r *http.Request) error {
	var f view.TimerFilter
	err := readQuery(r).err
	if err == nil {
		err = readJSON(r, &f)
	}
	if err = cmp.Or(err, checkName("group", f.Group), checkName("operation", f.Operation)); err != nil {
		return err
	}
	var answer timersAnswer
	if err := s.node.Change(r.Context(), func(ctx context.Context) (err error) {
		answer.Timers, err = s.node.CancelTimers(ctx, f)
		return err
	}); err != nil {
		return err
	}
	who := callerOf(r).name
	s.log.Info("changed through the admin API", "by", who, "method", r.Method, "path", r.URL.Path, "from", r.RemoteAddr, "body", fmt.Sprintf("%+v", f), "timers", answer.Timers)
	s.node.Note(view.Event{Kind: view.EventOperator + "cancel_timers", Group: f.Group, Detail: fmt.Sprintf("%d timers of %q, by %s", answer.Timers, f.Operation, who)})
	return writeJSON(w, answer)
}

// CancelTimers removes timers of a group, and returns how many.
func (c *Client) CancelTimers(ctx context.Context, f view.TimerFilter) (int, error) {
	body, err := encode(f)
	if err != nil {
		return 0, err
	}
	var answer timersAnswer
	b, err := c.do(ctx, request{route: routeCancelTimers, body: body})
	if err == nil {
		err = c.decode(b, &answer)
	}
	return answer.Timers, err
}
