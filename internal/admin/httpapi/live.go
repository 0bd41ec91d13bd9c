package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/admin/api"
)

const (
	// liveInterval and maxLiveInterval are the shortest and the longest time between two answers to the same question. If a question
	// takes long, it is asked less often.
	liveInterval, maxLiveInterval = time.Second, 3 * time.Second
	// liveShare is how many times as long as an answer takes the next question waits.
	liveShare = 20
	// livePace is the shortest time between two events of a stream. What changes meanwhile is one event.
	livePace = 250 * time.Millisecond
	// liveBeat is how often a stream without news sends an empty event, so that the page knows that what it shows is current.
	liveBeat = 3 * time.Second
	// maxLiveQuestions is the maximum number of questions of one stream.
	maxLiveQuestions = 10
)

// live asks the questions that open pages follow, again and again. Pages that follow the same question share its answers, so the work
// does not grow with their number.
type live struct {
	ctx  context.Context
	mux  *mux // of the questions
	most int  // questions at a time

	mu        sync.Mutex
	questions map[string]*liveQuestion // by path and parameters
}

type liveQuestion struct {
	pages   int
	end     context.CancelFunc
	ended   chan struct{}
	answer  []byte // {"answer": …} or {"error": …}
	version int    // of the answer, 0 if there is none yet
}

func newLive(ctx context.Context, answers api.Answers, most int, log *slog.Logger) *live {
	l := &live{ctx: ctx, mux: new(mux), most: most, questions: make(map[string]*liveQuestion)}
	for q, ask := range answers {
		route, names := parametersOf(q)
		if pattern, ok := strings.CutPrefix(route, "GET "); ok {
			ask := answer(ask, names)
			l.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
				defer func() {
					if v := recover(); v != nil { // nobody else does it here, and the process would end
						writeError(w, panicked(log, r, v))
					}
				}()
				if err := ask(w, r); err != nil {
					writeError(w, asError(err, false))
				}
			})
		}
	}
	return l
}

// captured is an answer in memory.
type captured struct {
	bytes.Buffer
	header http.Header
	status int
}

func (c *captured) Header() http.Header { return c.header }
func (c *captured) WriteHeader(s int)   { c.status = s }

// ask returns the present answer to a question.
func (l *live) ask(ctx context.Context, question string) []byte {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, question, http.NoBody)
	if err != nil {
		return nil // follow has checked it
	}
	w := &captured{header: make(http.Header)}
	l.mux.ServeHTTP(w, r)
	kind := "answer"
	if w.status != http.StatusOK {
		kind = "error"
	}
	b := fmt.Appendf(nil, `{"%s":%s}`, kind, bytes.TrimSpace(w.Bytes()))
	if !json.Valid(b) { // such as the answer to a path that is not clean
		b = []byte(`{"error":{"error":"the node cannot answer this"}}`)
	}
	return b
}

// follow begins to follow questions, and returns a function that ends it.
func (l *live) follow(questions []string) (leave func(), err error) {
	for _, q := range questions {
		u, err := url.Parse(q)
		if err == nil && u.Host == "" && l.mux.matches(&http.Request{Method: http.MethodGet, URL: u}) {
			continue
		}
		return nil, newError(KindNotFound, "use the path of a question, such as /v1/status", fmt.Sprintf("%q cannot be followed", q))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.questions)+len(questions) > l.most {
		return nil, newError(KindOverloaded, "close some pages", fmt.Sprintf("open pages follow %d different questions already", len(l.questions)))
	}
	for _, q := range questions {
		f := l.questions[q]
		if f == nil {
			ctx, end := context.WithCancel(l.ctx)
			f = &liveQuestion{end: end, ended: make(chan struct{})}
			l.questions[q] = f
			go l.repeat(ctx, q, f)
		}
		f.pages++
	}
	return func() { l.leave(questions) }, nil
}

// leave ends the questions that nobody else follows, and waits for them.
func (l *live) leave(questions []string) {
	l.mu.Lock()
	var ending []*liveQuestion
	for _, q := range questions {
		f := l.questions[q]
		if f.pages--; f.pages == 0 {
			f.end()
			delete(l.questions, q)
			ending = append(ending, f)
		}
	}
	l.mu.Unlock()
	for _, f := range ending {
		<-f.ended
	}
}

// repeat asks a question until nobody follows it.
func (l *live) repeat(ctx context.Context, question string, f *liveQuestion) {
	defer close(f.ended)
	for {
		began := time.Now()
		answer := l.ask(ctx, question)
		if ctx.Err() != nil {
			return
		}
		l.mu.Lock()
		if !bytes.Equal(answer, f.answer) {
			f.answer = answer
			f.version++
		}
		l.mu.Unlock()
		select {
		case <-time.After(min(max(liveInterval, liveShare*time.Since(began)), maxLiveInterval)):
		case <-ctx.Done():
			return
		}
	}
}

// news returns the answers that are newer than the versions in seen, as one JSON object by question, and updates seen. It returns nil
// if there are none.
func (l *live) news(questions []string, seen map[string]int) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	fresh := make(map[string]json.RawMessage)
	for _, q := range questions {
		if f := l.questions[q]; f.version > seen[q] {
			seen[q], fresh[q] = f.version, f.answer
		}
	}
	if len(fresh) == 0 {
		return nil
	}
	b, _ := json.Marshal(fresh) // the answers are JSON
	return b
}

// follow sends the answers to questions as server-sent events, and those that have changed again.
func (s *Server) follow(w http.ResponseWriter, r *http.Request) error {
	questions := r.URL.Query()["ask"]
	slices.Sort(questions)
	questions = slices.Compact(questions)
	if len(questions) == 0 || len(questions) > maxLiveQuestions {
		return newError(KindInvalid, fmt.Sprintf("repeat the parameter ask, at most %d times, as in ?ask=/v1/status", maxLiveQuestions), fmt.Sprintf("there are %d questions", len(questions)))
	}
	leave, err := s.pages.follow(questions)
	if err != nil {
		return err
	}
	defer leave()
	if who := callerOf(r); who.all && who.token { // the console offers changes only to those who have shown that they may make them
		w.Header().Set("Raftfleet-Role", roleAll)
	}
	if who := callerOf(r); who.all || who.state { // the console reads a state unasked only for them
		w.Header().Set("Raftfleet-Sees", "states")
	}
	events := s.beginEvents(w, r)
	pace := time.NewTicker(livePace)
	defer pace.Stop()
	seen, last := make(map[string]int), time.Now()
	for {
		text := ""
		if b := s.pages.news(questions, seen); b != nil {
			text = "data: " + string(b) + "\n\n"
		} else if time.Since(last) > liveBeat {
			text = ":\n\n"
		}
		if text != "" {
			if !events.send([]byte(text)) {
				return nil
			}
			last = time.Now()
		}
		select {
		case <-pace.C:
		case <-r.Context().Done():
			return nil
		case <-s.life.Done():
			return nil
		}
	}
}
