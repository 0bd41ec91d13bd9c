package wal

// Bytes returns about the size of a member's entries. It looks at a sample of them.
func (l *Log) Bytes(m Member) (bytes int64) {
	ml := l.members.use(m)
	defer l.members.unuse(ml)
	ml.mu.Lock()
	defer ml.mu.Unlock()
	for i, step := 0, 1+len(ml.extents)/256; i < len(ml.extents); i += step {
		bytes += int64(ml.extents[i].own) * int64(step)
	}
	return bytes
}
