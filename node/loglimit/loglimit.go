// Package loglimit keeps a condition that lasts from filling the log: a warning that is given again and again stands there once, and then ever
// more rarely, with how often it was left out.
//
// It promises that the first warning about each thing comes at once, that two nodes or provinces are never taken for one, and that nothing
// below a warning is left out. It keeps a bounded number of warnings in mind.
package loglimit

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"
)

const (
	first = time.Minute      // for which a repeated warning is left out at first
	last  = 16 * time.Minute // and at most; each time it is twice as long

	maxKept = 4096 // warnings in mind; beyond them all are forgotten, and given once more
)

// Handler is a slog.Handler that leaves out repeated warnings and errors.
type Handler struct {
	next  slog.Handler
	about string // attributes that all records have
	seen  *seen
}

type seen struct {
	sync.Mutex
	warnings map[string]*warning
}

type warning struct {
	from    time.Time // when it was last given
	pause   time.Duration
	omitted int
}

// New returns a handler that gives to next what it does not leave out.
func New(next slog.Handler) *Handler {
	return &Handler{next: next, seen: &seen{warnings: map[string]*warning{}}}
}

// Enabled is slog.Handler's.
func (h *Handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// WithAttrs is slog.Handler's.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	about := h.about
	for _, a := range attrs {
		about += names(a)
	}
	return &Handler{next: h.next.WithAttrs(attrs), about: about, seen: h.seen}
}

// WithGroup is slog.Handler's.
func (h *Handler) WithGroup(name string) slog.Handler {
	return &Handler{next: h.next.WithGroup(name), about: h.about, seen: h.seen}
}

// Handle is slog.Handler's.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level < slog.LevelWarn {
		return h.next.Handle(ctx, r)
	}
	var about strings.Builder
	about.WriteString(h.about + r.Message)
	r.Attrs(func(a slog.Attr) bool {
		about.WriteString(names(a))
		return true
	})
	give, omitted := h.seen.again(about.String(), r.Time)
	if !give {
		return nil
	}
	if omitted > 0 {
		r = r.Clone()
		r.AddAttrs(slog.Int("omitted", omitted))
	}
	return h.next.Handle(ctx, r)
}

// names returns what an attribute says about whom a warning is: errors, numbers and times differ from one time to the next.
func names(a slog.Attr) string {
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

// again says whether a warning is given at now, and how many were left out before it.
func (s *seen) again(about string, now time.Time) (give bool, omitted int) {
	s.Lock()
	defer s.Unlock()
	w := s.warnings[about]
	switch {
	case w == nil:
		if len(s.warnings) >= maxKept {
			clear(s.warnings)
		}
		s.warnings[about] = &warning{from: now, pause: first}
		return true, 0
	case now.Sub(w.from) < w.pause && !now.Before(w.from):
		w.omitted++
		return false, 0
	}
	omitted = w.omitted
	w.pause = min(2*w.pause, last)
	if omitted == 0 { // it had stopped
		w.pause = first
	}
	w.from, w.omitted = now, 0
	return true, omitted
}
