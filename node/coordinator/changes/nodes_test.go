//go:build integration

package changes_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	centre   trust.Province = "100000"
	shanghai trust.Province = "310000"
	zhejiang trust.Province = "330000"
)

var types = []string{"licence"}

// A country is 上海, which changes things, 浙江, which watches, and the centre.
type country struct {
	*nodetest.Federation
	t              *testing.T
	ctx            context.Context
	home, observer *nodetest.Node
	homeProvince   *trusttest.Province // 上海
}

func startCountry(t *testing.T, ctx context.Context) *country {
	f := nodetest.StartForTest(t, ctx, nodetest.Plan{
		FakeProvinces: []trust.Province{centre},
		Clusters: []nodetest.ClusterPlan{
			{Province: shanghai, Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: types}}},
			{Province: zhejiang},
		},
	})
	c := &country{f, t, ctx, f.Clusters[0].Nodes[0], f.Clusters[1].Nodes[0], f.Provinces[shanghai]}
	addNamedAnchor(f.Provinces[centre], "mps", "公安部")
	c.assertNoError(f.PublishAll(ctx))
	for _, code := range []trust.Province{centre, shanghai, zhejiang} {
		c.waitForLatestList(c.observer, code)
	}

	return c
}

func (c *country) assertNoError(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// addNamedAnchor adds an anchor to p's next list. Its grant starts now.
func addNamedAnchor(p *trusttest.Province, id, name string) *list.Anchor {
	p.AddAuthority(trusttest.AuthorityConfig{ID: id, Types: types})
	a := &p.NewAnchors[len(p.NewAnchors)-1]
	a.Name = name
	a.Since = trust.TimeOf(time.Now())
	return a
}

func (c *country) waitForChanges(
	n *nodetest.Node,
	code trust.Province,
	done func(api.CountryChanges) bool,
) (got api.CountryChanges) {
	c.t.Helper()
	var last error
	err := nodetest.WaitFor(c.ctx, "the changes", func() (bool, error) {
		got, last = n.Client.CountryChanges(c.ctx, code)
		return last == nil && done(got), nil
	})
	if err != nil {
		c.t.Fatalf("%v; %s answers %+v, %v", err, n.Name, got, last)
	}

	return got
}

// waitForLatestList waits until n has examined the latest list of a member.
func (c *country) waitForLatestList(n *nodetest.Node, code trust.Province) api.CountryChanges {
	c.t.Helper()
	lists := c.Provinces[code].Lists
	return c.waitForChanges(n, code, func(got api.CountryChanges) bool {
		return len(got.History) > 0 && got.History[0].Digest == lists[len(lists)-1].Digest
	})
}

// publishAndExamine publishes the next list of 上海, and returns the changes that 浙江 reports.
func (c *country) publishAndExamine(change func(police *list.Anchor)) api.CountryChanges {
	c.t.Helper()
	l := c.homeProvince.DraftList()
	if change != nil {
		police := &l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == "police" })]
		police.StatusKeys = slices.Clone(police.StatusKeys)
		change(police)
	}

	c.assertNoError(c.Publish(c.ctx, l))
	return c.waitForLatestList(c.observer, shanghai)
}

func (c *country) revokeLicences(a *trusttest.Authority, n int) {
	c.t.Helper()
	events := make([]statuslog.Event, n)
	for i := range events {
		events[i] = trusttest.Event(trusttest.Handle{byte(a.Number), byte(i), 1}, statuslog.StatusRevoked)
	}

	_, err := c.home.Client.PushBatchAndWait(c.ctx, a.Token, a.NextBatch(events...))
	c.assertNoError(err)
}

func kindsOf(got api.CountryChanges) string {
	var kinds []string
	for _, w := range got.Warnings {
		kinds = append(kinds, string(w.Kind))
	}

	return strings.Join(kinds, " ")
}

// Another province observes Shanghai. A hundred revocations, a new authority and a key renewal cause no
// warning. The 101st revocation, a ministry's name, a backdated grant and a key that is ended
// retroactively cause one each. The warnings reach the metrics and the overview, and survive a restart.
func TestHonestWorkAndThenEveryWarning(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		c := startCountry(t, ctx)
		police := c.homeProvince.Authorities[0]
		c.revokeLicences(police, 100)
		addNamedAnchor(c.homeProvince, "school", "上海市教育委员会")
		c.publishAndExamine(func(a *list.Anchor) { // an ordinary renewal of the status key
			a.StatusKeys[0].Until = new(uint64(2))
			a.StatusKeys = append(a.StatusKeys, list.StatusKey{Key: trusttest.NewKey().Public()})
		})

		all := c.waitForChanges(c.observer, "", func(got api.CountryChanges) bool { return got.Behind == nil })
		if len(all.Warnings) != 0 {
			t.Fatalf("warnings after honest work = %+v, want none", all.Warnings)
		}

		if got := len(all.History); got != 4 {
			t.Fatalf("lists in the history = %v, want 4", got)
		}

		if !strings.Contains(fmt.Sprint(all.History), "上海市教育委员会") {
			t.Fatalf("history = %+v, want it to name the new authority", all.History)
		}

		c.revokeLicences(police, 1)
		warnsOfRevocations := func(got api.CountryChanges) bool { return kindsOf(got) == "revocations" }
		c.waitForChanges(c.observer, shanghai, warnsOfRevocations)
		addNamedAnchor(c.homeProvince, "fake", "公安部")
		got := c.publishAndExamine(func(a *list.Anchor) {
			a.Since -= 90 * trusttest.Day
			a.StatusKeys[0].Until = new(uint64(1))
		})
		if kindsOf(got) != "foreign-name backdated closed-key revocations" {
			t.Fatalf("warnings = %+v, want one of each kind", got.Warnings)
		}

		if got.History[0].Warnings != 3 {
			t.Fatalf("warnings about the newest list = %d, want 3", got.History[0].Warnings)
		}

		w := got.Warnings[0]
		if !strings.Contains(w.Text.ZH, "名称“公安部”") {
			t.Errorf("text = %q, want it to name the ministry", w.Text.ZH)
		}

		if w.List != 3 {
			t.Errorf("list = %d, want 3", w.List)
		}

		if !w.Recent {
			t.Errorf("warning = %+v, want it to be recent", w)
		}

		if w.Before == nil || w.Before.Leaves != 2 {
			t.Errorf("rollback point = %+v, want 2 leaves", w.Before)
		}

		metrics, err := c.observer.Client.FetchRaw(c.ctx, "/metrics")
		want := `hutong_change_warnings{kind="foreign-name",province="310000"} 1`
		if err != nil || !strings.Contains(string(metrics), want) {
			t.Errorf("the metrics are missing %s: %v", want, err)
		}

		c.assertNoError(nodetest.WaitFor(c.ctx, "the warning is due", func() (bool, error) {
			state, err := c.observer.Client.FetchRaw(c.ctx, "/v1/country")
			return strings.Contains(string(state), "名称“公安部”"), err
		}))

		c.assertNoError(c.observer.Stop())
		c.assertNoError(c.observer.Start())
		again := c.waitForChanges(c.observer, shanghai, func(got api.CountryChanges) bool { return got.Behind == nil })
		if !reflect.DeepEqual(again, got) {
			t.Errorf("after a restart: %+v, want %+v", again, got)
		}

		for _, code := range []trust.Province{"990000", "340000", "../x"} {
			if _, err := c.observer.Client.CountryChanges(c.ctx, code); err == nil {
				t.Errorf("CountryChanges(%q) succeeds", code)
			}
		}
	})
}

// A node that has to rebuild its history still warns about an anchor that a later list removed.
func TestRemovedAnchorStaysInTheHistory(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		c := startCountry(t, ctx)
		p := c.Provinces[centre]
		first := p.Lists[0].Anchors
		addNamedAnchor(p, "fake", "浙江省公安厅")
		c.assertNoError(c.Publish(c.ctx, p.DraftList()))
		c.waitForLatestList(c.observer, centre)
		c.assertNoError(c.observer.Stop())
		for range 30 {
			p.NextList(func(l *list.List) { l.Anchors = first })
		}

		c.SignHead(p, nil)
		otherLayout := []byte(`{"history":[{"lines":[]}]}`)
		historyFile := filepath.Join(c.observer.DataDir(), "changes", string(centre))
		c.assertNoError(os.WriteFile(historyFile, otherLayout, 0o600))
		c.assertNoError(c.observer.Start())

		got := c.waitForLatestList(c.observer, centre)
		if kindsOf(got) != "foreign-name closed-key" {
			t.Errorf("warnings = %+v, want those about the anchor and its removal", got.Warnings)
		}

		if len(got.History) != 3 {
			t.Fatalf("lists in the history = %d, want 3", len(got.History))
		}

		if got.History[0].Skipped != 29 {
			t.Errorf("skipped lists = %d, want 29", got.History[0].Skipped)
		}
	})
}
