package trouble

// MessageFailed counts a message or reply whose command has returned an error that no group receives.
func (t *Table) MessageFailed() { t.failedMessages.Add(1) }

// FailedMessages returns that count.
func (t *Table) FailedMessages() int64 { return t.failedMessages.Load() }

// ResultDropped counts the result of an effect whose object is gone.
func (t *Table) ResultDropped() { t.droppedResults.Add(1) }

// DroppedResults returns that count.
func (t *Table) DroppedResults() int64 { return t.droppedResults.Load() }
