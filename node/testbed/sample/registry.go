package sample

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const raftHeartbeat = 50 * time.Millisecond

// RegistryConfig returns the configuration of a single-node registry for the province Code of w.
func RegistryConfig(dir string, w *trusttest.World) consensus.Config {
	const address = "127.0.0.1:0" // never dialled
	localProvince := w.Provinces[Code]
	return consensus.Config{
		Dir:              dir,
		NodeID:           "sample",
		BindAddr:         address,
		Bootstrap:        true,
		Members:          []consensus.Member{{ID: "sample", Address: address}},
		LocalProvince:    Code,
		Pin:              w.NationalLists[0].Digest,
		HeadKeys:         []*sm2sig.PrivateKey{localProvince.HeadKey()},
		OperatorKey:      localProvince.OperatorKey(),
		Logger:           slog.New(slog.DiscardHandler),
		HeartbeatTimeout: raftHeartbeat,
	}
}

// StartRegistry runs a registry with RegistryConfig and makes it accept the national lists of w.
// The returned function stops and closes the registry.
func StartRegistry(
	ctx context.Context,
	dir string,
	w *trusttest.World,
) (r *consensus.Registry, stop func() error, err error) {
	if r, err = consensus.Open(RegistryConfig(dir, w)); err != nil {
		return nil, nil, err
	}

	stop = RunInBackground(r.Run, r.Close)
	if err := retryNoLeader(ctx, func() error { return r.AcceptNationalLists(ctx, w.RawNationalLists()) }); err != nil {
		return nil, nil, errors.Join(err, stop())
	}

	return r, stop, nil
}

// RunInBackground calls run in a goroutine. The returned function cancels run, waits for it, calls
// cleanup and returns both errors. It is idempotent.
func RunInBackground(run func(context.Context) error, cleanup func() error) (stop func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- run(ctx) }()
	return sync.OnceValue(func() error {
		cancel()
		return errors.Join(<-done, cleanup())
	})
}

// retryNoLeader retries fn until the node has elected itself. On a busy machine, that takes longer
// than the registry itself waits.
func retryNoLeader(ctx context.Context, fn func() error) error {
	for {
		if err := fn(); !errors.Is(err, consensus.ErrNoLeader) || ctx.Err() != nil {
			return err
		}

		time.Sleep(raftHeartbeat)
	}
}
