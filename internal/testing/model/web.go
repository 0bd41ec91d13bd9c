package model

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/group"
)

// web calls a node as docs/guides/http.md says.
type web struct {
	client *http.Client
	url    string
}

type webStep struct {
	Group     string `json:"group"`
	Type      string `json:"type"`
	Operation string `json:"operation"`
	Argument  *Arg   `json:"argument,omitempty"`
}

func webStepOf(p Part) webStep {
	s := webStep{Group: p.Name.String(), Type: typeName(p.Name.kind()), Operation: "look"}
	switch {
	case p.Script != nil && p.Script.Needs == newOperation:
		s.Operation, s.Argument = "novel", new(argOf(p.Script))
	case p.Script != nil && p.Script.Creator != "":
		s.Operation, s.Argument = string(p.Script.Creator), new(argOf(p.Script))
	case p.Script != nil:
		s.Operation, s.Argument = "run", new(argOf(p.Script))
	case p.Scrawls:
		s.Operation = "scrawls"
	}
	return s
}

func (s webStep) path(verb string) string {
	return fmt.Sprintf("/v1/types/%s/groups/%s/%s/%s", s.Type, s.Group, verb, s.Operation)
}

func (w *web) call(ctx context.Context, c *Call) (views []string, err error) {
	var steps []webStep
	for _, p := range c.Parts {
		steps = append(steps, webStepOf(p))
	}
	var answer struct {
		Answer
		Results []Answer
	}
	path, body := steps[0].path("query"), []byte(nil)
	if c.transaction() {
		path = "/v1/transactions"
		body, err = json.Marshal(map[string][]webStep{"steps": steps})
	} else if steps[0].Argument != nil {
		path = steps[0].path("call")
		body, err = json.Marshal(steps[0].Argument)
	}
	if err != nil {
		return nil, err
	}
	response, err := w.send(ctx, http.MethodPost, path, c.key(), body)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if err = json.NewDecoder(response.Body).Decode(&answer); !c.transaction() {
		return []string{answer.View}, err
	}
	for _, r := range answer.Results {
		views = append(views, r.View)
	}
	return views, err
}

// send returns an answer with the status 200, or an error.
func (w *web) send(ctx context.Context, method, path, key string, body []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, w.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if request.Header.Set("Content-Type", "application/json"); key != "" {
		request.Header.Set("Idempotency-Key", key)
	}
	response, err := w.client.Do(request)
	if err != nil || response.StatusCode == http.StatusOK {
		return response, err
	}
	defer response.Body.Close()
	return nil, readFailure(json.NewDecoder(response.Body))
}

// causeNames has the names of the errors that operations can return.
var causeNames = map[error]string{
	group.ErrTooManyPending: "group.ErrTooManyPending", group.ErrTooManyMessages: "group.ErrTooManyMessages", group.ErrTooManyKeys: "group.ErrTooManyKeys",
	group.ErrTooManyGroups: "group.ErrTooManyGroups", group.ErrOverloaded: "group.ErrOverloaded", group.ErrPanicked: "group.ErrPanicked",
	group.ErrStateTooLarge: "group.ErrStateTooLarge", group.ErrCannotEncode: "group.ErrCannotEncode", group.ErrUnknownOperation: "group.ErrUnknownOperation",
	group.ErrInvalidArgument: "group.ErrInvalidArgument", group.ErrStateMismatch: "group.ErrStateMismatch", group.ErrIndexNotReady: "group.ErrIndexNotReady",
	group.ErrNoGroup: "group.ErrNoGroup", group.ErrKeyReused: "group.ErrKeyReused", group.ErrAborted: "group.ErrAborted",
	group.ErrNotFound: "group.ErrNotFound", group.ErrExists: "group.ErrExists",
}

func readFailure(d *json.Decoder) error {
	body := struct {
		Error, Outcome string
		Causes         []string
		Step           int
	}{Step: -1}
	if err := d.Decode(&body); err != nil {
		return err
	}
	outcome := map[string]group.Outcome{"not_done": group.NotProposed, "final": group.Final}[body.Outcome]
	is := func(target error) bool {
		if len(body.Causes) > 0 {
			return slices.Contains(body.Causes, cmp.Or(causeNames[target], target.Error()))
		}
		return strings.Contains(body.Error, target.Error()) || target == group.ErrTooManyGroups && strings.Contains(body.Error, "OnDemand.MaxGroups allows")
	}
	return failed{errors.New(body.Error), is, outcome, body.Step}
}

func (w *web) watch(ctx context.Context, n Name) iter.Seq2[Answer, error] {
	return func(yield func(Answer, error) bool) {
		response, err := w.send(ctx, http.MethodGet, webStepOf(Part{Name: n}).path("watch"), "", nil)
		if err != nil {
			yield(Answer{}, err)
			return
		}
		defer response.Body.Close()
		event := ""
		for lines := bufio.NewScanner(response.Body); lines.Scan(); {
			field, value, _ := strings.Cut(lines.Text(), ":")
			switch value = strings.TrimSpace(value); {
			case lines.Text() == "":
				event = ""
			case field == "event":
				event = value
			case field == "data" && value != "":
				var answer Answer
				if d := json.NewDecoder(strings.NewReader(value)); event == "" {
					err = d.Decode(&answer)
				} else {
					err = readFailure(d)
				}
				if !yield(answer, err) {
					return
				}
			}
		}
	}
}
