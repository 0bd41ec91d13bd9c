package watchdog

// A Substitute starts a worker in place of one that is slow. The slow one calls back when it is done.
type Substitute func() (back func())

// Slow implements Owner.
func (s Substitute) Slow() func() { return s() }

// Stuck implements Owner.
func (Substitute) Stuck(Call) func() { return nil }
