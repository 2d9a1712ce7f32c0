//go:build integration

package tlcpnodes_test

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// BenchmarkClusterHandshake measures from the dial until the first byte has arrived, on loopback
// and without a key server. The target for TLCP is at most the time of TLS.
func BenchmarkClusterHandshake(b *testing.B) {
	withAndWithoutTLCP(b, func(b *testing.B, f *nodetest.Federation) {
		nodes := f.Clusters[0].Nodes
		from := trusttest.Must(nodetest.OpenClusterPort(nodes[0], nil))
		to := trusttest.Must(nodetest.OpenClusterPort(nodes[1], nil))
		defer from.Close()
		defer to.Close()

		for b.Loop() {
			if err := from.Handshake(to); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// BenchmarkFederationHandshake measures from the dial until libp2p has identified the peer. The
// target for TLCP with Noise inside is at most 1.8 times the time of Noise alone.
func BenchmarkFederationHandshake(b *testing.B) {
	withAndWithoutTLCP(b, func(b *testing.B, f *nodetest.Federation) {
		from := trusttest.Must(f.OpenPort(f.Clusters[0].Nodes[0], nil))
		to := trusttest.Must(f.OpenPort(f.Clusters[1].Nodes[0], nil))
		defer from.Close()
		defer to.Close()

		for b.Loop() {
			if err := from.Handshake(b.Context(), to); err != nil {
				b.Fatal(err)
			}
		}
	})
}

func withAndWithoutTLCP(b *testing.B, measure func(*testing.B, *nodetest.Federation)) {
	for _, tlcp := range []bool{false, true} {
		b.Run(fmt.Sprint("tlcp=", tlcp), func(b *testing.B) {
			measure(b, trusttest.Must(nodetest.New(nodetest.Plan{
				UseSockets: true,
				Dir:        b.TempDir(),
				Clusters: []nodetest.ClusterPlan{
					{Province: "310000", NodeCount: 2, TLS: !tlcp, TLCP: tlcp}, {Province: "320000", TLCP: tlcp},
				},
			})))
		})
	}
}
