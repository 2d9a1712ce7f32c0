package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

const statusList = "https://status.example/1"

// statusListOf returns a list of 16 slots with status s in slot 3.
func statusListOf(issued trust.Time, s tokenstatus.Status) *tokenstatus.List {
	l := &tokenstatus.List{Address: statusList, Issued: issued, TTL: time.Hour, Bits: 2, Packed: make([]byte, 4)}
	l.Set(3, s)
	return l
}

// place3 returns a node's status of slot 3, or 255 if it has no list.
func place3(t *testing.T, m *node) tokenstatus.Status {
	t.Helper()
	d := m.Reading()
	defer d.Close()
	l, err := d.StatusList(own, statusList)
	if err != nil {
		t.Fatal(err)
	}
	if l == nil {
		return 255
	}
	return consensustest.Must(l.At(3))
}

// A restored cluster has the backup's status lists without contacting their issuers.
func TestStatusListsInABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		l := c.world.Provinces[own].NextList(func(l *list.List) { l.Anchors[1].StatusLists = []list.StatusList{{URI: statusList}} })
		if err := c.leader().PublishList(t.Context(), l.Raw); err != nil {
			t.Fatal(err)
		}
		raw := consensustest.Must(statusListOf(now(), tokenstatus.Suspended).JWT(tokenstatus.SM2Signer(consensustest.Key(string(own) + " police certificate"))))
		if err := c.leader().AdoptStatusList(t.Context(), own, statusList, raw); err != nil {
			t.Fatal(err)
		}
		saved := backupOf(t, c.nodes[0])
		c.stop(c.nodes[0])
		restored := c.twin(1, saved, repair.RestoreOptions{NoOtherProvince: true}, nil)
		for _, when := range []string{"after a restore", "after the restored cluster has settled"} {
			if got := place3(t, restored.nodes[0]); got != tokenstatus.Suspended {
				t.Errorf("%s the place has status %d, want %d", when, got, tokenstatus.Suspended)
			}
			restored.awaitRecovery()
		}
	})
}

// TestStatusLists: a cluster keeps the newest copy that the trust list names and its issuer signed, on every node alike, over restarts and until
// the trust list drops it.
func TestStatusLists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		c.begin()
		p := c.world.Provinces[own]
		police, stranger := consensustest.Key(string(own)+" police certificate"), consensustest.Key("stranger")
		name := func(lists ...list.StatusList) {
			t.Helper()
			time.Sleep(time.Second)
			l := p.NextList(func(l *list.List) { l.Anchors[1].StatusLists = lists })
			if err := c.leader().PublishList(t.Context(), l.Raw); err != nil {
				t.Fatal(err)
			}
		}
		adopt := func(key *sm2sig.PrivateKey, write func(tokenstatus.Signer) ([]byte, error)) trust.RefusalCode {
			t.Helper()
			return codeOf(c.follower().AdoptStatusList(t.Context(), own, statusList, consensustest.Must(write(tokenstatus.SM2Signer(key)))))
		}

		at := now()
		if code := adopt(police, statusListOf(at, 0).JWT); code != trust.Incomplete {
			t.Errorf("a list that no anchor names: %q, want %q", code, trust.Incomplete)
		}
		name(list.StatusList{URI: statusList})
		for _, step := range []struct {
			name string
			list *tokenstatus.List
			cwt  bool
			key  *sm2sig.PrivateKey
			want trust.RefusalCode
			says tokenstatus.Status
		}{
			{"signed by somebody else", statusListOf(at, 0), false, stranger, trust.BadSignature, 255},
			{"of tomorrow", statusListOf(at+86400, 0), false, police, trust.FromFuture, 255},
			{"that ended", func() *tokenstatus.List { l := statusListOf(at-7200, 0); l.Expires = at - 3600; return l }(), false, police, trust.Expired, 255},
			{"the first", statusListOf(at, tokenstatus.Suspended), false, police, "", tokenstatus.Suspended},
			{"the same as CWT", statusListOf(at, tokenstatus.Suspended), true, police, "", tokenstatus.Suspended},
			{"of the same moment as CWT, where the place is valid", statusListOf(at, tokenstatus.Valid), true, police, trust.Equivocation, tokenstatus.Suspended},
			{"a newer one", statusListOf(at+1, tokenstatus.Valid), false, police, "", tokenstatus.Valid},
			{"the first again", statusListOf(at, tokenstatus.Suspended), false, police, trust.Rollback, tokenstatus.Valid},
			{"of the same moment as CWT, where the place is revoked", statusListOf(at+1, tokenstatus.Invalid), true, police, "", tokenstatus.Invalid},
			{"of the same moment as JWT, where the place is valid", statusListOf(at+1, tokenstatus.Valid), false, police, trust.Equivocation, tokenstatus.Invalid},
		} {
			write := step.list.JWT
			if step.cwt {
				write = step.list.CWT
			}
			if code := adopt(step.key, write); code != step.want {
				t.Errorf("a list %s: %q, want %q", step.name, code, step.want)
			}
			if got := place3(t, c.leader()); got != step.says {
				t.Errorf("after a list %s the place has status %d, want %d", step.name, got, step.says)
			}
		}
		c.checkEqual()
		for _, m := range c.nodes {
			c.stop(m)
			c.start(m)
		}
		c.settle()
		for _, m := range c.nodes {
			if got := place3(t, m); got != tokenstatus.Invalid {
				t.Errorf("%s says %d after a restart, want %d", m.cfg.NodeID, got, tokenstatus.Invalid)
			}
		}

		// After a key change the old key's lists are invalid, and the new key's lists are accepted whatever their time.
		name(list.StatusList{URI: statusList, Keys: [][]byte{{1}, stranger.Public().Bytes()}})
		if got := place3(t, c.leader()); got != 255 {
			t.Errorf("a list signed by a key that was dropped says %d, want that none is held", got)
		}
		if code := adopt(stranger, statusListOf(at, tokenstatus.Valid).CWT); code != "" {
			t.Errorf("a list of the new key: %q, want none", code)
		}
		if got := place3(t, c.leader()); got != tokenstatus.Valid {
			t.Errorf("the list of the new key says %d, want %d", got, tokenstatus.Valid)
		}
		name()
		if err := c.leader().DropStatusLists(t.Context()); err != nil {
			t.Fatal(err)
		}
		if raw, _, err := c.leader().StatusListRaw(own, statusList); raw != nil || err != nil {
			t.Errorf("%d bytes are held of a list that no anchor names any more, %v", len(raw), err)
		}
		c.checkEqual()
	})
}
