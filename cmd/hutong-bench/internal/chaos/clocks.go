package chaos

import (
	"context"
	"os"
	"time"
)

// ClockOf returns the clock offset of the node with the given configuration file. A test node calls
// it on every clock reading. The released program has no such hook.
func ClockOf(config string) time.Duration {
	text, _ := os.ReadFile(clockFile(config))
	offset, _ := time.ParseDuration(string(text)) // 0 if the file is missing or still being written
	return offset
}

func clockFile(config string) string { return config + ".clock" }

// jumpClock shifts one node's clock for a while. The other nodes keep the correct time, because a
// cluster follows the majority.
func (t *injector) jumpClock(ctx context.Context) error {
	n, leads := t.victim(ctx)
	offset := []string{"2m", "10m", "8h", "-2m", "-1h", "-8h"}[t.rng.IntN(6)]
	if err := os.WriteFile(clockFile(n.ConfigFile), []byte(offset), 0o600); err != nil {
		return err
	}

	t.count(jump, leads)
	sleep(ctx, t.rng, t.last, 4*t.last)
	return os.Remove(clockFile(n.ConfigFile))
}
