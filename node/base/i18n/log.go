package i18n

import (
	"context"
	"log/slog"
	"slices"
)

// explanations are the attributes of a log record that hold sentences.
var explanations = []string{"error", "reason", "why", "detail", "remedy", "waits_for"}

// Log returns a handler that adds two attributes to each record: utc, its time in UTC, and, if l is
// Chinese, zh, its message and explanations in Chinese. The English stays, so that searches work in
// either language.
func (l Language) Log(next slog.Handler) slog.Handler { return handler{next, l} }

type handler struct {
	slog.Handler
	language Language
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	out := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	if h.language == ZH {
		zh := forLog(r.Message)
		for a := range r.Attrs {
			if slices.Contains(explanations, a.Key) && a.Value.Any() != nil && a.Value.String() != "" {
				zh += "：" + forLog(a.Value.Resolve().String())
			}
		}

		out.AddAttrs(slog.String("zh", zh))
	}

	for a := range r.Attrs {
		out.AddAttrs(a)
	}

	out.AddAttrs(slog.Time("utc", r.Time.UTC()))
	return h.Handler.Handle(ctx, out)
}

// forLog translates text and keeps its times, so that they equal those in the other attributes.
func forLog(text string) string {
	return catalogue().translate(text, func(arg string) string { return arg })
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.language.Log(h.Handler.WithAttrs(attrs))
}

func (h handler) WithGroup(name string) slog.Handler {
	return h.language.Log(h.Handler.WithGroup(name))
}
