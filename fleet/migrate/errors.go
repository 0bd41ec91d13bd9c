package migrate

import (
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/migrate/internal/release1"
)

// ErrNoMajority is returned if the folders have too few members of a group or of the catalog. Acknowledged commands may then be only
// in other folders.
var ErrNoMajority = release1.ErrNoMajority

// A RefusedError lists the groups that cannot be converted. errors.Is finds the reasons of all of them, such as [ErrNoMajority] and
// group.ErrUnknownType.
type RefusedError struct{ Groups []Refusal }

// A Refusal says why a group or an archive cannot be converted.
type Refusal struct {
	Name    string
	Archive bool
	Err     error
}

// String returns the name and the reason.
func (r Refusal) String() string { return fmt.Sprintf("%s: %v", title(r.Name, r.Archive), r.Err) }

// Error names the first ten groups, with their reasons.
func (e *RefusedError) Error() string {
	const named = 10
	lines := []string{fmt.Sprintf("no backup was written, because %d of the groups cannot be converted", len(e.Groups))}
	for _, r := range e.Groups[:min(named, len(e.Groups))] {
		lines = append(lines, r.String())
	}
	if more := len(e.Groups) - named; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(lines, "\n")
}

// Unwrap returns the reasons.
func (e *RefusedError) Unwrap() []error {
	all := make([]error, len(e.Groups))
	for i, r := range e.Groups {
		all[i] = r.Err
	}
	return all
}

func title(name string, archive bool) string {
	if archive {
		return fmt.Sprintf("archive %q", name)
	}
	return fmt.Sprintf("group %q", name)
}
