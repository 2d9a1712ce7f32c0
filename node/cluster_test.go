//go:build integration

package node_test

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
)

// One node has the province's subject key. The other members fetch it once a trust list names it,
// and a non-member never gets it.
func TestSubjectKeySpreadsInsideTheCluster(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		assertNoError := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}

		f := nodetest.StartReady(t, ctx, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
			{Province: "310000", NodeCount: 3},
			{Province: "330000"},
		}})
		nodes := f.Clusters[0].Nodes
		assertNoError(f.Clusters[1].Nodes[0].Stop()) // no other province can relay the key

		// Restart the third node with a new subject key that only it has.
		assertNoError(nodes[2].Stop())
		cfg, err := config.Load(nodes[2].ConfigFile)
		assertNoError(err)
		cfg.Keys.SubjectFiles = []string{filepath.Join(t.TempDir(), "subject.pem")}
		key, err := keyfile.CreateSubjectKey(cfg.Keys.SubjectFiles[0], nodetest.Protector)
		assertNoError(err)
		holder, err := node.OpenWithEnvironment(
			node.Environment{Network: nodes[2].Host, KeyRounds: 1},
			cfg,
			slog.New(slog.DiscardHandler),
		)
		assertNoError(err)
		running, stop := context.WithCancel(ctx) // it may win an election, and must then do a leader's work
		ended := make(chan error, 1)
		go func() { ended <- holder.Run(running) }()
		defer func() {
			stop()
			<-ended
		}()

		member, err := config.Load(nodes[0].ConfigFile)
		assertNoError(err)
		requestKeyAs := func(from string) ([]byte, error) {
			return transport.Invoke[[]byte](ctx, holder.LinkFrom(from), cfg.Node, "subject-key", key.Digest())
		}

		if got, err := requestKeyAs(member.Node); err != nil || len(got) != 0 {
			t.Errorf("request for an unlisted key = %d bytes, %v, want none", len(got), err)
		}

		next := f.Provinces["310000"].DraftList()
		next.SubjectKeyDigest = key.Digest()
		assertNoError(f.Publish(ctx, next))
		assertNoError(nodetest.WaitFor(ctx, "a member has stored the key", func() (bool, error) {
			_, err := os.Stat(filepath.Join(member.DataDir, "subject-keys", key.Digest().String()+".pem"))
			return err == nil, nil
		}))

		if got, err := requestKeyAs(member.Node); err != nil || !bytes.Equal(got, key.Bytes()) {
			t.Errorf("request of a member = %d bytes, %v, want the key", len(got), err)
		}

		_, err = requestKeyAs("removed")
		if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != trust.UnknownMember {
			t.Errorf("request of a non-member = %v, want %s", err, trust.UnknownMember)
		}
	})
}
