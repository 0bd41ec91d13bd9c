package admin

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/quote"
	"github.com/raftfleet/raftfleet/internal/textfile"
)

// The roles of a token. Each may do what read may.
const (
	roleRead  = "read"  // see the fleet, but not the states of its groups
	roleCall  = "call:" // with types, separated by commas: also run commands and queries of their groups
	roleState = "state" // also see the states of groups, and run their queries; after a colon, only of some types
	roleAll   = "all"   // everything
)

// caller is who sends a request, and what they may do.
type caller struct {
	name  string
	sum   [sha256.Size]byte // of the token, so that comparing always takes the same time
	token bool              // there is one
	all   bool
	state bool     // the role is state, so they may run no commands
	types []string // of the groups that they may call or see; nil for the roles read and all, and for state without types
}

// columns matches NAME ROLE TOKEN as a spreadsheet saves it. As a token alone, that would allow everything, whatever the role.
var columns = regexp.MustCompile(`^[^,;]+[,;]"?(read|all|state|(call|state):.+)"?[,;].`)

// parseTokens reads the tokens of Options.Token. A word alone is a token that allows everything. Errors quote no word, since each may be
// a token in the wrong place.
func parseTokens(text string) (all []caller, err error) {
	b, err := textfile.Decode([]byte(text)) // a program may have read the file itself
	if err != nil {
		return nil, err
	}
	defer func() {
		if cause := textfile.Check(b); err != nil && cause != nil {
			err = fmt.Errorf("%w; %w", err, cause)
		}
	}()
	number := 0
	for line := range strings.Lines(string(b)) {
		number++
		fields := strings.Fields(line)
		switch {
		case textfile.Skips(line):
			continue
		case len(fields) == 1 && columns.MatchString(fields[0]):
			return nil, fmt.Errorf("line %d of the tokens has commas or semicolons between its columns: write NAME ROLE TOKEN with spaces or tabs", number)
		case len(fields) == 1:
			fields = []string{"admin", roleAll, fields[0]}
		case len(fields) != 3:
			return nil, fmt.Errorf("line %d of the tokens has %d words: write NAME ROLE TOKEN, or a token alone", number, len(fields))
		}
		name, role, token := fields[0], fields[1], fields[2]
		c := caller{name: quote.Line(name), sum: sha256.Sum256([]byte(token)), token: true, all: role == roleAll}
		if types, ok := strings.CutPrefix(role, roleCall); ok && types != "" {
			c.types = strings.Split(types, ",")
		} else if types, ok := strings.CutPrefix(role, roleState+":"); ok && types != "" {
			c.state, c.types = true, strings.Split(types, ",")
		} else if role == roleState {
			c.state = true
		} else if role != roleAll && role != roleRead {
			return nil, fmt.Errorf("line %d of the tokens has an unknown role: write NAME ROLE TOKEN, with the role state, state:TYPE,TYPE, read, call:TYPE,TYPE or all", number)
		}
		if len(token) < minToken {
			return nil, fmt.Errorf("the token on line %d has %d bytes and can be guessed: use %d or more, as `head -c 32 /dev/urandom | base64` makes them", number, len(token), minToken)
		}
		if slices.ContainsFunc(all, func(other caller) bool { return other.name == c.name || other.sum == c.sum }) {
			return nil, fmt.Errorf("the token or the name on line %d is there twice: write NAME ROLE TOKEN, with a name and a token of their own for each caller; a token alone has the name admin", number)
		}
		all = append(all, c)
	}
	return all, nil
}

// holder returns who has the token of a request, or nil.
func holder(tokens []caller, r *http.Request) (found *caller) {
	scheme, token, ok := strings.Cut(r.Header.Get("Authorization"), " ")
	sum := sha256.Sum256([]byte(strings.TrimPrefix(strings.TrimSpace(token), textfile.BOM))) // as $(cat FILE) sends it
	for i := range tokens {
		if subtle.ConstantTimeCompare(sum[:], tokens[i].sum[:]) == 1 && ok && strings.EqualFold(scheme, "Bearer") {
			found = &tokens[i]
		}
	}
	return found
}

// anybody returns who sends a request that needs no token.
func anybody(r *http.Request) *caller {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	c := &caller{name: "somebody at " + host, all: true}
	if r.TLS != nil && len(r.TLS.PeerCertificates) > 0 {
		c.name = r.TLS.PeerCertificates[0].Subject.CommonName
	}
	return c
}

// mayNot returns an error if the caller may not send a request to a path.
func (c *caller) mayNot(p *path, r *http.Request) error {
	// Where a role has types, the endpoint checks the type of the group.
	remedy := "use a token with the role all"
	switch {
	case c.all, !p.secret && !p.changes(r):
		return nil
	case c.state && (p.shows || p.operates) && !p.changes(r), !c.state && p.operates && len(c.types) > 0:
		return nil
	case p.operates:
		remedy += ", or call:TYPE with the type of the group"
	case p.shows:
		remedy += ", state, or state:TYPE with the type of the group"
	}
	return newError(KindForbidden, remedy, fmt.Sprintf("the token of %s does not allow this", c.name))
}

type callerKey struct{}

func callerOf(r *http.Request) *caller {
	c, _ := r.Context().Value(callerKey{}).(*caller)
	return c
}

// CheckType returns an error if the caller of an operation may not call groups of a type.
func (o Operation) CheckType(name string) error {
	if o.Types == nil || slices.Contains(o.Types, name) {
		return nil
	}
	return newError(KindForbidden, "use a token with the role call:"+name, fmt.Sprintf("the token allows only groups of type %s, and group %q is of type %s", strings.Join(o.Types, ", "), o.Group, name))
}
