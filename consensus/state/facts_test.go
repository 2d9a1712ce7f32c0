package state

import (
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Apply, restart and the next national list never parse a trust list, so they accept garbage with
// the leader's facts. They also accept unsigned national lists. A national list that changes a
// province's grants is stale unless it brings new findings for the stored trust list.
func TestApplyingVerifiesNothing(t *testing.T) {
	s, err := store.Open(store.Config{FS: vfs.NewMem(), Dir: "state", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	own := consensustest.LocalProvince
	w := consensustest.NewWorld()
	index := uint64(0)
	loadMachine := func() *Machine {
		v := consensustest.Must(s.View())
		defer v.Close()
		return consensustest.Must(Load(own, v))
	}

	m := loadMachine()
	applyExpecting := func(body any, want Outcome) *registry.View {
		t.Helper()
		index++
		b := s.NewBatch()
		reply, err := m.Apply(b, index, 1, consensustest.Must(EncodeCommand(body)))
		if err != nil || reply.Outcome != want {
			t.Fatalf("applying a %T = %+v, %v, want outcome %d", body, reply, err, want)
		}

		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}

		return m.View()
	}

	unsigned := func(d *national.Document) [][]byte { return [][]byte{consensustest.Must(d.List.Sign())} }

	first := w.National()
	acceptFirst := &AcceptNationalLists{Now: consensustest.StartTime, Pin: first.Digest, Envelopes: unsigned(first)}
	applyExpecting(acceptFirst, Applied)
	doc := w.Provinces[own].NextList(nil)
	entry, _ := first.Province(own)
	facts := EvaluateList(doc, entry, first.Roots)
	publish := &PublishTrustList{
		Now:      consensustest.StartTime,
		Basis:    VerificationBasis{NationalDigest: first.Digest},
		Raw:      []byte("this is no list"),
		Metadata: &ListMetadata{Facts: *facts},
	}
	stored := applyExpecting(publish, Applied).Provinces[own].List
	if stored.Digest != doc.Digest {
		t.Errorf("digest of the list in force = %v, want %v", stored.Digest, doc.Digest)
	}

	if stored.AcceptedCount != facts.Findings.AcceptedCount {
		t.Errorf("AcceptedCount = %v, want %v", stored.AcceptedCount, facts.Findings.AcceptedCount)
	}

	if stored.AcceptedCount == 0 {
		t.Error("AcceptedCount = 0, want more")
	}

	m = loadMachine()
	stored = m.View().Provinces[own].List
	if stored.Digest != doc.Digest {
		t.Errorf("after a restart: digest of the list in force = %v, want %v", stored.Digest, doc.Digest)
	}

	if stored.AcceptedCount != facts.Findings.AcceptedCount {
		t.Errorf("after a restart: AcceptedCount = %v, want %v", stored.AcceptedCount, facts.Findings.AcceptedCount)
	}

	next := w.NextNational(func(l *national.List) { l.Operator = "another name" })
	after := applyExpecting(
		&AcceptNationalLists{Now: consensustest.StartTime, Envelopes: unsigned(next), PreviousDigest: first.Digest},
		Applied,
	)
	if after.Provinces[own].List != stored {
		t.Error("a national list that changes nothing of what was found out about a trust list replaced it")
	}

	last := w.NextNational(func(l *national.List) {
		for i := range l.Provinces {
			if l.Provinces[i].Code == own {
				l.Provinces[i].Types = []string{"other"}
			}
		}
	})

	change := &AcceptNationalLists{Now: consensustest.StartTime, Envelopes: unsigned(last), PreviousDigest: next.Digest}
	if v := applyExpecting(change, Stale); v.National.Digest != next.Digest {
		t.Error("a national list that changes what is known of a trust list was accepted without the new findings")
	}

	entry, _ = last.Province(own)
	newFacts := EvaluateList(doc, entry, last.Roots)
	change.Findings = []UpdatedFindings{{Province: own, ListDigest: trust.Digest{1}, Findings: newFacts.Findings}}
	applyExpecting(change, Stale)
	change.Findings[0].ListDigest = doc.Digest
	v := applyExpecting(change, Applied)
	got := v.Provinces[own].List
	if got.InputDigest != newFacts.Findings.InputDigest {
		t.Errorf("with new findings: InputDigest = %v, want %v", got.InputDigest, newFacts.Findings.InputDigest)
	}

	if got.AcceptedCount != newFacts.Findings.AcceptedCount {
		t.Errorf("with new findings: AcceptedCount = %v, want %v", got.AcceptedCount, newFacts.Findings.AcceptedCount)
	}

	if got.RefusedCount == 0 {
		t.Error("with new findings: RefusedCount = 0, want more")
	}

	change.PreviousDigest = first.Digest
	applyExpecting(change, Stale)
}
