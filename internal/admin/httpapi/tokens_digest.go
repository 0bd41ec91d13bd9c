package httpapi

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// TokensDigest returns one hash of all tokens with their names and rights, or nil if the server has none. Their order and their rates do not
// count. Guesses can be checked against the digest, so treat it as a secret.
func (s *Server) TokensDigest() []byte { return digestOf(s.guard.Load().tokens) }

func digestOf(tokens []*caller) []byte {
	if len(tokens) == 0 {
		return nil
	}
	lines := make([]string, len(tokens))
	for i, c := range tokens {
		lines[i] = fmt.Sprintf("%q %x %t %t %q %q", c.name, c.sum, c.all, c.state, slices.Sorted(slices.Values(c.Types)), c.Prefix)
		if c.edit { // other tokens keep the digest that release 8 gives them
			lines[i] += " " + roleEdit
		}
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "\n")))
	return sum[:]
}
