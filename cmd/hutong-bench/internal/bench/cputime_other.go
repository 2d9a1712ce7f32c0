//go:build !unix

package bench

import "time"

// cpuTime is zero where the system does not say.
func cpuTime() time.Duration { return 0 }
