package server

import (
	"context"
	"log/slog"
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// personalAttrKeys lists the log attributes that may contain a person's name. No other attribute
// may contain one.
var personalAttrKeys = []string{"account", "approver", "officer", "proposer", "token"}

// PseudonymiseLog replaces people's names in Log with pseudonyms if there are storage keys, because
// the log is written to disk unencrypted.
func (s *Server) PseudonymiseLog() {
	if keys := s.Keys.Storage; keys != nil {
		s.Log = slog.New(pseudonymHandler{s.Log.Handler(), keys})
	}
}

type pseudonymHandler struct {
	slog.Handler
	keys *atrest.Keys
}

func (p pseudonymHandler) pseudonymise(a slog.Attr) slog.Attr {
	if slices.Contains(personalAttrKeys, a.Key) {
		return slog.String(a.Key, p.keys.Pseudonym(a.Value.String()))
	}

	return a
}

func (p pseudonymHandler) Handle(ctx context.Context, r slog.Record) error {
	record := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		record.AddAttrs(p.pseudonymise(a))
	}

	return p.Handler.Handle(ctx, record)
}

func (p pseudonymHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	for i, a := range attrs { // the handler owns the slice
		attrs[i] = p.pseudonymise(a)
	}

	return pseudonymHandler{p.Handler.WithAttrs(attrs), p.keys}
}

func (p pseudonymHandler) WithGroup(name string) slog.Handler {
	return pseudonymHandler{p.Handler.WithGroup(name), p.keys}
}
