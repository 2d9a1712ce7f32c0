package node

import (
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/consensus/transport"
	federationwire "github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestCallsAreForMembersOnly(t *testing.T) {
	p := trusttest.Must(sample.Open(t.Context(), sample.Config{Dir: filepath.Join(t.TempDir(), "data"), Issuers: 1}))
	defer p.Close()
	c := &cluster{registry: p.Registry}
	c.serving.Store(true)
	table := c.table()
	for kind, request := range map[string]any{
		callUses: federationwire.UseQuery{}, callSubjectKey: trust.Digest{}, callPublished: publishedRequest{Province: sample.Code},
	} {
		_, err := table.Serve(t.Context(), "outsider", kind, trusttest.Must(transport.Marshal(request)))
		if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != trust.UnknownMember {
			t.Errorf("Serve(outsider, %s) = %v, want %s", kind, err, trust.UnknownMember)
		}
	}
}
