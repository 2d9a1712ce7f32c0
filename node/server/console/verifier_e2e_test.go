//go:build e2e && !verifier

package console_test

import (
	"testing"

	"github.com/hutong-project/hutong/node/server/console"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

func TestPatrolWithoutVerifier(t *testing.T) {
	browsertest.Require(t)
	t.Setenv(console.BuilderVariable, "")
	f := browsertest.Start(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: "310000"}}})
	p := browsertest.Open(t, browsertest.URL(f.Nodes()[0], "patrol.html"))
	for _, want := range []string{"不含离线核验程序", generateCommand, buildCommand} {
		p.WaitText("#result", want)
	}
	p.Audit("patrol-no-verifier")
}
