package client

// CountAhead makes the client count as if its clock had jumped ahead by some days.
func (c *Client) CountAhead(name string) {
	c.groups.mu.Lock()
	defer c.groups.mu.Unlock()
	c.groups.byName[name].count += 1 << 36
}

// Registered reports whether the client's session with a group is a registered one.
func (c *Client) Registered(name string) bool {
	c.groups.mu.Lock()
	defer c.groups.mu.Unlock()
	return c.groups.byName[name].session.Registered
}

// Cached returns about how many groups the client knows something.
func (c *Client) Cached() int {
	c.groups.mu.Lock()
	defer c.groups.mu.Unlock()
	count := len(c.groups.hints.byHash)
	for name := range c.groups.byName {
		if c.groups.hints.get(name) == (hint{}) {
			count++
		}
	}
	return count
}

// CacheSizes returns how many entries and hints the client has.
func (c *Client) CacheSizes() (entries, hints int) {
	c.groups.mu.Lock()
	defer c.groups.mu.Unlock()
	return len(c.groups.byName), len(c.groups.hints.byHash)
}

// DrawLike gives a client that has made no call yet the token of another one, and makes sure that their owners differ.
func (c *Client) DrawLike(other *Client) {
	c.groups.mu.Lock()
	defer c.groups.mu.Unlock()
	c.groups.token = other.groups.token
	if c.groups.owner == other.groups.owner {
		c.groups.owner = c.groups.owner%7 + 1
	}
}

// FreeKeySlots returns how many slots the client has made that no transaction uses now.
func (c *Client) FreeKeySlots() int {
	c.keys.mu.Lock()
	defer c.keys.mu.Unlock()
	return len(c.keys.free)
}

// AwaitReadyNodes returns when the client is connected to all its addresses, and their nodes are ready.
func (c *Client) AwaitReadyNodes() {
	for _, n := range c.nodes {
		for changed := c.changed.next(); ; changed = c.changed.next() {
			if s := n.stream.Load(); s != nil && s.beat.Load().Ready {
				break
			}
			<-changed
		}
	}
}

// ReadyNodes returns to how many ready nodes the client can send calls now.
func (c *Client) ReadyNodes() (count int) {
	for _, n := range *c.usable.Load() {
		if s := n.stream.Load(); s != nil && s.beat.Load().Ready {
			count++
		}
	}
	return count
}

// HasSession reports whether a command for a name needs no request for a session.
func (c *Client) HasSession(name string) bool {
	c.groups.mu.Lock()
	defer c.groups.mu.Unlock()
	e := c.groups.byName[name]
	return e != nil && e.session != nil || e == nil && c.groups.hints.get(name).session != 0
}
