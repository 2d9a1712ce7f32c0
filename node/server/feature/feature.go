// Package feature defines how a part of a node plugs into the whole. A Feature declares its HTTP
// routes, the calls that it answers for other nodes of the cluster, its background work, and how it
// opens and closes. The node opens the features in the order of the list in node/features.go, and
// closes them in reverse.
//
// By convention a package exports a function Feature, whose Config names the other features that it
// uses, so all dependencies are visible in that list. If other features use it in turn, Feature is
// a method of its service, and opens the zero value in place. The list can then pass a pointer to
// the service to its users before anything is open.
package feature

import (
	"context"
	"errors"

	"github.com/hutong-project/hutong/node/server/route"
)

// A Feature is one part of a node. Every field may be zero. Creating a Feature must have no side
// effects: those belong in Open.
type Feature struct {
	// Step is the prefix for an error from Open, such as "opening the usage records".
	Step string
	// Open runs once, after the earlier features have been opened. If it fails, it must release
	// what it has acquired. See ErrDisabled.
	Open func(*Host) error
	// Routes runs after Open. It also runs without Open, to describe the routes, so it must not use
	// anything that Open creates.
	Routes func(*route.Shared) []route.Route
	// Calls are served to the other nodes of the cluster, once all features are open.
	Calls []CallHandler
	// Run works until ctx is done, and then returns nil. If it returns earlier, the node stops.
	Run func(ctx context.Context) error
	// Close runs after HTTP and the federation have stopped, and before the registry closes. Later
	// features close first. Run may still be returning. Close may run twice. A stopping node waits
	// only a few seconds in total for all features to close.
	Close func() error
}

// ErrDisabled is returned by Open when the configuration disables the feature. The node then uses
// only its Calls, so that other nodes get a response. Clients get 404.
var ErrDisabled = errors.New("the feature is disabled")

// Step returns a feature that only opens something. name is the prefix for its error.
func Step(name string, open func() error) Feature {
	return Feature{Step: name, Open: func(*Host) error { return open() }}
}

// RunAll runs several loops concurrently and waits for all of them. When one returns, RunAll
// cancels the others.
func RunAll(ctx context.Context, loops ...func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	exitErrCh := make(chan error, len(loops))
	for _, loop := range loops {
		go func() { exitErrCh <- loop(ctx) }()
	}

	var errs error
	for range loops {
		errs = errors.Join(errs, <-exitErrCh)
		cancel()
	}

	return errs
}

// Routes returns the routes of all features.
func Routes(features []Feature, shared *route.Shared) (routes []route.Route) {
	for _, f := range features {
		if f.Routes != nil {
			routes = append(routes, f.Routes(shared)...)
		}
	}

	return routes
}
