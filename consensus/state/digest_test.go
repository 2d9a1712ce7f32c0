package state

import (
	"log/slog"
	"reflect"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Every field of a province must affect its summary, so that the next entry reveals a diverged
// node. A new field fails this test until it is in the summary or has a documented exemption.
func TestSummaryHasEveryField(t *testing.T) {
	digest := trust.Digest{7}
	newOneLeafTree := func() *statuslog.Tree {
		tree := statuslog.NewTree()
		tree.Append([]byte{1})
		return tree
	}

	changes := map[string]func(p *province){
		"code":                func(p *province) { p.code = "330000" },
		"nationalEntry":       func(p *province) { p.nationalEntry = &national.Province{} },
		"epoch":               func(p *province) { p.epoch++ },
		"tree":                func(p *province) { p.log.tree = newOneLeafTree() },
		"end":                 func(p *province) { p.log.end.RecordedAt++ },
		"stagedTree":          func(p *province) { p.log.stagedTree.Append([]byte{2}) },
		"stagedEnd":           func(p *province) { p.log.stagedEnd.Position++ },
		"stagedListDigest":    func(p *province) { p.log.stagedListDigest = digest },
		"diverged":            func(p *province) { p.log.diverged = true },
		"reservedEndPosition": func(p *province) { p.log.reservedEndPosition++ },
		"list": func(p *province) {
			p.list = newStoredList(list.Source{}, &ListFacts{Summary: list.Summary{Digest: digest}}, nil)
		},
		"omissions":              func(p *province) { p.omissions = "an anchor" },
		"subjectKeyDropped":      func(p *province) { p.subjectKeyDropped = true },
		"lastCompleteListDigest": func(p *province) { p.lastCompleteListDigest = digest },
		"head":                   func(p *province) { p.head = &head.Document{Digest: digest} },
		"minHead":                func(p *province) { p.minHead = &head.Document{Digest: digest} },
		"pendingHead":            func(p *province) { p.pendingHead = []byte{1} },
		"equivocation": func(p *province) {
			p.equivocation = &registry.Evidence{A: &head.Document{Digest: digest}, B: &head.Document{}}
		},
		"ignoredDigest": func(p *province) { p.log.counting.ignoredDigest = Digest{7} },
		"counting":      func(p *province) { p.log.counting.ignoredDigest = Digest{7} },
	}

	exemptions := map[string]string{
		"log":                  "its fields are listed here",
		"province":             "the log's copy of the code",
		"isLocal":              "it follows from the entry",
		"facts":                "those of the list",
		"counter":              "it follows from the list, the log and the leaf count's sum",
		"initialBatchNumbers":  "the same",
		"ignoredLeaves":        "the leaf count's sum covers it",
		"headRaftIndex":        "which entry that was is not a decision",
		"pendingHeadRaftIndex": "the same",
		"heartbeats":           "the next head has the issuer heartbeats, and the outcome of one shows the generation",
		"truncatedEventCount":  "it follows from the national lists and the logs that they truncated",
		"dirty":                "when to make the summary",
		"viewStale":            "when to make a view",
		"digest":               "the summary",
		"findingsDigest":       "remembers the sum of what was found out about the list",
		"eventsDigest":         "goes into the digest of one entry",
	}
	newBaseline := func() *province {
		p := newProvince("310000")
		p.log.stagedTree = newOneLeafTree()
		return p
	}

	baselineDigest := newBaseline().appendSummary(nil).sum()
	var fields []reflect.StructField
	for _, part := range []any{province{}, statusLog{}, countingState{}} {
		fields = append(fields, reflect.VisibleFields(reflect.TypeOf(part))...)
	}

	for _, f := range fields {
		t.Run(f.Name, func(t *testing.T) {
			change := changes[f.Name]
			if change == nil {
				if exemptions[f.Name] == "" {
					t.Errorf("the summary of a province has no %s: add it there, or the reason why not here", f.Name)
				}

				return
			}

			p := newBaseline()
			change(p)
			if p.appendSummary(nil).sum() == baselineDigest {
				t.Errorf("the summary of a province is the same with another %s", f.Name)
			}
		})
	}
}

// A machinePair is two machines that apply the same commands. A test can make the second diverge.
type machinePair struct {
	lastReply Reply // to the last entry
	t         *testing.T
	stores    [2]*store.Store
	machines  [2]*Machine
	index     uint64
}

func newMachinePair(t *testing.T) *machinePair {
	p := &machinePair{t: t}
	for i := range p.machines {
		s, err := store.Open(store.Config{FS: vfs.NewMem(), Dir: "state", Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}

		t.Cleanup(func() { s.Close() })
		p.stores[i] = s
		p.restartMachine(i)
	}

	return p
}

func (p *machinePair) restartMachine(i int) {
	p.t.Helper()
	v := consensustest.Must(p.stores[i].View())
	defer v.Close()

	p.machines[i] = consensustest.Must(Load(consensustest.LocalProvince, v))
}

// applyToBoth applies a command to both machines.
func (p *machinePair) applyToBoth(body any) {
	p.t.Helper()
	p.index++
	for i, m := range p.machines {
		b := p.stores[i].NewBatch()
		var err error
		if p.lastReply, err = m.Apply(b, p.index, 1, consensustest.Must(EncodeCommand(body))); err != nil {
			p.t.Fatal(err)
		}

		if err := b.Commit(); err != nil {
			p.t.Fatal(err)
		}
	}
}

func (p *machinePair) hasEqualDigests() bool {
	return p.machines[0].Digest() == p.machines[1].Digest()
}

// Digests diverge at the first entry with different outcomes, identify that entry, and stay
// different after restarts.
func TestDigestTellsDecisionsApart(t *testing.T) {
	w := consensustest.NewWorld()
	p := newMachinePair(t)
	basis := VerificationBasis{NationalDigest: w.NationalLists[0].Digest}
	acceptLists := &AcceptNationalLists{
		Now:       consensustest.StartTime,
		Pin:       basis.NationalDigest,
		Envelopes: w.RawNationalLists(),
	}
	p.applyToBoth(acceptLists)
	if !p.hasEqualDigests() {
		t.Fatal("two nodes decided alike and have different digests")
	}

	p.machines[1].SetCommandFilter(func(command any) error {
		if _, publishes := command.(*PublishTrustList); publishes {
			return trust.Refuse(trust.Malformed, "a character that this build does not know")
		}

		return nil
	})

	publish := &PublishTrustList{
		Now:   consensustest.StartTime,
		Basis: basis,
		Raw:   w.Provinces[consensustest.LocalProvince].NextList(nil).Raw,
	}
	p.applyToBoth(publish)
	if p.hasEqualDigests() {
		t.Fatal("one node took a trust list that the other refused, and their digests are equal")
	}

	for range 3 {
		p.restartMachine(0)
		p.restartMachine(1)
		p.applyToBoth(&GiveUp{Province: consensustest.ForeignProvince})
		if p.hasEqualDigests() {
			t.Error("the digests of two nodes that differ became equal")
		}
	}

	for index := range p.index + 1 {
		var digests [2]EntryDigest
		for i, s := range p.stores {
			v := consensustest.Must(s.View())
			d, ok, err := DigestAt(v, index)
			if err != nil {
				t.Errorf("DigestAt(%d): error = %v, want nil", index, err)
			}

			if ok != (index > 0) {
				t.Errorf("DigestAt(%d): found = %t, want %t", index, ok, index > 0)
			}

			if d.Index != index {
				t.Errorf("DigestAt(%d): Index = %v, want %v", index, d.Index, index)
			}

			digests[i] = d
			v.Close()
		}

		if same := digests[0] == digests[1]; same != (index < 2) {
			t.Errorf("the digests of entry %d are equal: %v, want that until entry 1", index, same)
		}
	}
}

// A write to a table that the digest does not cover is an error.
func TestDigestCoversTables(t *testing.T) {
	p := newMachinePair(t)
	b := p.stores[0].NewBatch()
	defer b.Discard()

	b.Set([]byte("X a new table"), nil)
	err := p.machines[0].ApplyNonCommand(b, 1, 1, nil)
	if err == nil || !strings.Contains(err.Error(), "does not cover") {
		t.Errorf("after an entry that wrote to a table that is not covered: %v, want an error", err)
	}
}

// Two state machines finish a recovery, which stores the lowest foreign head that they will accept.
// One restarts, and their state digests must still be equal after the next command.
func TestMinimumHeadSurvivesRestart(t *testing.T) {
	const withOtherProvinces = false
	w := consensustest.NewWorld()
	p := newMachinePair(t)
	for i, s := range p.stores {
		b := s.NewBatch()
		err := MarkRecovering(b, &registry.View{}, consensustest.StartTime, "restored", withOtherProvinces)
		if err != nil {
			t.Fatal(err)
		}

		if err := b.Commit(); err != nil {
			t.Fatal(err)
		}

		p.restartMachine(i)
	}

	basis := VerificationBasis{NationalDigest: w.NationalLists[0].Digest}
	foreign := w.Provinces[consensustest.ForeignProvince]
	foreign.NextList(nil)
	p.applyToBoth(
		&AcceptNationalLists{Now: consensustest.StartTime, Pin: basis.NationalDigest, Envelopes: w.RawNationalLists()},
	)
	p.applyToBoth(&FinishRecovery{
		Now:          consensustest.StartTime,
		Basis:        basis,
		HighestHeads: [][]byte{foreign.NextHead(consensustest.StartTime, nil).Raw},
	})
	if p.machines[0].provinces[foreign.Code].minHead == nil {
		t.Fatal("recovery has set no minimum head")
	}

	p.restartMachine(1)
	p.applyToBoth(&ResetTime{Now: consensustest.StartTime})
	if !p.hasEqualDigests() {
		t.Error("the restarted node has a different digest")
	}
}
