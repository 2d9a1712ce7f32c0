package cli

import (
	"io"
	"log/slog"
	"regexp"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/help"
	"github.com/hutong-project/hutong/node/ops/loglimit"
	"github.com/hutong-project/hutong/node/ops/words"
)

// localized is a stream for people. It translates text and puts local time beside UTC. A line must not span two writes.
type localized struct {
	w        io.Writer
	language words.Language
}

// Stdout and Stderr return the streams for text that people read.
func Stdout(c *cobra.Command) io.Writer { return localized{c.OutOrStdout(), help.Language(c)} }
func Stderr(c *cobra.Command) io.Writer { return localized{c.ErrOrStderr(), help.Language(c)} }

// Write implements io.Writer.
func (l localized) Write(text []byte) (int, error) {
	_, err := io.WriteString(l.w, Localize(l, string(text)))
	return len(text), err
}

// Localize returns text as w would print it, for callers that lay it out and then write to Verbatim(w).
func Localize(w io.Writer, text string) string {
	if l, ok := w.(localized); ok {
		return withLocalTimes(l.language.Say(text))
	}
	return text
}

// Verbatim returns the stream beneath w, for data that must not change.
func Verbatim(w io.Writer) io.Writer {
	if l, ok := w.(localized); ok {
		return l.w
	}
	return w
}

var utcTime = regexp.MustCompile(`\b[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z`)

func withLocalTimes(text string) string {
	return utcTime.ReplaceAllStringFunc(text, func(utc string) string {
		t, err := time.Parse(time.RFC3339, utc)
		if local := t.Local().Format(time.RFC3339); err == nil && local != utc {
			return local + " (" + utc + ")"
		}
		return utc
	})
}

// ServiceLog returns the JSON log of a command that serves until it is stopped.
func ServiceLog(c *cobra.Command, level slog.Leveler) *slog.Logger {
	return slog.New(loglimit.New(help.Language(c).Log(slog.NewJSONHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: level}))))
}

// CommandLog returns the text log of a command that a person waits for.
func CommandLog(c *cobra.Command, level slog.Level) *slog.Logger {
	return slog.New(help.Language(c).Log(slog.NewTextHandler(c.ErrOrStderr(), &slog.HandlerOptions{Level: level})))
}
