//go:build e2e

package console_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	shanghai  trust.Province = "310000"
	guangdong trust.Province = "440000"
	sichuan   trust.Province = "510000"
	guizhou   trust.Province = "520000"
	qinghai   trust.Province = "630000"

	countryMarkup = "<img src=x><b>某局</b>"
)

// A country has 34 members. Shanghai has a real node, and the test signs for the others.
type country struct {
	*nodetest.Federation
	node          *nodetest.Node
	fakeProvinces []trust.Province
}

func startCountry(t *testing.T) *country {
	fakeProvinces := slices.DeleteFunc(identifier.Provinces(), func(p trust.Province) bool {
		return p == shanghai || p == identifier.CentralBodies
	})

	policy := national.DefaultPolicy()

	// no head grows stale while the test runs
	policy.Clocks.HeadInterval = 2
	policy.Clocks.MaxHeadAge = 3600
	f := browsertest.StartFederation(t, nodetest.Plan{
		Clusters:      []nodetest.ClusterPlan{{Province: shanghai}},
		FakeProvinces: fakeProvinces,
		Policy:        policy,
	})
	c := &country{Federation: f, node: f.Nodes()[0], fakeProvinces: fakeProvinces}
	c.NextNational(func(l *national.List) {
		l.Catalogue = national.Catalogue{
			{
				Code:      "test-birth",
				NameZH:    "出生医学证明",
				NameEN:    "Birth certificate",
				DefinedBy: "国家卫生健康委员会",
				Sensitive: true,
			},
			{
				Code:      "test-driving",
				NameZH:    "机动车驾驶证",
				NameEN:    "Driving licence",
				DefinedBy: "公安部",
				Kind:      "驾驶证",
			},
			{
				Code:      "test-food",
				NameZH:    "食品经营许可证",
				NameEN:    "Food business licence",
				DefinedBy: "国家市场监督管理总局",
			},
		}
	})

	c.publishNational(t)
	for i, code := range append([]trust.Province{shanghai}, fakeProvinces...) {
		p := c.Provinces[code]
		p.ListLifetime = 60 * trusttest.Day
		c.addAuthority(p, "police", p.Entry.NameZH+"公安局", "test-driving")
		if i%3 == 0 {
			c.addAuthority(p, "health", p.Entry.NameZH+"卫生健康委员会", "test-birth")
		}
	}

	for n := 1; n <= 300; n++ {
		name := fmt.Sprintf("成都市第%d区公安分局", n)
		c.addAuthority(c.Provinces[sichuan], fmt.Sprintf("market-%03d", n), name, "test-driving")
	}

	if err := c.PublishAll(t.Context()); err != nil {
		t.Fatal(err)
	}

	c.waitForLists(t)
	return c
}

// addAuthority adds an authority to the next trust list of p. Its grant starts now.
func (c *country) addAuthority(p *trusttest.Province, id, name, credentialType string) {
	p.AddAuthority(trusttest.AuthorityConfig{ID: id, Types: []string{credentialType}})
	a := &p.NewAnchors[len(p.NewAnchors)-1]
	a.Name = name
	a.Since = c.Now()
	a.StatusCoverage = list.Coverage{Kind: list.CoverageLog, Since: c.Now()}
}

// publishTrustList publishes the next trust list of p, and waits until the node has it.
func (c *country) publishTrustList(t *testing.T, p *trusttest.Province) {
	t.Helper()
	if err := c.Publish(t.Context(), p.DraftList()); err != nil {
		t.Fatal(err)
	}

	c.waitForLists(t)
}

func (c *country) waitForLists(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	if err := c.WaitForLists(ctx, c.node); err != nil {
		t.Fatal(err)
	}
}

// publishNational publishes the latest national list. All fake provinces but those in except then sign a
// head that names it.
func (c *country) publishNational(t *testing.T, except ...trust.Province) {
	t.Helper()
	if err := c.PublishNational(t.Context()); err != nil {
		t.Fatal(err)
	}

	for _, code := range c.fakeProvinces {
		if !slices.Contains(except, code) {
			c.SignHead(c.Provinces[code], nil)
		}
	}
}

// memberEntry returns the entry of a member in a list that is being edited.
func memberEntry(l *national.List, code trust.Province) *national.Province {
	return &l.Provinces[slices.IndexFunc(l.Provinces, func(p national.Province) bool { return p.Code == code })]
}

const countryRefresh = `import("/console/country/main.js").then((m) => m.refresh())`

// refreshUntilText refreshes the page until a visible element that matches selector contains text.
func refreshUntilText(p *browsertest.Page, selector, text string) {
	p.WaitFor(fmt.Sprintf(`audit.find(%q, %q) || (await %s, false)`, selector, text, countryRefresh))
}

// openScreen opens a screen.
func openScreen(p *browsertest.Page, fragment string) {
	p.Eval(
		fmt.Sprintf(
			`new Promise((done) => location.hash.slice(1) === %[1]q ? done() : (addEventListener("hashchange", () => done()), location.hash = %[1]q))`,
			fragment),
		nil,
	)
}
