package node

import (
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Each call between the nodes of a cluster is refused if the caller is not a member.
func TestCallsAreForMembersOnly(t *testing.T) {
	p := trusttest.Must(
		sample.Open(t.Context(), sample.Config{Dir: filepath.Join(t.TempDir(), "data"), IssuerCount: 1}),
	)
	defer p.Close()

	n := newNode(Environment{}, new(config.Config), nil)
	n.server.SetRegistry(p.Registry)
	n.isServing.Store(true)
	table := feature.CallTable(n.features(), n.checkClusterCaller)
	for kind, request := range map[string]any{
		"uses-queries": []byte{},
		"uses-leave":   true,
		"subject-key":  trust.Digest{},
		"published":    uint64(1),
	} {
		_, err := table.Serve(t.Context(), "outsider", kind, trusttest.Must(transport.Marshal(request)))
		if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != trust.UnknownMember {
			t.Errorf("Serve(outsider, %s) = %v, want %s", kind, err, trust.UnknownMember)
		}
	}
}
