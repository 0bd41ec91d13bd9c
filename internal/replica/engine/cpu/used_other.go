//go:build !unix && !windows

package cpu

import "time"

// Used returns 0: the CPU time of the process is not known here.
func Used() time.Duration { return 0 }
