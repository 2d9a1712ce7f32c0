// Package loglimit bounds the cost of logging. Buffer keeps a stalled reader of the log from stalling
// the process. Handler keeps a persistent problem, such as an unreachable peer, from flooding the log.
//
// The first occurrence of a warning or error is logged at once. Repeats are then dropped for a
// period that doubles up to 16 minutes, and the next one that is logged says how many were omitted.
// Two records count as repeats if they have the same message and the same identifying attributes,
// such as a node or a province; errors, numbers and times are ignored because they vary between
// repeats. Records below the warning level are never dropped.
package loglimit

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/cenkalti/backoff/v7"
)

const (
	minSuppressionPeriod = time.Minute
	maxSuppressionPeriod = 16 * time.Minute // the period doubles up to this limit

	maxTrackedWarnings = 4096 // reaching this limit resets all tracked warnings
)

// Handler is a slog.Handler that suppresses repeated warnings and errors.
type Handler struct {
	next      slog.Handler
	keyPrefix string // built from the attributes passed to WithAttrs
	tracker   *repeatTracker
}

type repeatTracker struct {
	sync.Mutex
	statesByKey map[string]*repeatState
}

type repeatState struct {
	lastLoggedAt       time.Time
	suppressionPeriod  time.Duration
	suppressionBackoff backoff.ExponentialBackOff // yields the next values of suppressionPeriod
	omittedCount       int
}

// New returns a Handler that forwards to next.
func New(next slog.Handler) *Handler {
	return &Handler{next: next, tracker: &repeatTracker{statesByKey: map[string]*repeatState{}}}
}

// Enabled implements slog.Handler.
func (h *Handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	keyPrefix := h.keyPrefix
	for _, a := range attrs {
		keyPrefix += attrKey(a)
	}

	return &Handler{next: h.next.WithAttrs(attrs), keyPrefix: keyPrefix, tracker: h.tracker}
}

// WithGroup implements slog.Handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	return &Handler{next: h.next.WithGroup(name), keyPrefix: h.keyPrefix, tracker: h.tracker}
}

// Handle implements slog.Handler.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level < slog.LevelWarn {
		return h.next.Handle(ctx, r)
	}

	var key strings.Builder
	key.WriteString(h.keyPrefix + r.Message)
	r.Attrs(func(a slog.Attr) bool {
		key.WriteString(attrKey(a))
		return true
	})

	shouldLog, omittedCount := h.tracker.allow(key.String(), r.Time)
	if !shouldLog {
		return nil
	}

	if omittedCount > 0 {
		r = r.Clone()
		r.AddAttrs(slog.Int("omitted", omittedCount))
	}

	return h.next.Handle(ctx, r)
}

// attrKey returns an attribute's part of a warning's key. It ignores errors, numbers and times,
// which vary between repeats.
func attrKey(a slog.Attr) string {
	v := a.Value.Resolve()
	switch v.Kind() {
	case slog.KindString:
		if a.Key == "error" {
			return ""
		}

		return "\x00" + v.String()
	case slog.KindAny:
		switch v.Any().(type) {
		case error, []any:
			return ""
		}

		return "\x00" + fmt.Sprint(v.Any())
	}

	return ""
}

// allow reports whether to log a warning at now, and how many repeats were omitted before it.
func (t *repeatTracker) allow(key string, now time.Time) (shouldLog bool, omittedCount int) {
	t.Lock()
	defer t.Unlock()

	state := t.statesByKey[key]
	switch {
	case state == nil:
		if len(t.statesByKey) >= maxTrackedWarnings {
			clear(t.statesByKey)
		}

		state = &repeatState{
			suppressionBackoff: backoff.ExponentialBackOff{
				InitialInterval: minSuppressionPeriod,
				MaxInterval:     maxSuppressionPeriod,
				Multiplier:      2,
			},
		}
		t.statesByKey[key] = state
	case now.Sub(state.lastLoggedAt) < state.suppressionPeriod && !now.Before(state.lastLoggedAt):
		state.omittedCount++
		return false, 0
	}

	omittedCount = state.omittedCount
	if omittedCount == 0 { // the condition is new, or had cleared
		state.suppressionBackoff.Reset()
	}

	state.lastLoggedAt = now
	state.suppressionPeriod = state.suppressionBackoff.NextBackOff()
	state.omittedCount = 0
	return true, omittedCount
}
