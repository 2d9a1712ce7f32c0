package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"
)

// busyTimeout is how long RetryWhileBusy repeats one request.
const busyTimeout = 5 * time.Minute

// IsBusy reports whether the node responded that it is busy or that its rate limit was exceeded.
// The request may be repeated unchanged.
func IsBusy(err error) bool {
	p, ok := errors.AsType[*ProblemError](err)
	return ok && (p.Code == "busy" || p.Code == "too-many-requests")
}

// RetryWhileBusy retries send while the node is busy, for at most five minutes or until ctx is
// done, and returns the last results. Between attempts it waits for the node's Retry-After of one
// second, plus random jitter that spreads out concurrent writers.
func RetryWhileBusy[T any](ctx context.Context, send func() (T, error)) (T, error) {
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
