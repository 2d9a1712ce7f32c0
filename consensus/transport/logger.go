package transport

import (
	"context"
	"io"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// Logger passes Raft's warnings and errors to l and discards its other messages.
func Logger(l *slog.Logger) hclog.Logger {
	i := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Warn, Output: io.Discard})
	i.RegisterSink(hclogSink{l})
	return i
}

type hclogSink struct{ l *slog.Logger }

// Accept is called by hclog for every message, whatever its level.
func (s hclogSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	switch level {
	case hclog.Error:
		s.l.Log(context.Background(), slog.LevelError, "raft: "+msg, args...)
	case hclog.Warn:
		s.l.Log(context.Background(), slog.LevelWarn, "raft: "+msg, args...)
	}
}
