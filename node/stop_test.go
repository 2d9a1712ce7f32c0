package node_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A leader is stopped while one of its features hangs, as on a frozen database. Another node leads
// before that feature is closed, and the stop ends within ten seconds of fake time.
func TestStopWhileAFeatureHangs(t *testing.T) {
	t.Parallel()
	plan := nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: "310000", NodeCount: 3}}}
	nodetest.Run(t, plan, func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		token := trusttest.Must(f.Nodes()[0].AddOperator("operator"))
		assertNoError := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		stopping := f.Nodes()[0]
		other := f.Nodes()[1]

		// Reopen the node with an additional feature that hangs.
		assertNoError(stopping.Stop())
		cfg := trusttest.Must(config.Load(stopping.ConfigFile))
		cfg.Keys.Passphrase = stopping.Config.Keys.Passphrase
		n := trusttest.Must(node.OpenWithEnvironment(
			node.Environment{Network: stopping.Host, KeyRounds: stopping.KeyRounds},
			cfg,
			stopping.Logger,
		))
		closing := make(chan struct{})
		thawed := make(chan struct{})
		defer close(thawed)

		assertNoError(n.AddFeature(feature.Feature{
			Run: func(context.Context) error {
				<-thawed
				return nil
			},
			Close: func() error {
				close(closing)
				<-thawed
				return nil
			},
		}))

		running, stop := context.WithCancel(ctx)
		defer stop()

		ended := make(chan error, 1)
		go func() { ended <- n.Run(running) }()
		assertNoError(nodetest.WaitFor(ctx, "the node leads", func() (bool, error) {
			return other.Client.ChangeMember(ctx, token, "transfer-leader", api.MemberChange{ID: cfg.Node}) == nil &&
				n.Leads(), nil
		}))

		stop()
		limit := time.After(10 * time.Second)
		<-closing
		if n.Leads() {
			t.Error("while its features close, the node still leads")
		}

		select {
		case err := <-ended:
			if err == nil || !strings.Contains(err.Error(), "closing the features") {
				t.Errorf("Run() = %v, want an error that names the abandoned step", err)
			}
		case <-limit:
			t.Fatal("Run() has not returned after ten seconds")
		}

		assertNoError(stopping.Start()) // the data directory is free
		assertNoError(nodetest.WaitForReady(ctx, stopping))
	})
}
