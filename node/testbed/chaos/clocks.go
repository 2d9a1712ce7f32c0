package chaos

import (
	"context"
	"os"
	"time"
)

// ClockOffset returns the clock offset of the node with the given configuration file. A test node
// calls it on every clock reading. The released program has no such hook.
func ClockOffset(configFile string) time.Duration {
	text, _ := os.ReadFile(clockFile(configFile))
	offset, _ := time.ParseDuration(string(text)) // 0 if the file is missing or still being written
	return offset
}

func clockFile(configFile string) string { return configFile + ".clock" }

// jumpClock shifts one node's clock for a while. The other nodes keep the correct time, because a
// cluster follows the majority.
func (t *injector) jumpClock(ctx context.Context) error {
	n, isLeader := t.pickVictim(ctx)
	offset := []string{"2m", "10m", "8h", "-2m", "-1h", "-8h"}[t.rng.IntN(6)]
	if err := os.WriteFile(clockFile(n.ConfigFile), []byte(offset), 0o600); err != nil {
		return err
	}

	t.recordFault(faultClockJump, isLeader)
	sleepRandom(ctx, t.rng, t.maxFaultMillis, 4*t.maxFaultMillis)
	return os.Remove(clockFile(n.ConfigFile))
}
