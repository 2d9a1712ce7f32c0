package home

import (
	"context"

	"github.com/hutong-project/hutong/node/verify/subjectkeys"
)

// A keyGrant runs the cache of subject keys while the operator allows them. Link.Run owns it.
type keyGrant struct {
	link   *Link
	cache  *subjectkeys.Cache
	cancel func() // stops the cache's Run and waits for it; nil unless it is running
}

// setGranted starts fetching keys if granted is true. Otherwise it stops fetching and deletes the
// keys.
func (g *keyGrant) setGranted(ctx context.Context, granted bool) {
	if !granted {
		g.stop()
		g.cache.DeleteFetched()
		return
	}

	if g.cancel != nil {
		return
	}

	if protector := g.link.cfg.Protector; len(protector.Passphrase) == 0 && protector.KeyServer == nil {
		g.link.cfg.Logger.Warn(
			"without a passphrase the subject keys are kept only in memory, and must be fetched from a home node after a restart",
		)
	}

	ctx, cancel := context.WithCancel(ctx)
	done := make(chan error)
	go func() { done <- g.cache.Run(ctx, homeSource{g.link}) }()
	g.cancel = func() {
		cancel()
		<-done
	}
}

func (g *keyGrant) stop() {
	if g.cancel != nil {
		g.cancel()
		g.cancel = nil
	}
}
