package chaos

import (
	"context"
	"os"
	"time"
)

// ClockOf returns how far ahead of the machine's clock the node with this configuration is to go. A test's node asks it with each look at
// its clock; the released program has no such thing.
func ClockOf(config string) time.Duration {
	text, err := os.ReadFile(clockFile(config))
	if err != nil {
		return 0
	}
	ahead, err := time.ParseDuration(string(text))
	if err != nil {
		return 0 // it is being written
	}
	return ahead
}

func clockFile(config string) string { return config + ".clock" }

// jumpClocks puts the clock of one node forward or back by minutes or hours, and right again, until ctx ends. One node at a time: the
// others are the majority that a cluster goes by.
func (t *tormentor) jumpClocks(ctx context.Context) error {
	for t.next(ctx, t.pause/8, t.pause) {
		n, leads := t.victim(ctx)
		by := []time.Duration{2 * time.Minute, 10 * time.Minute, 8 * time.Hour, -2 * time.Minute, -time.Hour, -8 * time.Hour}[t.rng.IntN(6)]
		if err := os.WriteFile(clockFile(n.config), []byte(by.String()), 0o600); err != nil {
			return err
		}
		t.count(jump)
		if leads {
			t.tally.mu.Lock()
			t.leaders++
			t.tally.mu.Unlock()
		}
		t.wait(ctx, t.last, 4*t.last)
		if err := os.Remove(clockFile(n.config)); err != nil {
			return err
		}
	}
	return nil
}
