package route

import (
	"context"
	"net/http"
)

// A ListenerScope is what a listener serves.
type ListenerScope int

// The scopes.
const (
	APIAndPages ListenerScope = iota
	APIOnly
	MonitorOnly // api.monitor, for a peer on the loopback interface
	ProbesOnly  // api.monitor, for any other peer
)

type scopeKey struct{}

// WithScope returns the context for the requests of a listener.
func WithScope(ctx context.Context, s ListenerScope) context.Context {
	return context.WithValue(ctx, scopeKey{}, s)
}

// ScopeOf returns the scope of the listener that received r.
func ScopeOf(r *http.Request) ListenerScope { return ScopeOfContext(r.Context()) }

// ScopeOfContext returns the scope that WithScope has set.
func ScopeOfContext(ctx context.Context) ListenerScope {
	s, _ := ctx.Value(scopeKey{}).(ListenerScope)
	return s
}
