package backup

import (
	"crypto/sha256"
	"errors"
	"io"
)

// An archive can be restored only while no group has its name. A sparse backup does not repeat the archives of its
// ancestors, so a Chain puts such a group aside until it has read all files.

type postponedGroup struct {
	Group
	sums chunkSums // of its state, in the spool
}

// postpone moves the state of the present group into the spool.
func (c *Chain) postpone(g *Group) error {
	later := postponedGroup{Group: *g}
	part := make([]byte, minChunk)
	for n, err := 0, error(nil); err != io.EOF; {
		n, err = c.state.Read(part)
		if errors.Is(err, ErrVoid) {
			return nil
		} else if err != nil && err != io.EOF {
			return err
		} else if n == 0 {
			continue
		}
		sum := sha256.Sum256(part[:n])
		if err := c.spool.put(c.TempDir, chunkSum(sum[:]), part[:n]); err != nil {
			return err
		}
		later.sums = append(later.sums, sum[:sumBytes]...)
	}
	c.postponed = append(c.postponed, later)
	return nil
}

func (c *Chain) nextPostponed() *Group {
	g := &c.postponed[0]
	c.postponed = c.postponed[1:]
	rest := g.sums
	c.state = &pieces{next: func() ([]byte, error) {
		if len(rest) == 0 {
			return nil, io.EOF
		}
		sum := chunkSum(rest)
		rest = rest[sumBytes:]
		return c.spool.get(sum)
	}}
	return &g.Group
}
