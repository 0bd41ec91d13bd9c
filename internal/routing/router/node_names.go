package router

import (
	"regexp"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// The layers below the router know nodes only by their ids, and their errors may have come from other nodes as text.
var nodeInText = regexp.MustCompile(`node [0-9a-f]{16}\b`)

// namedError is an error whose text shows nodes by their names.
type namedError struct {
	error
	names catalog.Names
}

func (e *namedError) Unwrap() error { return e.error }

func (e *namedError) Error() string {
	return nodeInText.ReplaceAllStringFunc(e.error.Error(), func(found string) string {
		var id ident.NodeID
		if id.UnmarshalText([]byte(found[len("node "):])) != nil || id == 0 {
			return found
		}
		return "node " + e.names.Of(id)
	})
}

// withNames returns the cause of a failed call as its caller gets it. An error that names no node stays as it is, so == still finds it.
func (r *Router) withNames(err error) error {
	if r.Catalog == nil || !strings.Contains(err.Error(), "node ") {
		return err
	}
	if c := r.Catalog.View(); c != nil && nodeInText.MatchString(err.Error()) {
		return &namedError{err, c.Names()}
	}
	return err
}
