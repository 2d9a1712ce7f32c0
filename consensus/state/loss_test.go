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
	readFile := func(path string) string { return string(trusttest.Must(os.ReadFile(path))) }
	_, section, _ := strings.Cut(readFile("../DESIGN.md"), "\n## What a restore does to each table\n")
	section, _, _ = strings.Cut(section, "\n## ")
	keysSource := readFile("../storage/store/keys.go")
	kinds := regexp.MustCompile(`(?m)^\t(table\w+) += '`).FindAllStringSubmatch(keysSource, -1)
	_, spaces, _ := strings.Cut(readFile("ttlvalues.go"), "const (\n\tNamespaceCounters")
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

// A recovery invalidates open proposals, earlier one-time codes and join tokens. Its loss report
// also covers an earlier loss that nobody has acknowledged.
func TestRecoveryVoidsAndReports(t *testing.T) {
	const noOtherProvince = true
	const start = consensustest.StartTime
	w := consensustest.NewWorld()
	p := newMachinePair(t)
	basis := VerificationBasis{NationalDigest: w.NationalLists[0].Digest}
	proposal := &OpenProposal{Now: start, Authority: "A", Officer: Officer{Name: "li"}, Events: []statuslog.Event{{}}}
	restoreAndRecover := func(since, now trust.Time) {
		for i, s := range p.stores {
			b := s.NewBatch()
			b.Set(store.JoinTokenKey(sm3.Sum(nil)), encode(1))
			err := cmp.Or(
				storeProposal(b, proposal, trust.Digest{}),
				MarkRecovering(b, &registry.View{}, since, "restored", noOtherProvince),
				b.Commit(),
			)
			if err != nil {
				t.Fatal(err)
			}

			p.restartMachine(i)
		}

		p.applyToBoth(&FinishRecovery{Now: now, Basis: basis})
		p.restartMachine(1)
	}

	assertReplyCode := func(command any, code trust.RefusalCode) {
		t.Helper()
		p.applyToBoth(command)
		if got := p.lastReply.Code; got != code {
			t.Errorf("%T %+[1]v: got %q, want %q", command, got, code)
		}
	}

	p.applyToBoth(&AcceptNationalLists{Now: start, Pin: basis.NationalDigest, Envelopes: w.RawNationalLists()})
	restoreAndRecover(start-100, start+10)

	assertReplyCode(&DecideProposal{
		Now:       start + 11,
		Authority: "A",
		Officer:   Officer{Name: "wang"},
		ID:        proposal.ID(),
		Status:    ProposalApproved,
	}, Conflict)
	for space := NamespaceSpentCodes; space < numTTLNamespaces; space++ {
		assertReplyCode(&ClaimTTLKey{
			Now:   start + 11,
			Key:   TTLKey{Space: space, ExpiresAt: start + 10 + StandardTTL},
			Value: []byte{1},
		}, Conflict)
		assertReplyCode(&ClaimTTLKey{
			Now:   start + 11,
			Key:   TTLKey{Space: space, ExpiresAt: start + 11 + StandardTTL},
			Value: []byte{1},
		}, notRefused)
	}

	v := trusttest.Must(p.stores[0].View())
	defer v.Close()

	if token := trusttest.Must(v.Load(store.JoinTokenKey(sm3.Sum(nil)))); token != nil {
		t.Error("a join token from before the restore is kept")
	}

	restoreAndRecover(start-50, start+20) // before anybody has read the first report
	assertReplyCode(&AcknowledgeLoss{Now: start + 21, FinishedAt: start + 10, AcknowledgedBy: "li"}, Conflict)
	assertReplyCode(&AcknowledgeLoss{Now: start + 21, FinishedAt: start + 20, AcknowledgedBy: "li"}, notRefused)
	assertReplyCode(&AcknowledgeLoss{Now: start + 22, FinishedAt: start + 20, AcknowledgedBy: "wang"}, notRefused)
	p.restartMachine(1)
	l := p.machines[1].View().LossReport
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
