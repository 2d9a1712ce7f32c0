package i18n

import (
	"context"
	"log/slog"
	"slices"
)

// explanationKeys are the attributes of a log record that hold sentences.
var explanationKeys = []string{"error", "reason", "why", "detail", "remedy", "waits_for"}

// LogHandler returns a handler that adds two attributes to each record: utc, its time in UTC, and,
// if l is Chinese, zh, its message and explanations in Chinese. The English stays, so that searches
// work in either language.
func (l Language) LogHandler(next slog.Handler) slog.Handler { return logHandler{next, l} }

type logHandler struct {
	slog.Handler
	language Language
}

func (h logHandler) Handle(ctx context.Context, r slog.Record) error {
	out := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	if h.language == ZH {
		zh := translateForLog(r.Message)
		for a := range r.Attrs {
			if slices.Contains(explanationKeys, a.Key) && a.Value.Any() != nil && a.Value.String() != "" {
				zh += "：" + translateForLog(a.Value.Resolve().String())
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

// translateForLog translates text and leaves its timestamps unchanged, so that they match those in
// the other attributes.
func translateForLog(text string) string {
	return catalogueIndex().translate(text, func(arg string) string { return arg })
}

func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.language.LogHandler(h.Handler.WithAttrs(attrs))
}

func (h logHandler) WithGroup(name string) slog.Handler {
	return h.language.LogHandler(h.Handler.WithGroup(name))
}
