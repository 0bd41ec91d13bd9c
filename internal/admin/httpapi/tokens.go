package httpapi

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"golang.org/x/time/rate"

	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/textfile"
)

// The roles of a token. Each may do what read may.
const (
	roleRead  = "read"  // see the fleet, but not the states of its groups
	roleCall  = "call:" // with types, separated by commas: also run commands and queries of their groups
	roleState = "state" // also see the states of groups, and run their queries; after a colon, only of some types
	roleEdit  = "edit"  // what state allows, and also edit and import rows and states; likewise
	roleAll   = "all"   // everything
)

// caller is who sends a request, and what they may do.
type caller struct {
	name      string
	sum       [sha256.Size]byte // of the token, so that comparing always takes the same time
	token     bool              // there is one
	all       bool
	state     bool                   // the role is state or edit, so they may run no commands
	edit      bool                   // the role is edit
	Rights                           // Types is nil for the roles read and all, and for state and edit without types
	sharer    string                 // the name for which requests count in the node's bounds; empty unless there are several tokens
	rate      *rate.Limiter          // nil if there is none
	opens     *rate.Limiter          // the same for the sessions of a client: they can create groups, and their commands count too
	successor atomic.Pointer[caller] // the same token with the same rights after a reload
}

// newest returns the caller with the rate that holds now.
func (c *caller) newest() *caller {
	for next := c; next != nil; next = next.successor.Load() {
		c = next
	}
	return c
}

// columns matches NAME ROLE TOKEN as a spreadsheet saves it. As a token alone, that would allow everything, whatever the role.
// That holds for the role edit too, so such a line is refused although release 4 took it for a token.
var columns = regexp.MustCompile(`^[^,;]+[,;]"?(read|all|state|edit|(call|state|edit):.+)"?[,;].`)

// parseTokens reads the tokens of Options.Token. A word alone is a token that allows everything. Errors quote no word, since each may be
// a token in the wrong place.
func parseTokens(text string) (all []*caller, err error) {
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
			return nil, fmt.Errorf("line %d of the tokens has commas or semicolons between its columns: write NAME ROLE TOKEN with spaces or tabs; "+
				"if the whole line is one token with all rights, put the words admin all before it", number)
		case len(fields) == 1:
			fields = []string{"admin", roleAll, fields[0]}
		case len(fields) == 2:
			return nil, fmt.Errorf("line %d of the tokens has 2 words: write NAME ROLE TOKEN, or a token alone", number)
		}
		name, role, token := fields[0], fields[1], fields[2]
		if strings.HasPrefix(token, "prefix=") || strings.HasPrefix(token, "rate=") {
			// A template gave an empty token, or one with a line end. The limit must not become a token that anybody can guess.
			return nil, fmt.Errorf("line %d of the tokens has a limit in place of its token: write NAME ROLE TOKEN and the limits on one line", number)
		}
		c := &caller{name: quote.Line(name), sum: sha256.Sum256([]byte(token)), token: true, all: role == roleAll}
		if types, ok := strings.CutPrefix(role, roleCall); ok && types != "" {
			c.Types, c.role = strings.Split(types, ","), roleCall
		} else if types, ok := strings.CutPrefix(role, roleState+":"); ok && types != "" {
			c.state, c.Types, c.role = true, strings.Split(types, ","), roleState+":"
		} else if role == roleState {
			c.state = true
		} else if types, ok := strings.CutPrefix(role, roleEdit+":"); ok && types != "" {
			c.state, c.edit, c.Types, c.role = true, true, strings.Split(types, ","), roleEdit+":"
		} else if role == roleEdit {
			c.state, c.edit = true, true
		} else if role != roleAll && role != roleRead {
			return nil, fmt.Errorf("line %d of the tokens has an unknown role: write NAME ROLE TOKEN, with the role edit, edit:TYPE,TYPE, state, state:TYPE,TYPE, read, call:TYPE,TYPE or all", number)
		}
		if err := c.limit(fields[3:]); err != nil {
			return nil, fmt.Errorf("line %d of the tokens %w", number, err)
		}
		if len(token) < minToken {
			return nil, fmt.Errorf("the token on line %d has %d bytes and can be guessed: use %d or more, as `head -c 32 /dev/urandom | base64` makes them", number, len(token), minToken)
		}
		if slices.ContainsFunc(all, func(other *caller) bool { return other.name == c.name || other.sum == c.sum }) {
			return nil, fmt.Errorf("the token or the name on line %d is there twice: write NAME ROLE TOKEN, with a name and a token of their own for each caller; a token alone has the name admin", number)
		}
		all = append(all, c)
	}
	for _, c := range all {
		if len(all) > 1 {
			c.sharer = c.name
		}
	}
	return all, nil
}

// limit reads the words after a token.
func (c *caller) limit(words []string) error {
	for i, word := range words {
		switch name, value, _ := strings.Cut(word, "="); {
		case name == "prefix" && c.all:
			return errors.New("has a prefix and the role all, which may change the whole fleet: use the role call:TYPE,TYPE or state")
		case name == "prefix" && value != "" && c.Prefix == "":
			c.Prefix = value
		case name == "rate" && c.rate == nil:
			n, err := strconv.ParseInt(value, 10, 32)
			if err != nil || n < 1 {
				return errors.New("has a wrong rate: write the calls a second as a whole number of 1 or more, as in rate=100")
			}
			c.rate, c.opens = rate.NewLimiter(rate.Limit(n), int(n)), rate.NewLimiter(rate.Limit(n), int(n))
		default:
			return fmt.Errorf("has %d words, and word %d is wrong: write NAME ROLE TOKEN, and then at most once prefix=TEXT and rate=NUMBER", 3+len(words), 4+i)
		}
	}
	return nil
}

// holder returns who has the token of a request, or nil.
func holder(tokens []*caller, r *http.Request) (found *caller) {
	scheme, token, ok := strings.Cut(r.Header.Get("Authorization"), " ")
	sum := sha256.Sum256([]byte(strings.TrimPrefix(strings.TrimSpace(token), textfile.BOM))) // as $(cat FILE) sends it
	for i := range tokens {
		if subtle.ConstantTimeCompare(sum[:], tokens[i].sum[:]) == 1 && ok && strings.EqualFold(scheme, "Bearer") {
			found = tokens[i]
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

type callerKey struct{}

func callerOf(r *http.Request) *caller {
	c, _ := r.Context().Value(callerKey{}).(*caller)
	return c
}

// TokenOf returns the name of the token with which the request of a context was accepted, "" if there is none.
func TokenOf(ctx context.Context) string {
	if c, _ := ctx.Value(callerKey{}).(*caller); c != nil && c.token {
		return c.newest().name
	}
	return ""
}
