package loglimit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// TestHandler checks that a repeated warning is suppressed and counted, that other records pass,
// and that the handler's memory is bounded.
func TestHandler(t *testing.T) {
	var out bytes.Buffer
	h := New(slog.NewTextHandler(&out, nil)).WithAttrs([]slog.Attr{slog.String("part", "consensus")})
	start := time.Unix(1_800_000_000, 0)
	log := func(level slog.Level, after time.Duration, message string, args ...any) {
		r := slog.NewRecord(start.Add(after), level, message, 0)
		r.Add(args...)
		if err := h.Handle(context.Background(), r); err != nil {
			t.Fatal(err)
		}
	}

	// An hour in which a node is down: two warnings a second about it, each with its own error and
	// pause.
	for i := range 7200 {
		log(slog.LevelWarn, time.Duration(i)*time.Second/2, "no answer",
			"peer", "310000-2", "backoff", time.Duration(i), "error", fmt.Errorf("port %d", i))
	}

	lines := strings.Count(out.String(), "\n")
	if lines < 2 || lines > 8 {
		t.Errorf("an hour of one warning: %d lines, want 2 to 8:\n%s", lines, &out)
	}

	// Of the 120 warnings in the first minute, only one is logged.
	if !strings.Contains(out.String(), "omitted=119") {
		t.Errorf("an hour of one warning: out = %q, want omitted=119 in it", out.String())
	}

	for _, c := range []struct {
		what string
		log  func()
	}{
		{"another node", func() { log(slog.LevelWarn, time.Hour, "no answer", "peer", "310000-3") }},
		{"information", func() { log(slog.LevelInfo, time.Hour, "no answer", "peer", "310000-2") }},
		{"another warning", func() { log(slog.LevelError, time.Hour, "the disk is full", "error", errors.New("x")) }},
		{"a clock that was set back", func() { log(slog.LevelWarn, -time.Hour, "no answer", "peer", "310000-2") }},
	} {
		out.Reset()
		c.log()
		if strings.Count(out.String(), "\n") != 1 {
			t.Errorf("%s: %q, want one line", c.what, out.String())
		}
	}

	for i := range 2 * maxTrackedWarnings {
		log(slog.LevelWarn, time.Hour, "no answer", "peer", fmt.Sprint(i))
	}

	if n := len(h.(*Handler).tracker.statesByKey); n > maxTrackedWarnings {
		t.Errorf("%d warnings are kept, want at most %d", n, maxTrackedWarnings)
	}
}
