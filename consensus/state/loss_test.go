package state

import (
	"cmp"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A new table or TTL namespace fails this test until consensus/DESIGN.md says what a restore does
// to it.
func TestEveryKindOfStateDeclaresItsRestore(t *testing.T) {
	read := func(path string) string { return string(trusttest.Must(os.ReadFile(path))) }
	_, section, _ := strings.Cut(read("../DESIGN.md"), "\n## What a restore does to each table\n")
	section, _, _ = strings.Cut(section, "\n## ")
	kinds := regexp.MustCompile(`(?m)^\t(table\w+) += '`).FindAllStringSubmatch(read("../storage/store/keys.go"), -1)
	_, spaces, _ := strings.Cut(read("ttlvalues.go"), "const (\n\tNamespaceCounters")
	spaces, _, _ = strings.Cut("\tNamespaceCounters"+spaces, "numTTLNamespaces")
	kinds = append(kinds, regexp.MustCompile(`(?m)^\t(\w+)`).FindAllStringSubmatch(spaces, -1)...)
	if len(kinds) < 30 {
		t.Fatalf("found %d kinds of state: the test looks for the wrong thing", len(kinds))
	}

	for _, kind := range kinds {
		if n := strings.Count(section, "`"+kind[1]+"`"); n != 1 {
			t.Errorf("the page names %s %d times, want once", kind[1], n)
		}
	}
}

func TestRecoveryVoidsAndReports(t *testing.T) {
	const start = consensustest.StartTime
	w := consensustest.NewWorld()
	p := newPair(t)
	basis := VerificationBasis{NationalDigest: w.NationalLists[0].Digest}
	proposal := &OpenProposal{Now: start, Authority: "A", Officer: Officer{Name: "li"}, Events: []statuslog.Event{{}}}
	recoverAt := func(since, now trust.Time) {
		for i, s := range p.stores {
			b := s.NewBatch()
			b.Set(store.JoinTokenKey(sm3.Sum(nil)), encode(1))
			err := cmp.Or(
				storeProposal(b, proposal, trust.Digest{}),
				MarkRecovering(b, &registry.View{}, since, "restored", true),
				b.Commit(),
			)
			if err != nil {
				t.Fatal(err)
			}

			p.load(i)
		}

		p.apply(&FinishRecovery{Now: now, Basis: basis})
		p.load(1)
	}

	want := func(command any, code trust.RefusalCode) {
		t.Helper()
		p.apply(command)
		if got := p.reply.Code; got != code {
			t.Errorf("%T %+[1]v: got %q, want %q", command, got, code)
		}
	}

	p.apply(&AcceptNationalLists{Now: start, Pin: basis.NationalDigest, Envelopes: w.RawNationalLists()})
	recoverAt(start-100, start+10)

	want(&DecideProposal{
		Now:       start + 11,
		Authority: "A",
		Officer:   Officer{Name: "wang"},
		ID:        proposal.ID(),
		Status:    ProposalApproved,
	}, Conflict)
	for space := NamespaceSpentCodes; space < numTTLNamespaces; space++ {
		want(&ClaimTTLKey{
			Now:   start + 11,
			Key:   TTLKey{Space: space, ExpiresAt: start + 10 + StandardTTL},
			Value: []byte{1},
		}, Conflict)
		want(&ClaimTTLKey{
			Now:   start + 11,
			Key:   TTLKey{Space: space, ExpiresAt: start + 11 + StandardTTL},
			Value: []byte{1},
		}, "")
	}

	v := trusttest.Must(p.stores[0].View())
	defer v.Close()

	if token := trusttest.Must(v.Load(store.JoinTokenKey(sm3.Sum(nil)))); token != nil {
		t.Error("a join token from before the restore is kept")
	}

	recoverAt(start-50, start+20) // before anybody has read the first report
	want(&AcknowledgeLoss{Now: start + 21, FinishedAt: start + 10, AcknowledgedBy: "li"}, Conflict)
	want(&AcknowledgeLoss{Now: start + 21, FinishedAt: start + 20, AcknowledgedBy: "li"}, "")
	want(&AcknowledgeLoss{Now: start + 22, FinishedAt: start + 20, AcknowledgedBy: "wang"}, "")
	p.load(1)
	l := p.nodes[1].View().LossReport
	if l.Since != start-100 {
		t.Errorf("LossReport.Since = %v, want %v", l.Since, start-100)
	}

	if l.Finished != start+20 {
		t.Errorf("LossReport.Finished = %v, want %v", l.Finished, start+20)
	}

	if l.By != "li" {
		t.Errorf("LossReport.By = %q, want li", l.By)
	}
}
