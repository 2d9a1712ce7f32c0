package transport

import (
	"context"
	"io"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// NewRaftLogger returns a logger that passes Raft's warnings and errors to l and discards its other
// messages.
func NewRaftLogger(l *slog.Logger) hclog.Logger {
	interceptor := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Warn, Output: io.Discard})
	interceptor.RegisterSink(hclogSink{l})
	return interceptor
}

type hclogSink struct{ logger *slog.Logger }

// Accept is called by hclog for every message, whatever its level.
func (s hclogSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	switch level {
	case hclog.Error:
		s.logger.Log(context.Background(), slog.LevelError, "raft: "+msg, args...)
	case hclog.Warn:
		s.logger.Log(context.Background(), slog.LevelWarn, "raft: "+msg, args...)
	}
}
