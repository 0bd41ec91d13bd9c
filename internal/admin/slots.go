package admin

import (
	"fmt"
	"net/http"
)

const (
	// reservedFiles is how many open files watches leave for the log, the other nodes and all other requests. A node that cannot open a
	// file of its log stops.
	reservedFiles = 2048
	// fewestWatches is how many watches a node holds, however low its limit of open files is.
	fewestWatches = 256
)

// watchesWithin returns how many watches a process holds that may open so many files.
func (o Options) watchesWithin(files int) int {
	return min(o.MaxWatches, max(files-reservedFiles, fewestWatches))
}

// A slot is the right of a request to be served. Only the goroutine of the request uses it.
type slot struct{ of chan struct{} }

type slotKey struct{}

// take gives a request one of the slots, in place of the one that it has. If all are taken, it keeps its own.
func (s *Server) take(held *slot, slots chan struct{}) error {
	select {
	case slots <- struct{}{}:
		held.release()
		held.of = slots
		return nil
	default:
	}
	if slots == s.watches {
		return newError(KindOverloaded, "ask another node, or raise --admin-max-watches (Config.AdminMaxWatches) and the limit of open files", fmt.Sprintf("the node holds %d watches and waiting commands already", cap(slots)))
	}
	return newError(KindOverloaded, kinds[KindOverloaded].remedy, fmt.Sprintf("the admin API serves %d requests already", cap(slots)))
}

// beginWait makes a command count as a watch, so that those who wait do not keep out the commands that they wait for.
func (s *Server) beginWait(w http.ResponseWriter, r *http.Request) error {
	if deadline, ok := r.Context().Deadline(); ok {
		http.NewResponseController(w).SetWriteDeadline(deadline.Add(sendTimeout)) // it may be later than that of the server
	}
	return s.take(r.Context().Value(slotKey{}).(*slot), s.watches)
}

func (s *slot) release() {
	if s.of != nil {
		<-s.of
	}
}
