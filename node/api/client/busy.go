package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"
)

// busyTimeout is how long WhileBusy repeats one request.
const busyTimeout = 5 * time.Minute

// IsBusy reports whether the node responded with busy or with its rate limit. The request may be
// repeated unchanged.
func IsBusy(err error) bool {
	p, ok := errors.AsType[*ProblemError](err)
	return ok && (p.Code == "busy" || p.Code == "too-many-requests")
}

// WhileBusy repeats send while the node is busy, for at most five minutes or until ctx ends, and
// returns the last results. It pauses for the node's Retry-After of one second, and for a random
// time that separates the writers.
func WhileBusy[T any](ctx context.Context, send func() (T, error)) (T, error) {
	for start := time.Now(); ; {
		out, err := send()
		if !IsBusy(err) || time.Since(start) >= busyTimeout {
			return out, err
		}

		select {
		case <-time.After(time.Second + rand.N(time.Second/2)):
		case <-ctx.Done():
			return out, err
		}
	}
}
