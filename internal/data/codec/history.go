package codec

// A History applies the renamed and dropped fields of a type to each of its stored versions that they fit, in whatever order versions and fields
// are declared. A value that was never rewritten has its first field names, also after a migration was added. The zero value has no versions.
type History struct {
	versions []*Codec
	changes  []func(*Codec) error
}

// Add adds a version before it is used. The first one is today's type.
func (h *History) Add(c *Codec) {
	h.versions = append(h.versions, c)
	for _, change := range h.changes {
		_ = change(c) // the field may belong to another version
	}
}

// Empty reports whether there is no version.
func (h *History) Empty() bool { return len(h.versions) == 0 }

// Rename is Codec.Rename. If the change fits no version, it returns the error of the first.
func (h *History) Rename(path, to string) error {
	return h.declare(func(c *Codec) error { return c.Rename(path, to) })
}

// Drop is Codec.Drop. If the change fits no version, it returns the error of the first.
func (h *History) Drop(path string) error {
	return h.declare(func(c *Codec) error { return c.Drop(path) })
}

func (h *History) declare(change func(*Codec) error) error {
	err := change(h.versions[0])
	for _, c := range h.versions[1:] {
		if change(c) == nil {
			err = nil
		}
	}
	h.changes = append(h.changes, change)
	return err
}
