package yield

import "syscall"

// toThreads does not tell Go's scheduler, which would start another thread in place of this one.
func toThreads() { _, _, _ = syscall.RawSyscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) } // it cannot fail
