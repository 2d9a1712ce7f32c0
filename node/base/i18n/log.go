package i18n

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// explanationKeys are the attributes of a log record that hold sentences.
var explanationKeys = []string{"error", "reason", "why", "detail", "remedy", "waits_for"}

func isExplanation(a slog.Attr) bool {
	return slices.Contains(explanationKeys, a.Key) && a.Value.Any() != nil && a.Value.String() != ""
}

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
			if isExplanation(a) {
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
	return catalogueIndex().translate(text, toChineseDuration)
}

func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.language.LogHandler(h.Handler.WithAttrs(attrs))
}

func (h logHandler) WithGroup(name string) slog.Handler {
	return h.language.LogHandler(h.Handler.WithGroup(name))
}

// TextLogHandler returns a handler for a log that a person reads as the output of a command. In
// English it writes slog's text format. In Chinese it writes one line per record, without the
// English: the time, the level, the message, and then the attributes in parentheses.
func (p Printer) TextLogHandler(level slog.Level) slog.Handler {
	if p.Language != ZH {
		return p.LogHandler(slog.NewTextHandler(p.Out, &slog.HandlerOptions{Level: level}))
	}

	return chineseLogHandler{mu: new(sync.Mutex), out: p.Out, level: level}
}

type chineseLogHandler struct {
	mu    *sync.Mutex // guards out; shared with derived handlers
	out   io.Writer
	level slog.Level
	attrs []slog.Attr
}

func (h chineseLogHandler) Enabled(_ context.Context, level slog.Level) bool { return level >= h.level }

func (h chineseLogHandler) Handle(_ context.Context, r slog.Record) error {
	line := ZH.Sprintf("%s [%s] %s", trust.TimeOf(r.Time), phrase.TermOf("level", r.Level.String()),
		phrase.Message(r.Message))
	var details []string
	for _, a := range slices.AppendSeq(slices.Clone(h.attrs), r.Attrs) {
		value := a.Value.Resolve()
		if isExplanation(a) {
			line += "：" + ZH.TranslateMessage(value.String())
		} else {
			details = append(details, ZH.Sprintf("%s %v", phrase.TermOf("attribute", a.Key), value.Any()))
		}
	}

	if len(details) > 0 {
		line += "（" + strings.Join(details, "，") + "）"
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	_, err := io.WriteString(h.out, Printable(strings.ReplaceAll(line, "\n", "；"))+"\n")
	return err
}

func (h chineseLogHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.attrs = slices.Concat(h.attrs, attrs)
	return h
}

// WithGroup ignores the group, whose name would only add English.
func (h chineseLogHandler) WithGroup(string) slog.Handler { return h }
