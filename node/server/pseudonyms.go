package server

import (
	"context"
	"log/slog"
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// personal lists the log attributes that may contain a person's name. No other attribute may
// contain one.
var personal = []string{"account", "approver", "officer", "proposer", "token"}

// HideNames hides names in Log if there are storage keys, because the log reaches a disk unencrypted.
func (s *Server) HideNames() {
	if keys := s.Keys.Storage; keys != nil {
		s.Log = slog.New(pseudonyms{s.Log.Handler(), keys})
	}
}

type pseudonyms struct {
	slog.Handler
	keys *atrest.Keys
}

func (p pseudonyms) hide(a slog.Attr) slog.Attr {
	if slices.Contains(personal, a.Key) {
		return slog.String(a.Key, p.keys.Pseudonym(a.Value.String()))
	}

	return a
}

func (p pseudonyms) Handle(ctx context.Context, r slog.Record) error {
	hidden := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		hidden.AddAttrs(p.hide(a))
	}

	return p.Handler.Handle(ctx, hidden)
}

func (p pseudonyms) WithAttrs(attrs []slog.Attr) slog.Handler {
	for i, a := range attrs { // the handler owns the slice
		attrs[i] = p.hide(a)
	}

	return pseudonyms{p.Handler.WithAttrs(attrs), p.keys}
}

func (p pseudonyms) WithGroup(name string) slog.Handler {
	return pseudonyms{p.Handler.WithGroup(name), p.keys}
}
