package gossip

import (
	"errors"
	"regexp"
	"strings"
)

var (
	// ErrInvalidConfig is returned by Start for a Config that cannot work.
	ErrInvalidConfig = errors.New("gossip: invalid configuration")

	// ErrNoAddress is returned by Start if the address in Config.Bind does not say how other nodes reach this one. Remedy: set
	// Config.Advertise.
	ErrNoAddress = errors.New("gossip: no address at which other nodes reach this one")

	// ErrMeta is returned for a Meta with an invalid field, and for bytes that are not
	// a Meta.
	ErrMeta = errors.New("gossip: invalid metadata")

	// ErrForeignFleet is the Err of a Seed when the node at the address belongs to
	// another fleet. Join addresses of one fleet only. A node can change its fleet only with
	// an empty data folder.
	ErrForeignFleet = errors.New("gossip: node of another fleet")

	// ErrVersion is the Err of a Seed when the node at the address runs a release that cannot be in a fleet with this one.
	ErrVersion = errors.New("gossip: node of another version")
	// ErrKey is returned for a key of the wrong length, and if a required key is missing.
	ErrKey = errors.New("gossip: invalid key")

	// ErrNotEncrypted is returned by SetKeys when gossip runs without keys. Remedy: restart every node with Config.Keys.
	ErrNotEncrypted = errors.New("gossip: encryption is off")

	// ErrClosed is returned after Close, and by UpdateMeta after Leave.
	ErrClosed = errors.New("gossip: closed")
)

// plainError is an error of memberlist on a single line.
type plainError struct {
	text string
	err  error
}

func (e *plainError) Error() string { return e.text }
func (e *plainError) Unwrap() error { return e.err }

var (
	errorCount   = regexp.MustCompile(`^\d+ errors? occurred:$`)
	failedToJoin = regexp.MustCompile(`(?i)^failed to join \S+: `)
)

// whyNot returns the error of an attempt to join an address on one line, for callers that print
// the address themselves.
func whyNot(addr string, err error) string {
	text := strings.ReplaceAll(err.Error(), "\n", "; ")
	text = strings.TrimPrefix(text, addr+": ")
	text = strings.TrimPrefix(strings.TrimPrefix(text, "dial tcp "+addr+": "), "connect: ")
	return strings.TrimPrefix(text, "gossip: ")
}

// plain combines the errors of memberlist for one address into one line.
func plain(err error) error {
	var parts []string
	for line := range strings.Lines(err.Error()) {
		line = strings.TrimPrefix(strings.TrimSpace(line), "* ")
		line = failedToJoin.ReplaceAllString(line, "")
		if line != "" && !errorCount.MatchString(line) {
			parts = append(parts, line)
		}
	}
	return &plainError{strings.Join(parts, "; "), err}
}
