package home

import (
	"context"

	"github.com/hutong-project/hutong/node/verify/subjectkeys"
)

// A subjectKeyFetcher runs the cache of subject keys while the operator allows them. Link.Run owns
// it.
type subjectKeyFetcher struct {
	link        *Link
	cache       *subjectkeys.Cache
	stopAndWait func() // stops the cache's Run and waits for it; nil unless it is running
}

// setGranted starts fetching keys if granted is true. Otherwise it stops fetching and deletes the
// keys.
func (f *subjectKeyFetcher) setGranted(ctx context.Context, granted bool) {
	if !granted {
		f.stop()
		f.cache.DeleteFetched()
		return
	}

	if f.stopAndWait != nil {
		return
	}

	if protector := f.link.cfg.Protector; len(protector.Passphrase) == 0 && protector.KeyServer == nil {
		f.link.cfg.Logger.Warn("without a passphrase the subject keys are kept only in memory, and must be fetched from a home node after a restart")
	}

	ctx, cancel := context.WithCancel(ctx)
	done := make(chan error)
	go func() { done <- f.cache.Run(ctx, federationProxy{f.link}) }()
	f.stopAndWait = func() {
		cancel()
		<-done //nolint:errcheck // Run returns only because it was canceled
	}
}

func (f *subjectKeyFetcher) stop() {
	if f.stopAndWait != nil {
		f.stopAndWait()
		f.stopAndWait = nil
	}
}
