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
	t           *testing.T
	ctx         context.Context
	home, other *nodetest.Node
	p           *trusttest.Province // 上海
}

func start(t *testing.T, ctx context.Context) *country {
	f := nodetest.StartForTest(t, ctx, nodetest.Plan{
		FakeProvinces: []trust.Province{centre},
		Clusters: []nodetest.ClusterPlan{
			{Province: shanghai, Authorities: []trusttest.AuthorityConfig{{ID: "police", Types: types}}},
			{Province: zhejiang},
		},
	})
	c := &country{f, t, ctx, f.Clusters[0].Nodes[0], f.Clusters[1].Nodes[0], f.Provinces[shanghai]}
	name(f.Provinces[centre], "mps", "公安部")
	c.check(f.PublishAll(ctx))
	for _, code := range []trust.Province{centre, shanghai, zhejiang} {
		c.examined(c.other, code)
	}

	return c
}

func (c *country) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// name adds an anchor to p's next list. Its grant starts now.
func name(p *trusttest.Province, id, name string) *list.Anchor {
	p.AddAuthority(trusttest.AuthorityConfig{ID: id, Types: types})
	a := &p.NewAnchors[len(p.NewAnchors)-1]
	a.Name = name
	a.Since = trust.TimeOf(time.Now())
	return a
}

func (c *country) await(
	n *nodetest.Node,
	code trust.Province,
	done func(api.CountryChanges) bool,
) (got api.CountryChanges) {
	c.t.Helper()
	var last error
	err := nodetest.WaitUntil(c.ctx, "the changes", func() (bool, error) {
		got, last = n.Client.CountryChanges(c.ctx, code)
		return last == nil && done(got), nil
	})
	if err != nil {
		c.t.Fatalf("%v; %s answers %+v, %v", err, n.Name, got, last)
	}

	return got
}

// examined waits until n has examined the latest list of a member.
func (c *country) examined(n *nodetest.Node, code trust.Province) api.CountryChanges {
	c.t.Helper()
	lists := c.Provinces[code].Lists
	return c.await(n, code, func(got api.CountryChanges) bool {
		return len(got.History) > 0 && got.History[0].Digest == lists[len(lists)-1].Digest
	})
}

// publish publishes the next list of 上海, and returns what 浙江 makes of it.
func (c *country) publish(change func(police *list.Anchor)) api.CountryChanges {
	c.t.Helper()
	l := c.p.DraftList()
	if change != nil {
		police := &l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == "police" })]
		police.StatusKeys = slices.Clone(police.StatusKeys)
		change(police)
	}

	c.check(c.Publish(c.ctx, l))
	return c.examined(c.other, shanghai)
}

func (c *country) revoke(a *trusttest.Authority, n int) {
	c.t.Helper()
	events := make([]statuslog.Event, n)
	for i := range events {
		events[i] = trusttest.Event(trusttest.Handle{byte(a.Number), byte(i), 1}, statuslog.StatusRevoked)
	}

	_, err := c.home.Client.PushBatchAndWait(c.ctx, a.Token, a.NextBatch(events...))
	c.check(err)
}

func kindsOf(got api.CountryChanges) string {
	var kinds []string
	for _, w := range got.Warnings {
		kinds = append(kinds, string(w.Kind))
	}

	return strings.Join(kinds, " ")
}

func TestHonestWorkAndThenEveryWarning(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		c := start(t, ctx)
		police := c.p.Authorities[0]
		c.revoke(police, 100)
		name(c.p, "school", "上海市教育委员会")
		c.publish(func(a *list.Anchor) { // an ordinary renewal of the status key
			a.StatusKeys[0].Until = new(uint64(2))
			a.StatusKeys = append(a.StatusKeys, list.StatusKey{Key: trusttest.NewKey().Public()})
		})

		all := c.await(c.other, "", func(got api.CountryChanges) bool { return got.Behind == nil })
		if len(all.Warnings) != 0 ||
			len(all.History) != 4 ||
			!strings.Contains(fmt.Sprint(all.History), "上海市教育委员会") {
			t.Fatalf("after honest work: %+v, want four lists and no warning", all)
		}

		c.revoke(police, 1)
		c.await(c.other, shanghai, func(got api.CountryChanges) bool { return kindsOf(got) == "revocations" })
		name(c.p, "fake", "公安部")
		got := c.publish(func(a *list.Anchor) {
			a.Since -= 90 * trusttest.Day
			a.StatusKeys[0].Until = new(uint64(1))
		})
		if kindsOf(got) != "foreign-name backdated closed-key revocations" || got.History[0].Warnings != 3 {
			t.Fatalf("warnings = %+v, want one of each kind", got.Warnings)
		}

		w := got.Warnings[0]
		if !strings.Contains(w.Text.ZH, "名称“公安部”") ||
			w.List != 3 ||
			!w.Recent ||
			w.Before == nil ||
			w.Before.Leaves != 2 {
			t.Errorf("the first warning = %+v, with the rollback point %+v", w, w.Before)
		}

		metrics, err := c.other.Client.FetchRaw(c.ctx, "/metrics")
		want := `hutong_change_warnings{kind="foreign-name",province="310000"} 1`
		if err != nil || !strings.Contains(string(metrics), want) {
			t.Errorf("the metrics are missing %s: %v", want, err)
		}

		c.check(nodetest.WaitUntil(c.ctx, "the warning is due", func() (bool, error) {
			state, err := c.other.Client.FetchRaw(c.ctx, "/v1/country")
			return strings.Contains(string(state), "名称“公安部”"), err
		}))

		c.check(c.other.Stop())
		c.check(c.other.Start())
		again := c.await(c.other, shanghai, func(got api.CountryChanges) bool { return got.Behind == nil })
		if !reflect.DeepEqual(again, got) {
			t.Errorf("after a restart: %+v, want %+v", again, got)
		}

		for _, code := range []trust.Province{"990000", "340000", "../x"} {
			if _, err := c.other.Client.CountryChanges(c.ctx, code); err == nil {
				t.Errorf("CountryChanges(%q) succeeds", code)
			}
		}
	})
}

// The anchor is gone before the node examines it: here because the node has lost its file, which it
// may also do at any time.
func TestRemovedAnchorStaysInTheHistory(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		c := start(t, ctx)
		p := c.Provinces[centre]
		first := p.Lists[0].Anchors
		name(p, "fake", "浙江省公安厅")
		c.check(c.Publish(c.ctx, p.DraftList()))
		c.examined(c.other, centre)
		c.check(c.other.Stop())
		for range 30 {
			p.NextList(func(l *list.List) { l.Anchors = first })
		}

		c.SignHead(p, nil)
		otherLayout := []byte(`{"history":[{"lines":[]}]}`)
		c.check(os.WriteFile(filepath.Join(c.other.DataDir(), "changes", string(centre)), otherLayout, 0o600))
		c.check(c.other.Start())

		got := c.examined(c.other, centre)
		if kindsOf(got) != "foreign-name closed-key" || len(got.History) != 3 || got.History[0].Skipped != 29 {
			t.Errorf("got %+v, want warnings of the anchor and its removal, and three lists with a gap of 29", got)
		}
	})
}
