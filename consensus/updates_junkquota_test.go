//go:build integration

package consensus

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/accept"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An attacker with the head key can fill a log with unsigned or repeated leaves, so a quota limits
// them. Leaves that an authority signed are accepted even if they no longer have an effect.
func TestLogIsNotFilledWithTheHeadKeyAlone(t *testing.T) {
	const listedStatusKey = ""
	originalQuota := accept.UnauthenticatedQuotaBytes
	accept.UnauthenticatedQuotaBytes = 20 << 10
	defer func() { accept.UnauthenticatedQuotaBytes = originalQuota }()

	const leafCount = 200 // leaves, of about 300 bytes
	signBatch := func(p *consensustest.Province, key string, i int) []byte {
		b := statuslog.Batch{
			Province:  p.Code,
			Authority: consensustest.Police,
			Number:    uint64(i + 1),
			Time:      now(),
			Events:    []statuslog.Event{consensustest.Revocation(fmt.Sprint("more ", i))},
		}
		signer := p.StatusKey()
		if key != listedStatusKey {
			signer = consensustest.Key(key)
		}

		return consensustest.Must(b.Sign(signer))
	}

	for _, test := range []struct {
		name      string
		nextBatch func(p *consensustest.Province, i int) []byte
		want      trust.RefusalCode
	}{
		{
			"leaves of the attacker's own key",
			func(p *consensustest.Province, i int) []byte { return signBatch(p, "thief", i) },
			trust.UnauthenticatedLeaves,
		},
		{"a signature that does not verify", func(p *consensustest.Province, i int) []byte {
			signed := signBatch(p, listedStatusKey, i)
			signed[len(signed)-1] ^= 1
			return signed
		}, trust.UnauthenticatedLeaves},
		{"batches that the log has, again and again", func(p *consensustest.Province, i int) []byte {
			return consensustest.Must(statuslog.ReadLeaf(p.Leaves[i%leafCount])).RawBatch
		}, trust.UnauthenticatedLeaves},
		{"one new batch, again and again", func(p *consensustest.Province, i int) []byte {
			if i == 0 {
				return signBatch(p, listedStatusKey, leafCount)
			}

			return consensustest.Must(statuslog.ReadLeaf(p.Leaves[leafCount])).RawBatch
		}, trust.UnauthenticatedLeaves},
		{
			"batches of a key whose time has ended",
			func(p *consensustest.Province, i int) []byte { return signBatch(p, listedStatusKey, leafCount+i) },
			"",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 1, defaultConfig)
				c.publishInitialLists()
				p := c.world.Provinces[foreign]
				l := p.NextList(func(l *list.List) {
					l.Anchors[policeAnchor].StatusKeys[0].Until = new(uint64(leafCount))
				})

				for i := range leafCount {
					p.Append(now(), signBatch(p, listedStatusKey, i))
				}

				p.NextHead(now(), nil)
				m := c.leader()
				if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
					t.Fatal(err)
				}

				time.Sleep(time.Second)
				for i := range leafCount {
					p.Append(now(), test.nextBatch(p, i))
				}

				p.NextHead(now(), nil)
				u := newUpdateFromLeaf(p, noList, leafCount)
				if got := refusalCode(m.AcceptUpdate(t.Context(), u)); got != test.want {
					t.Errorf("AcceptUpdate() = %q, want %q", got, test.want)
				}

				if test.want == "" {
					return
				}

				if got := refusalCode(m.StageLeaves(t.Context(), u)); got != test.want {
					t.Errorf("StageLeaves() = %q, want %q", got, test.want)
				}

				v := m.View().Provinces[foreign]
				if v.Log.Size != leafCount {
					t.Errorf("log size = %v, want %v", v.Log.Size, leafCount)
				}

				if v.StagedLog.Size != 0 {
					t.Errorf("staged log size = %d, want 0", v.StagedLog.Size)
				}

				few := withLeafRange(u, p, leafCount, leafCount+10)
				if err := m.StageLeaves(t.Context(), few); err != nil {
					t.Errorf("StageLeaves(a few) = %v, want them taken", err)
				}
			})
		})
	}
}
