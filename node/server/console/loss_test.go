//go:build e2e

package console_test

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestOfficersAreToldOfARestore(t *testing.T) {
	f := browsertest.StartFederation(t, nodetest.Plan{
		Clusters: []nodetest.ClusterPlan{{
			Province:    "310000",
			Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: []string{"licence"}, Operated: true}},
		}},
	})
	n := f.Nodes()[0]
	operator := browsertest.AddToken(t, n, "duty", browsertest.AsOperator)
	officer := browsertest.AddToken(t, n, "li", f.Provinces["310000"].Authorities[0].Code)
	var backup bytes.Buffer
	trusttest.Must(n.Client.Snapshot(t.Context(), operator, &backup))
	trusttest.Must(0, n.Stop())
	trusttest.Must(node.Restore(
		trusttest.Must(config.Load(n.ConfigFile)),
		bytes.NewReader(backup.Bytes()),
		repair.RestoreOptions{Force: true, NoOtherProvince: true},
		slog.New(slog.DiscardHandler),
	))
	trusttest.Must(0, n.Start())
	trusttest.Must(0, nodetest.WaitForReady(t.Context(), n))

	duty := browsertest.Open(t, browsertest.ConsoleURL(n, "operate.html"))
	duty.SignIn(operator)
	duty.WaitForText(".todo", "可能已丢失")
	p := browsertest.Open(t, browsertest.ConsoleURL(n, "issue.html"))
	p.SignIn(officer)
	p.WaitForText(".loss", "可能已丢失")
	p.AssertScreenAccessibleAndErrorFree("issue-loss")

	trusttest.Must(n.Client.AcknowledgeLoss(
		t.Context(),
		operator,
		trusttest.Must(n.Client.LossReport(t.Context(), operator)).Finished,
	))
	p.WaitFor(`(await import("/console/lib/shell.js").then((m) => m.watchNode()), !audit.find(".loss", "可能已丢失"))`)
}
