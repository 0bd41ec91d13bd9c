package bufpool

import "io"

// linkBytes is the size of the buffers of a Chain.
const linkBytes = 256 << 10

// A Chain holds any number of bytes in reused buffers, and never moves them as it grows. The zero value is empty.
type Chain struct {
	links []*Buffer
	size  int
}

// Write appends b. It never fails.
func (c *Chain) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		if c.size == len(c.links)*linkBytes {
			c.links = append(c.links, New(linkBytes))
		}
		last := c.links[len(c.links)-1]
		n := min(len(rest), linkBytes-len(last.Bytes))
		last.Bytes, rest, c.size = append(last.Bytes, rest[:n]...), rest[n:], c.size+n
	}
	return len(b), nil
}

// Len returns the number of bytes in the chain.
func (c *Chain) Len() int { return c.size }

// CopyTo writes the content, and keeps it.
func (c *Chain) CopyTo(to io.Writer) error {
	for _, link := range c.links {
		if _, err := to.Write(link.Bytes); err != nil {
			return err
		}
	}
	return nil
}

// MoveTo writes the content, and releases it on the way, so that another chain can reuse the buffers.
func (c *Chain) MoveTo(to io.Writer) (err error) {
	for _, link := range c.links {
		if err == nil {
			_, err = to.Write(link.Bytes)
		}
		link.Release()
	}
	*c = Chain{}
	return err
}

// Release empties the chain, and frees its buffers for reuse.
func (c *Chain) Release() { _ = c.MoveTo(io.Discard) }
