// Package rawio reads and writes sockets without telling Go's scheduler, since those system calls never block.
//
// An ordinary system call wakes the runtime's monitor thread, which then polls every 20 µs for a while. That costs an
// idle process more than the heartbeat it reads, and a busy one several percent of its CPU time.
//
// The package does this only on Linux, and not under the race detector, which would not see such calls.
package rawio
