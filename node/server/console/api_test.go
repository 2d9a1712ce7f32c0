//go:build e2e

package console_test

import (
	"testing"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
)

func TestAPIReference(t *testing.T) {
	f := browsertest.StartFederation(t, nodetest.Plan{Clusters: []nodetest.ClusterPlan{{Province: "440000"}}})
	p := browsertest.Open(t, browsertest.ConsoleURL(f.Nodes()[0], "api.html#post-verify"))
	p.WaitForText("details[open]", "application/ofd")
	p.WaitForText("details[open] summary", "（稳定）")
	p.WaitForText("details[open]", "The time at which to judge the credential.")

	// Every operation and type has an entry, and every link leads to one.
	p.WaitFor(`await fetch("/v1/openapi.json").then((r) => r.json()).then((d) => d.openapi === "3.1.0" &&
		new Set([...document.querySelectorAll("details")].map((e) => e.id)).size ===
		Object.values(d.paths).flatMap(Object.keys).length + Object.keys(d.components.schemas).length)`)
	p.WaitFor(`[...document.querySelectorAll("details a")].every((a) => document.querySelector(a.hash))`)

	p.Fill("#filter", "no such thing")
	p.WaitForText("#nothing", "没有找到")
	p.Fill("#filter", "/v1/status-")
	p.Press("POST /v1/status-batches")
	p.WaitForText("details[open]", "Idempotency-Key")
	p.Press("Events")
	p.WaitForText("#Events[open]", "authority")
	p.AssertScreenAccessibleAndErrorFree("api")
}
