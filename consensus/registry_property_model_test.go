//go:build integration

package consensus

import (
	"bytes"
	"fmt"

	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An observedState is a replica's state at one entry, read through its public methods.
type observedState struct {
	view   *registry.View
	leaves map[trust.Province][][]byte
}

func observeState(t *rapid.T, r *bareReplica) observedState {
	tx := r.ReadTx()
	defer tx.Close()

	b := observedState{tx.View, map[trust.Province][][]byte{}}
	for _, code := range tx.View.ProvinceCodes() {
		p := tx.View.Provinces[code]
		leaves, err := r.Leaves(code, 0, p.Log.Size, 1<<30)
		if err != nil || uint64(len(leaves)) != p.Log.Size {
			t.Fatalf("Leaves(%s) = %d leaves, %v, want %d", code, len(leaves), err, p.Log.Size)
		}

		b.leaves[code] = leaves
	}

	return b
}

// assertMonotonic checks that a command rolled nothing back.
func assertMonotonic(t *rapid.T, before, after observedState) {
	a := before.view
	b := after.view
	if b.LatestCommandTime < a.LatestCommandTime {
		t.Fatalf("LatestCommandTime = %v, want at least %v", b.LatestCommandTime, a.LatestCommandTime)
	}

	if b.AppliedIndex <= a.AppliedIndex {
		t.Fatalf("AppliedIndex = %v, want more than %v", b.AppliedIndex, a.AppliedIndex)
	}

	if a.National != nil && (b.National == nil || b.National.Sequence < a.National.Sequence ||
		(b.National.Sequence == a.National.Sequence && b.National.Digest != a.National.Digest)) {
		t.Fatalf("the national list went from %d to another one that is not above it", a.National.Sequence)
	}

	for _, code := range a.ProvinceCodes() {
		p := a.Provinces[code]
		q := b.Provinces[code]
		if q == nil {
			t.Fatalf("%s vanished", code)
		}

		assertNoRollback(t, p, q)
		isNewEpoch := p.Entry.Epoch != q.Entry.Epoch
		if !isNewEpoch && p.Equivocation != nil && q.Equivocation == nil {
			t.Fatalf("the proof against %s vanished within epoch %d", code, q.Entry.Epoch)
		}

		if isNewEpoch {
			continue // the coordinator chose the log
		}

		kept := p.Log.Size
		if p.IsLocal && b.Recovery != nil { // unpublished leaves may leave the log
			kept = 0
			if p.Head != nil && p.Head.Epoch == p.Entry.Epoch {
				kept = p.Head.Log.Size
			} else if p.Entry.LogState != nil {
				kept = p.Entry.LogState.Size
			}

			kept = min(kept, p.Log.Size)
		}

		if q.Log.Size < kept {
			t.Fatalf("the log of %s shrank from %d leaves to %d, want at least %d", code, p.Log.Size, q.Log.Size, kept)
		}

		for i := range kept {
			if !bytes.Equal(before.leaves[code][i], after.leaves[code][i]) {
				t.Fatalf("position %d of the log of %s was given twice", i, code)
			}
		}
	}
}

func assertNoRollback(t *rapid.T, p, q *registry.Province) {
	if l := p.List; l != nil {
		m := q.List
		if m == nil {
			t.Fatalf("trust list of %s: it has vanished", p.Code)
		}

		if m.Epoch < l.Epoch {
			t.Fatalf("trust list of %s: epoch = %v, want at least %v", p.Code, m.Epoch, l.Epoch)
		}

		if m.Epoch == l.Epoch && (m.Number < l.Number || (m.Number == l.Number && m.Digest != l.Digest)) {
			t.Fatalf("trust list of %s: number %d (%s) replaced number %d (%s)",
				p.Code, m.Number, m.Digest, l.Number, l.Digest)
		}
	}

	if h := p.Head; h != nil {
		g := q.Head
		if g == nil {
			t.Fatalf("head of %s: it has vanished", p.Code)
		}

		if g.Epoch < h.Epoch {
			t.Fatalf("head of %s: epoch = %v, want at least %v", p.Code, g.Epoch, h.Epoch)
		}

		if g.Epoch == h.Epoch && (g.Sequence < h.Sequence || (g.Sequence == h.Sequence && g.Digest != h.Digest)) {
			t.Fatalf("head of %s: sequence %d (%s) replaced sequence %d (%s)",
				p.Code, g.Sequence, g.Digest, h.Sequence, h.Digest)
		}
	}
}

// signatureCache caches verifications, which take 80 µs each.
type signatureCache map[string]bool

func (s signatureCache) isValid(b *statuslog.SignedBatch, key *sm2sig.PublicKey) bool {
	id := fmt.Sprint(b.Digest, key.ID())
	ok, known := s[id]
	if !known {
		ok = b.Verify(key)
		s[id] = ok
	}

	return ok
}

// listedKey returns the key that l assigns to the signer of b at a position. It reimplements the rule
// independently.
func listedKey(l *list.List, b *statuslog.SignedBatch, position uint64) *sm2sig.PublicKey {
	var candidates []list.StatusKey
	for _, a := range l.Anchors {
		switch {
		case a.Authority != b.Authority:
		case !b.Operator:
			candidates = append(candidates, a.StatusKeys...)
		case a.StatusSigner == list.SignerOperator:
			candidates = append(candidates, l.OperatorStatusKeys...)
		}
	}

	for _, k := range candidates {
		if k.Key.ID() == b.KeyID && k.From <= position && (k.Until == nil || position < *k.Until) {
			return k.Key
		}
	}

	return nil
}

// derivedState is the state derived from a list and leaves alone.
type derivedState struct {
	counts   []bool
	last     map[string]uint64          // by authority: number of the last batch that counts
	position map[trust.Digest]uint64    // of each signed batch
	events   map[trust.Subject][]string // of counting leaves, in log order
	subjects map[trust.Subject]statuslog.Kind
}

func deriveState(known signatureCache, l *list.List, leaves [][]byte) (f derivedState, err error) {
	f = derivedState{
		last:     map[string]uint64{},
		position: map[trust.Digest]uint64{},
		events:   map[trust.Subject][]string{},
		subjects: map[trust.Subject]statuslog.Kind{},
	}
	for _, raw := range leaves {
		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return f, err
		}

		s, err := statuslog.ReadBatch(leaf.RawBatch)
		if err != nil {
			return f, err
		}

		position := leaf.Position
		f.position[s.Digest] = position
		counts := false
		if l != nil && s.Province == l.Province {
			key := listedKey(l, s, position)
			counts = key != nil && known.isValid(s, key) && s.Number > f.last[s.Authority]
		}

		f.counts = append(f.counts, counts)
		if counts {
			f.last[s.Authority] = s.Number
		}

		for n, e := range s.Events {
			f.subjects[e.Subject] = e.Kind
			if counts {
				f.events[e.Subject] = append(
					f.events[e.Subject],
					fmt.Sprint(position, n, s.Authority, s.Number, leaf.Recorded, e.Status, e.Effective),
				)
			}
		}
	}

	return f, nil
}

// assertLogConsistent independently checks a log's positions, times and root, and each subject's
// events.
func assertLogConsistent(
	t *rapid.T,
	known signatureCache,
	r *bareReplica,
	p *registry.Province,
	leaves [][]byte,
) derivedState {
	recorded := trust.Time(0)
	end := uint64(0)
	for i, raw := range leaves {
		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			t.Fatalf("leaf %d of %s: ReadLeaf() = %v, want nil", i, p.Code, err)
		}

		if leaf.Position < end || leaf.Position >= p.Log.NextPosition {
			t.Fatalf("leaf %d of %s: position = %d, want it in [%d, %d)",
				i, p.Code, leaf.Position, end, p.Log.NextPosition)
		}

		end = leaf.Position + 1
		if leaf.Recorded < recorded {
			t.Fatalf("leaf %d of %s was recorded %s, before its predecessor (%s)", i, p.Code, leaf.Recorded, recorded)
		}

		recorded = leaf.Recorded
		if h := p.Head; h != nil && h.Epoch == p.Entry.Epoch {
			if pinned := uint64(i) < h.Log.Size; (pinned && recorded > h.Issued) || (!pinned && recorded < h.Issued) {
				t.Fatalf("leaf %d of %s was recorded %s, its head %d over %d leaves issued %s",
					i, p.Code, recorded, h.Sequence, h.Log.Size, h.Issued)
			}
		}
	}

	if got := merkleRoot(leaves); got != p.Log.Root {
		t.Fatalf("the leaves of %s have the root %s, the log says %s", p.Code, got.Short(), p.Log.Root.Short())
	}

	h := p.Head
	if h != nil &&
		h.Epoch == p.Entry.Epoch &&
		h.Log.Size <= uint64(len(leaves)) &&
		merkleRoot(leaves[:h.Log.Size]) != h.Log.Root {
		t.Fatalf("head %d of %s does not pin the log that is held", h.Sequence, p.Code)
	}

	var l *list.List
	if p.List != nil {
		l = &p.List.LoadAll().List
	}

	f, err := deriveState(known, l, leaves)
	if err != nil {
		t.Fatalf("reading the log of %s: %v", p.Code, err)
	}

	if l == nil {
		return f
	}

	for i, counts := range f.counts {
		position := consensustest.Must(statuslog.ReadLeaf(leaves[i])).Position
		if isIgnored := p.IgnoredLeaves.Contains(position); isIgnored == counts {
			t.Fatalf("leaf %d of %s counts: %v, want %v", i, p.Code, !isIgnored, counts)
		}
	}

	tx := r.ReadTx()
	defer tx.Close()

	for subject, kind := range f.subjects {
		entries, err := tx.Events(p.Code, anyAuthority, kind, subject)
		var got []string
		for _, e := range entries {
			if e.Void { // it does not count
				continue
			}

			got = append(
				got,
				fmt.Sprint(e.Ref.Position, e.Ref.Index, e.Authority, e.Number, e.Recorded, e.Status, e.Effective),
			)
		}

		if err != nil || fmt.Sprint(got) != fmt.Sprint(f.events[subject]) {
			t.Fatalf("Events(%s, %s) = %v, %v, want %v", p.Code, subject, got, err, f.events[subject])
		}
	}

	return f
}

// merkleRoot is RFC 6962's tree hash, with SM3, as its section 2.1 defines it.
func merkleRoot(leaves [][]byte) trust.Digest {
	switch n := len(leaves); n {
	case 0:
		return sm3.Sum()
	case 1:
		return sm3.Sum([]byte{0}, leaves[0])
	default:
		k := 1
		for 2*k < n {
			k *= 2
		}

		left := merkleRoot(leaves[:k])
		right := merkleRoot(leaves[k:])
		return sm3.Sum([]byte{1}, left[:], right[:])
	}
}

// assertNoConflictingHead fails if two signed heads of the local province conflict.
func assertNoConflictingHead(t *rapid.T, heads []*head.Document, h *head.Document) {
	for _, g := range heads {
		if g.Epoch != h.Epoch || g.Digest == h.Digest {
			continue
		}

		a := g
		b := h
		if a.Sequence > b.Sequence {
			a, b = b, a
		}

		if a.Sequence == b.Sequence {
			t.Fatalf("heads %d and %d of %s: different heads have the same sequence",
				a.Sequence, b.Sequence, h.Province)
		}

		if b.TrustList.Number < a.TrustList.Number {
			t.Fatalf("heads %d and %d of %s: later trust list number = %v, want at least %v",
				a.Sequence, b.Sequence, h.Province, b.TrustList.Number, a.TrustList.Number)
		}

		if b.Log.Size < a.Log.Size {
			t.Fatalf("heads %d and %d of %s: later log size = %v, want at least %v",
				a.Sequence, b.Sequence, h.Province, b.Log.Size, a.Log.Size)
		}

		if b.Issued < a.Issued {
			t.Fatalf("heads %d and %d of %s: later issue time = %v, want at least %v",
				a.Sequence, b.Sequence, h.Province, b.Issued, a.Issued)
		}

		if b.Log.Size == a.Log.Size && b.Log.Root != a.Log.Root {
			t.Fatalf("heads %d and %d of %s: logs of equal size have the roots %s and %s",
				a.Sequence, b.Sequence, h.Province, a.Log.Root, b.Log.Root)
		}
	}
}
