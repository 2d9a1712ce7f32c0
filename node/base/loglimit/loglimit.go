// Package loglimit is a slog.Handler that keeps a persistent fault, such as an unreachable peer,
// from flooding the log.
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

	"github.com/cenkalti/backoff/v5"
)

const (
	minPause = time.Minute      // initial suppression period
	maxPause = 16 * time.Minute // the period doubles up to this limit

	maxKept = 4096 // limit of tracked warnings; reaching it resets all of them
)

// Handler is a slog.Handler that suppresses repeated warnings and errors.
type Handler struct {
	next  slog.Handler
	about string // key of the attributes from WithAttrs
	seen  *seen
}

type seen struct {
	sync.Mutex
	warnings map[string]*warning
}

type warning struct {
	from    time.Time // when it was last logged
	pause   time.Duration
	pauses  backoff.ExponentialBackOff // the next values of pause
	omitted int
}

// New returns a Handler that forwards to next.
func New(next slog.Handler) *Handler {
	return &Handler{next: next, seen: &seen{warnings: map[string]*warning{}}}
}

// Enabled implements slog.Handler.
func (h *Handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	about := h.about
	for _, a := range attrs {
		about += keyOf(a)
	}

	return &Handler{next: h.next.WithAttrs(attrs), about: about, seen: h.seen}
}

// WithGroup implements slog.Handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	return &Handler{next: h.next.WithGroup(name), about: h.about, seen: h.seen}
}

// Handle implements slog.Handler.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level < slog.LevelWarn {
		return h.next.Handle(ctx, r)
	}

	var about strings.Builder
	about.WriteString(h.about + r.Message)
	r.Attrs(func(a slog.Attr) bool {
		about.WriteString(keyOf(a))
		return true
	})

	emit, omitted := h.seen.allow(about.String(), r.Time)
	if !emit {
		return nil
	}

	if omitted > 0 {
		r = r.Clone()
		r.AddAttrs(slog.Int("omitted", omitted))
	}

	return h.next.Handle(ctx, r)
}

// keyOf returns an attribute's part of a warning's key. It ignores errors, numbers and times, which
// vary between repeats.
func keyOf(a slog.Attr) string {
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
func (s *seen) allow(about string, now time.Time) (emit bool, omitted int) {
	s.Lock()
	defer s.Unlock()

	w := s.warnings[about]
	switch {
	case w == nil:
		if len(s.warnings) >= maxKept {
			clear(s.warnings)
		}

		w = &warning{
			pauses: backoff.ExponentialBackOff{InitialInterval: minPause, MaxInterval: maxPause, Multiplier: 2},
		}
		s.warnings[about] = w
	case now.Sub(w.from) < w.pause && !now.Before(w.from):
		w.omitted++
		return false, 0
	}

	omitted = w.omitted
	if omitted == 0 { // the condition is new, or had cleared
		w.pauses.Reset()
	}

	w.from = now
	w.pause = w.pauses.NextBackOff()
	w.omitted = 0
	return true, omitted
}
