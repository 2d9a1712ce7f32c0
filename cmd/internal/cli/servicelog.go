package cli

import (
	"io"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/base/loglimit"
)

// exitFlushTimeout is how long an exiting service waits for the reader of its log.
const exitFlushTimeout = 2 * time.Second

// NewServiceLogger returns a JSON logger for a command that serves until it is stopped. It calls
// BufferStderr.
func NewServiceLogger(c *cobra.Command, level slog.Leveler) *slog.Logger {
	BufferStderr(c)
	return slog.New(loglimit.New(newJSONHandler(c, c.ErrOrStderr(), level)))
}

func newJSONHandler(c *cobra.Command, out io.Writer, level slog.Leveler) slog.Handler {
	return commandLanguage(c).LogHandler(slog.NewJSONHandler(out, &slog.HandlerOptions{Level: level}))
}

// BufferStderr keeps a long-running command working if nobody reads its standard error. Lines are
// then dropped and counted. It has no effect on a second call.
func BufferStderr(c *cobra.Command) {
	if _, isBuffered := c.ErrOrStderr().(*loglimit.Buffer); isBuffered {
		return
	}

	c.SetErr(loglimit.NewBuffer(c.ErrOrStderr(), func(out io.Writer, lineCount int) {
		log := slog.New(newJSONHandler(c, out, slog.LevelWarn))
		log.Warn("log lines were dropped because standard error was not being read", "lines", lineCount)
	}))
}

// flushStderr waits briefly for the lines that BufferStderr has queued.
func flushStderr(c *cobra.Command) {
	if buffer, isBuffered := c.ErrOrStderr().(*loglimit.Buffer); isBuffered {
		buffer.Flush(exitFlushTimeout)
	}
}
