package scheduler

// GrowStack gives a new goroutine the stack that a call through the router needs. Go would otherwise double it several
// times, and copy more frames each time.
//
//go:noinline
func GrowStack() {
	var frame [8 << 10]byte
	keep(frame[:])
}

//go:noinline
func keep([]byte) {}
