package consensus

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// noList stands for the trust list of an update that has none attached.
var noList *list.Document

// refusalCode returns the refusal's code, "" for nil and "error" for other errors.
func refusalCode(err error) trust.RefusalCode {
	if err == nil {
		return ""
	}

	if r, ok := trust.AsRefusal(err); ok {
		return r.Code
	}

	return "error"
}

func now() trust.Time { return trust.TimeOf(time.Now()) }

// newUpdateFromLeaf returns the update that the federation would deliver for p's last head, with
// the leaves starting at index from. The trust list l may be nil.
func newUpdateFromLeaf(p *consensustest.Province, l *list.Document, from uint64) registry.Update {
	h := p.Heads[len(p.Heads)-1]
	u := registry.Update{Province: p.Code, Head: h.Raw, FirstLeafIndex: from, Leaves: p.Leaves[from:h.Log.Size]}
	if l != nil {
		u.List = l.Raw
	}

	return u
}

// A follower accepts two consecutive updates of a foreign province and serves their content.
func TestAcceptUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		l := p.NextList(nil)
		event := consensustest.Revocation("a")
		p.Append(now(), p.SignBatch(1, event))
		p.NextHead(now(), nil)
		follower := c.follower()
		for range 2 { // the repetition has no effect
			if err := follower.AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
				t.Fatal(err)
			}
		}

		assertEventCount(t, follower, foreign, event, 1)
		time.Sleep(time.Second)
		p.Append(now(), p.SignBatch(2, consensustest.Revocation("b")))
		p.NextHead(now(), nil)
		if err := follower.AcceptUpdate(t.Context(), newUpdateFromLeaf(p, noList, 1)); err != nil {
			t.Fatal(err)
		}

		assertEventCount(t, follower, foreign, consensustest.Revocation("b"), 1)
		v := follower.View().Provinces[foreign]
		if v.Log.Size != 2 {
			t.Errorf("log size = %d, want 2", v.Log.Size)
		}

		if v.Log.Root != p.Tree.Root() {
			t.Errorf("log root = %v, want %v", v.Log.Root, p.Tree.Root())
		}

		if v.Head.Digest != p.Heads[1].Digest {
			t.Errorf("head digest = %v, want %v", v.Head.Digest, p.Heads[1].Digest)
		}

		leaves, err := follower.Leaves(foreign, 0, 100, ampleBytes)
		if err != nil || fmt.Sprint(leaves) != fmt.Sprint(p.Leaves) {
			t.Errorf("Leaves() = %d leaves, %v, want those of the province", len(leaves), err)
		}

		raw, err := follower.ListEnvelope(foreign, l.Digest)
		if err != nil || string(raw) != string(l.Raw) {
			t.Errorf("ListEnvelope() = %d bytes, %v, want the list as carried", len(raw), err)
		}

		c.assertStatesEqual()
	})
}

// assertEventCount checks how many events that are not void the log of p has about the subject of
// e.
func assertEventCount(t *testing.T, m *node, p trust.Province, e statuslog.Event, want int) {
	t.Helper()
	tx := m.ReadTx()
	defer tx.Close()

	got, err := tx.Events(p, anyAuthority, e.Kind, e.Subject)
	got = slices.DeleteFunc(slices.Clone(got), func(e statuslog.Entry) bool { return e.Void })
	if err != nil || len(got) != want {
		t.Errorf("Events(%s) on %s = %d events, %v, want %d", p, m.id, len(got), err, want)
	}
}

// Each bad update is refused with its reason and changes nothing; afterwards the good one is still
// accepted.
func TestAcceptUpdateRefuses(t *testing.T) {
	stranger := consensustest.Key("stranger")
	resign := func(h head.Head, k *sm2sig.PrivateKey) []byte { return consensustest.Must(h.Sign(k)) }
	cases := []struct {
		name   string
		want   trust.RefusalCode
		tamper func(c *cluster, p *consensustest.Province, good registry.Update) registry.Update
	}{
		{"no head", trust.Malformed, func(_ *cluster, _ *consensustest.Province, u registry.Update) registry.Update {
			u.Head = nil
			return u
		}},
		{
			"unknown province",
			trust.UnknownProvince,
			func(_ *cluster, _ *consensustest.Province, u registry.Update) registry.Update {
				u.Province = "990000"
				return u
			},
		},
		{
			"own province",
			trust.ForeignProvince,
			func(_ *cluster, _ *consensustest.Province, u registry.Update) registry.Update {
				u.Province = local
				return u
			},
		},
		{
			"head by a stranger",
			trust.UnknownKey,
			func(_ *cluster, p *consensustest.Province, u registry.Update) registry.Update {
				u.Head = resign(p.Heads[1].Head, stranger)
				return u
			},
		},
		{
			"head by a list key",
			trust.UnknownKey,
			func(_ *cluster, p *consensustest.Province, u registry.Update) registry.Update {
				u.Head = resign(p.Heads[1].Head, p.ListKey())
				return u
			},
		},
		{
			"head from the future",
			trust.FromFuture,
			func(_ *cluster, p *consensustest.Province, u registry.Update) registry.Update {
				h := p.Heads[1].Head
				h.Issued = now() + 3600
				u.Head = resign(h, p.HeadKey())
				return u
			},
		},
		{
			"head too far ahead",
			trust.FastForward,
			func(_ *cluster, p *consensustest.Province, u registry.Update) registry.Update {
				h := p.Heads[1].Head
				h.Sequence = 1 << 40
				u.Head = resign(h, p.HeadKey())
				return u
			},
		},
		{
			"head in another epoch",
			trust.WrongEpoch,
			func(_ *cluster, p *consensustest.Province, u registry.Update) registry.Update {
				h := p.Heads[1].Head
				h.Epoch = 2
				u.Head = resign(h, p.HeadKey())
				return u
			},
		},
		{
			"list that the head does not pin",
			trust.DigestMismatch,
			func(_ *cluster, p *consensustest.Province, u registry.Update) registry.Update {
				u.List = p.Lists[0].Raw
				return u
			},
		},
		{
			"list missing",
			trust.Incomplete,
			func(_ *cluster, _ *consensustest.Province, u registry.Update) registry.Update {
				u.List = nil
				return u
			},
		},
		{
			"list by a stranger",
			trust.ThresholdMissed,
			func(_ *cluster, p *consensustest.Province, u registry.Update) registry.Update {
				l := p.Lists[1].List
				u.List = consensustest.Must(l.Sign(stranger))
				return u
			},
		},
		{
			"list from the future",
			trust.FromFuture,
			func(_ *cluster, p *consensustest.Province, u registry.Update) registry.Update {
				l := p.Lists[1].List
				l.Issued += 3600
				raw := consensustest.Must(l.Sign(p.ListKey()))
				h := p.Heads[1].Head
				h.TrustList.Digest = consensustest.Must(list.Read(raw)).Digest
				u.List = raw
				u.Head = resign(h, p.HeadKey())
				return u
			},
		},
		{
			"leaf missing",
			trust.RootMismatch,
			func(_ *cluster, _ *consensustest.Province, u registry.Update) registry.Update {
				u.Leaves = u.Leaves[:len(u.Leaves)-1]
				return u
			},
		},
		{
			"leaf too many",
			trust.RootMismatch,
			func(_ *cluster, p *consensustest.Province, u registry.Update) registry.Update {
				u.Leaves = append(append([][]byte{}, u.Leaves...), u.Leaves[0])
				return u
			},
		},
		{
			"leaf changed",
			trust.RootMismatch,
			func(_ *cluster, p *consensustest.Province, u registry.Update) registry.Update {
				leaf := statuslog.Leaf{
					Position: 1,
					Recorded: now(),
					RawBatch: p.SignBatch(2, consensustest.Revocation("other")),
				}
				u.Leaves = [][]byte{leaf.Marshal()}
				return u
			},
		},
		{
			"gap before the leaves",
			trust.Incomplete,
			func(_ *cluster, _ *consensustest.Province, u registry.Update) registry.Update {
				u.FirstLeafIndex = 2
				return u
			},
		},
		{
			"leaf older than the head that was missing it",
			trust.Rollback,
			func(_ *cluster, p *consensustest.Province, u registry.Update) registry.Update {
				return withLeafRecordedAt(p, u, p.Heads[0].Issued-1)
			},
		},
		{
			"leaf younger than its head",
			trust.FromFuture,
			func(_ *cluster, p *consensustest.Province, u registry.Update) registry.Update {
				return withLeafRecordedAt(p, u, p.Heads[1].Issued+1)
			},
		},
	}

	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		first := p.NextList(nil)
		p.Append(now(), p.SignBatch(1, consensustest.Revocation("a")))
		p.NextHead(now(), nil)
		m := c.leader()
		if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, first)); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Minute)
		second := p.NextList(nil)
		p.Append(now(), p.SignBatch(2, consensustest.Revocation("b")))
		p.NextHead(now(), nil)
		good := newUpdateFromLeaf(p, second, 1)
		for _, tc := range cases {
			err := m.AcceptUpdate(t.Context(), tc.tamper(c, p, good))
			if got := refusalCode(err); got != tc.want {
				t.Errorf("AcceptUpdate(%s) = %v, want %s", tc.name, err, tc.want)
			}

			v := m.View().Provinces[foreign]
			if v.Head.Sequence != 1 {
				t.Fatalf("after AcceptUpdate(%s): head sequence = %d, want 1", tc.name, v.Head.Sequence)
			}

			if v.Log.Size != 1 {
				t.Fatalf("after AcceptUpdate(%s): log size = %d, want 1", tc.name, v.Log.Size)
			}

			if v.List.Digest != first.Digest {
				t.Fatalf("after AcceptUpdate(%s): trust list digest = %v, want %v",
					tc.name, v.List.Digest, first.Digest)
			}

			assertEventCount(t, m, foreign, consensustest.Revocation("other"), 0)
		}

		if err := m.AcceptUpdate(t.Context(), good); err != nil {
			t.Fatal(err)
		}

		got := refusalCode(m.AcceptUpdate(t.Context(), registry.Update{
			Province: foreign,
			Head:     p.Heads[0].Raw,
			List:     first.Raw,
		}))
		if got != trust.Rollback {
			t.Errorf("AcceptUpdate(the head before) = %q, want %q", got, trust.Rollback)
		}
	})
}

// withLeafRecordedAt changes the time of the update's only leaf, and signs a head that pins the
// changed leaf.
func withLeafRecordedAt(p *consensustest.Province, u registry.Update, recorded trust.Time) registry.Update {
	leaf := statuslog.Leaf{
		Position: 1,
		Recorded: recorded,
		RawBatch: p.SignBatch(2, consensustest.Revocation("b")),
	}.Marshal()
	tree := statuslog.NewTree()
	tree.Append(p.Leaves[0])
	tree.Append(leaf)
	h := p.Heads[1].Head
	h.Log.Root = tree.Root()
	u.Head = consensustest.Must(h.Sign(p.HeadKey()))
	u.Leaves = [][]byte{leaf}
	return u
}

// Every node stores two conflicting heads and keeps judging the province by the first.
func TestEquivocationIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		l := p.NextList(nil)
		first := p.NextHead(now(), nil)
		m := c.follower()
		if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
			t.Fatal(err)
		}

		other := first.Head
		other.Issued++
		time.Sleep(2 * time.Second)
		raw := consensustest.Must(other.Sign(p.HeadKey()))
		got := refusalCode(m.AcceptUpdate(t.Context(), registry.Update{Province: foreign, Head: raw}))
		if got != trust.Equivocation {
			t.Errorf("AcceptUpdate(another head 1) = %q, want %q", got, trust.Equivocation)
		}

		p.NextHead(now(), nil)
		if got := refusalCode(m.AcceptUpdate(t.Context(), newFullUpdate(p, noList))); got != trust.Equivocation {
			t.Errorf("AcceptUpdate(head 2 of a province that contradicted itself) = %q, want %q",
				got, trust.Equivocation)
		}

		c.assertStatesEqual()
		for _, m := range c.nodes {
			v := m.View().Provinces[foreign]
			if v.Equivocation == nil {
				t.Fatalf("%s: Equivocation is nil", m.id)
			}

			if v.Equivocation.A.Digest != first.Digest {
				t.Errorf("%s: first head of the proof = %v, want %v", m.id, v.Equivocation.A.Digest, first.Digest)
			}

			if v.Head.Digest != first.Digest {
				t.Errorf("%s: head in force = %v, want %v", m.id, v.Head.Digest, first.Digest)
			}
		}

		// A new epoch ends it.
		c.world.NextNational(func(l *national.List) {
			for i := range l.Provinces {
				if l.Provinces[i].Code == foreign {
					l.Provinces[i].Epoch = 2
					l.Provinces[i].LogState = &national.LogState{Root: statuslog.EmptyRoot()}
				}
			}
		})

		if err := m.AcceptNationalLists(t.Context(), c.world.RawNationalLists()); err != nil {
			t.Fatal(err)
		}

		next := p.NextList(func(l *list.List) {
			l.Epoch = 2
			l.Number = 1
			l.Previous = trust.Digest{}
		})

		p.NextHead(now(), nil)
		if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, next)); err != nil {
			t.Fatal(err)
		}

		v := m.View().Provinces[foreign]
		if v.Equivocation != nil {
			t.Errorf("after a new epoch: Equivocation = %v, want nil", v.Equivocation)
		}

		if v.Head.Epoch != 2 {
			t.Errorf("after a new epoch: epoch of the head = %d, want 2", v.Head.Epoch)
		}

		c.assertStatesEqual()
	})
}

// Each invalid batch or list is refused with its own code, and the log stays empty. The police sign
// their batches with p.StatusKey, and the operator signs for the labour office.
func TestInvalidWritesAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		m := c.follower()
		p := c.world.Provinces[local]
		good := p.SignBatch(1, consensustest.Revocation("a"))
		if _, err := m.AppendBatch(t.Context(), good); refusalCode(err) != trust.NotReady {
			t.Errorf("AppendBatch() before a national list = %v, want %s", err, trust.NotReady)
		}

		unpinnedList := c.world.NextNational(func(l *national.List) {})
		if err := m.AcceptNationalLists(t.Context(), [][]byte{unpinnedList.Raw}); refusalCode(err) != trust.NotPinned {
			t.Errorf("AcceptNationalLists(not the pinned one) = %v, want %s", err, trust.NotPinned)
		}

		c.publishInitialLists()
		signBatch := func(by *sm2sig.PrivateKey, change func(*statuslog.Batch)) []byte {
			b := statuslog.Batch{
				Province:  local,
				Authority: consensustest.Police,
				Number:    1,
				Time:      now(),
				Events:    []statuslog.Event{consensustest.Revocation("a")},
			}
			change(&b)
			return consensustest.Must(b.Sign(by))
		}

		flipped := append([]byte{}, good...)
		flipped[len(flipped)-1] ^= 1
		for name, tc := range map[string]struct {
			signed []byte
			want   trust.RefusalCode
		}{
			"nonsense":    {[]byte("x"), trust.Malformed},
			"bit flipped": {flipped, trust.BadSignature},
			"unlisted key": {
				signBatch(consensustest.Key("stranger"), func(*statuslog.Batch) {}),
				trust.UnknownKey,
			},
			"operator for police": {
				signBatch(p.OperatorKey(), func(b *statuslog.Batch) { b.Operator = true }),
				trust.UnknownKey,
			},
			"police for labour": {
				signBatch(p.StatusKey(), func(b *statuslog.Batch) { b.Authority = consensustest.Labour }),
				trust.UnknownKey,
			},
			"unknown authority": {
				signBatch(p.StatusKey(), func(b *statuslog.Batch) { b.Authority = "11310000MB0000000X" }),
				trust.UnknownAuthority,
			},
			"another province": {
				c.world.Provinces[foreign].SignBatch(1, consensustest.Revocation("a")),
				trust.ForeignProvince,
			},
			"from the future": {
				signBatch(p.StatusKey(), func(b *statuslog.Batch) { b.Time = now() + 3600 }),
				trust.FromFuture,
			},
			"number 2 first": {
				signBatch(p.StatusKey(), func(b *statuslog.Batch) { b.Number = 2 }),
				trust.WrongNumber,
			},
			"corrects what is none": {
				signBatch(p.StatusKey(), func(b *statuslog.Batch) {
					b.Events[0].Corrects = &statuslog.EventRef{Position: 9}
				}),
				trust.Malformed,
			},
		} {
			if _, err := m.AppendBatch(t.Context(), tc.signed); refusalCode(err) != tc.want {
				t.Errorf("AppendBatch(%s) = %v, want %s", name, err, tc.want)
			}
		}

		var numberErr *BatchNumberError
		_, err := m.AppendBatch(t.Context(), signBatch(p.StatusKey(), func(b *statuslog.Batch) { b.Number = 7 }))
		if !errors.As(err, &numberErr) || numberErr.Expected != 1 {
			t.Errorf("AppendBatch(number 7) = %v, want a BatchNumberError that expects 1", err)
		}

		_, err = m.AppendEvents(t.Context(), consensustest.Police, []statuslog.Event{consensustest.Revocation("a")})
		if refusalCode(err) != trust.UnknownKey {
			t.Errorf("AppendEvents(an authority that signs itself) = %v, want %s", err, trust.UnknownKey)
		}

		err = m.PublishTrustList(t.Context(), c.world.Provinces[foreign].NextList(nil).Raw)
		if refusalCode(err) != trust.ForeignProvince {
			t.Errorf("PublishTrustList(of another province) = %v, want %s", err, trust.ForeignProvince)
		}

		if err := m.PublishTrustList(t.Context(), p.Lists[0].Raw); err != nil {
			t.Errorf("PublishTrustList(the one in force) = %v, want no error", err)
		}

		l := p.Lists[0].List
		l.Number = 2
		l.Previous = p.Lists[0].Digest
		l.Anchors = l.Anchors[:1]
		err = m.PublishTrustList(t.Context(), consensustest.Must(l.Sign(p.ListKey())))
		if refusalCode(err) != trust.WrongSuccession {
			t.Errorf("PublishTrustList(without an anchor that was there) = %v, want %s", err, trust.WrongSuccession)
		}

		if got := m.View().Provinces[local].Log.Size; got != 0 {
			t.Errorf("log size after refusals only = %d, want 0", got)
		}

		c.assertStatesEqual()
	})
}

// A trust list does not replace a later one, although its signature is good and a new head pins it.
func TestOlderListIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, defaultConfig)
		c.publishInitialLists()
		m := c.leader()
		p := c.world.Provinces[local]
		if err := m.PublishTrustList(t.Context(), p.NextList(nil).Raw); err != nil {
			t.Fatal(err)
		}

		if err := m.PublishTrustList(t.Context(), p.Lists[0].Raw); refusalCode(err) != trust.Rollback {
			t.Errorf("PublishTrustList(the list before) = %v, want %s", err, trust.Rollback)
		}

		p = c.world.Provinces[foreign]
		for range 2 {
			l := p.NextList(nil)
			p.NextHead(now(), nil)
			if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
				t.Fatal(err)
			}

			time.Sleep(time.Minute)
		}

		p.NextHead(now(), func(h *head.Head) { h.TrustList = p.Heads[0].TrustList })

		// it contradicts the head before
		if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, p.Lists[0])); refusalCode(err) != trust.Equivocation {
			t.Errorf("AcceptUpdate(a new head that pins the list before) = %v, want %s", err, trust.Equivocation)
		}

		for _, code := range []trust.Province{local, foreign} {
			if got := m.View().Provinces[code].List.Number; got != 2 {
				t.Errorf("the list of %s has the number %d, want 2", code, got)
			}
		}
	})
}

// newFullUpdate returns the update for p's last head, with all leaves.
func newFullUpdate(p *consensustest.Province, l *list.Document) registry.Update {
	return newUpdateFromLeaf(p, l, 0)
}
