package accept

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The quota limits the bytes of a province's leaves that no authority has signed. One province uses
// it up at time 1000. It refills by quotaRefillRate bytes a second, and other provinces are not
// affected.
func TestUnauthenticatedQuota(t *testing.T) {
	var quota unauthenticatedQuota
	if err := quota.charge(foreign, UnauthenticatedQuotaBytes, 1000); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		code  trust.Province
		bytes int64
		at    trust.Time
		want  trust.RefusalCode
	}{
		{code: foreign, bytes: 1, at: 1000, want: trust.UnauthenticatedLeaves},
		{code: local, bytes: 1, at: 1000, want: accepted},
		{code: foreign, bytes: 10*quotaRefillRate + 1, at: 1010, want: trust.UnauthenticatedLeaves},
		{code: foreign, bytes: 10 * quotaRefillRate, at: 1010, want: accepted},
		{code: foreign, bytes: 1, at: 1009, want: trust.UnauthenticatedLeaves}, // a clock that went back
	} {
		if got := refusalCode(quota.charge(test.code, test.bytes, test.at)); got != test.want {
			t.Errorf("charge(%s, %d) at %d = %q, want %q", test.code, test.bytes, test.at, got, test.want)
		}
	}
}

// The quota is used up, so any leaf that counts against it causes a refusal.
func TestWhatCountsAgainstTheQuota(t *testing.T) {
	replayLastLeaf := func(c *cluster) {
		c.foreign.Append(now, must(statuslog.ReadLeaf(c.foreign.Leaves[len(c.foreign.Leaves)-1])).RawBatch)
	}

	for _, test := range []struct {
		name      string
		extendLog func(*cluster)
		want      trust.RefusalCode
	}{
		{"a genuine revocation", func(c *cluster) { c.revoke("a", c.foreign.StatusKey()) }, accepted},
		{"a forged batch", func(c *cluster) { c.revoke("a", attackerKey) }, trust.UnauthenticatedLeaves},
		{"a replay of a stored batch", replayLastLeaf, trust.UnauthenticatedLeaves},
		{
			"a replay behind a genuine revocation",
			func(c *cluster) {
				c.revoke("a", c.foreign.StatusKey())
				c.foreign.Append(now, must(statuslog.ReadLeaf(c.foreign.Leaves[0])).RawBatch)
			},
			trust.UnauthenticatedLeaves,
		},
		{
			"a new batch twice",
			func(c *cluster) {
				c.revoke("a", c.foreign.StatusKey())
				replayLastLeaf(c)
			},
			trust.UnauthenticatedLeaves,
		},
		{
			"a batch of an old key in the first head of an epoch",
			func(c *cluster) {
				c.revoke("a", attackerKey)
				c.changeEntry(foreign, func(e *national.Province) {
					e.Epoch = 2
					e.LogState = &c.foreign.Heads[0].Log
				})
				c.foreign.NextList(func(l *list.List) {
					l.Epoch = 2
					l.Number = 1
					l.Previous = trust.Digest{}
				})
			},
			accepted,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newClusterWithHead(t)
			must(0, c.unauthenticatedQuota.charge(foreign, UnauthenticatedQuotaBytes, now))
			test.extendLog(c)
			update := c.nextUpdate(c.foreign.Lists[len(c.foreign.Lists)-1], 1)

			c.assertOutcome(func() error { return c.acceptUpdate(update) }, test.want, test.want == accepted)
		})
	}
}

// The stored leaf that is sent again at its own position is not a replay.
func TestStagingChargesOnlyForgedLeavesOnce(t *testing.T) {
	c := newClusterWithHead(t)
	c.revoke("forged", attackerKey)
	must(0, c.stage(c.nextUpdate(nil, 0)))

	got, want := c.unauthenticatedQuota.usageByProvince[foreign].bytes, int64(len(c.foreign.Leaves[1]))
	if got != want {
		t.Errorf("charged %d bytes, want %d", got, want)
	}
}
