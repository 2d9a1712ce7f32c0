package route

import (
	"context"
	"net/http"
)

// A Scope is what a listener serves.
type Scope int

// The scopes.
const (
	APIAndPages Scope = iota
	APIOnly
	MonitorOnly
)

type scopeKey struct{}

// WithScope returns the context for the requests of a listener.
func WithScope(ctx context.Context, s Scope) context.Context {
	return context.WithValue(ctx, scopeKey{}, s)
}

// ScopeOf returns the scope of the listener that received r.
func ScopeOf(r *http.Request) Scope {
	s, _ := r.Context().Value(scopeKey{}).(Scope)
	return s
}
