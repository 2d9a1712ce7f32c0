package state

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// An authority has at most MaxProposals proposals, and a rejected one makes room for the next. A
// decision cannot be reversed or made too late.
func TestProposalsExpireAndAreBounded(t *testing.T) {
	const openedAt = 1
	s, err := store.Open(store.Config{FS: vfs.NewMem(), Dir: "state", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	b := s.NewBatch()
	proposal := func(n int) *OpenProposal {
		return &OpenProposal{
			Now:       openedAt,
			Authority: "A",
			Officer:   Officer{Name: "li"},
			Events:    []statuslog.Event{{Subject: trust.Subject{byte(n), byte(n >> 8)}}},
		}
	}

	decide := func(n int, status ProposalStatus, now trust.Time) error {
		return decideProposal(nil, b, &DecideProposal{
			Now:       now,
			Authority: "A",
			Officer:   Officer{Name: "wang"},
			ID:        proposal(n).ID(),
			Status:    status,
		})
	}

	assertRefused := func(what string, err error, code trust.RefusalCode) {
		t.Helper()
		if reply, fatal := ReplyFromRefusal(err); fatal != nil || reply.Code != code {
			t.Fatalf("%s = %v, want %q", what, err, code)
		}
	}

	assertAccepted := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s = %v, want nil", what, err)
		}
	}

	for n := range MaxProposals {
		assertAccepted("opening", storeProposal(b, proposal(n), trust.Digest{}))
	}

	assertRefused("opening one too many", storeProposal(b, proposal(MaxProposals), trust.Digest{}), trust.TooLarge)
	assertRefused("recording without approval", decide(0, ProposalRecorded, openedAt), Conflict)
	assertRefused("approving too late", decide(0, ProposalApproved, openedAt+1+pendingProposalLifetime), Conflict)
	assertAccepted("approving", decide(1, ProposalApproved, openedAt))
	assertRefused("rejecting after approval", decide(1, ProposalRejected, openedAt), Conflict)
	assertAccepted("resuming", decide(1, ProposalApproved, openedAt+1))
	assertRefused("resuming when the key may be gone", decide(1, ProposalApproved, idempotencyKeyLifetime), Conflict)
	assertAccepted("rejecting", decide(2, ProposalRejected, openedAt))
	assertRefused("approving after rejection", decide(2, ProposalApproved, openedAt), Conflict)
	assertAccepted("opening in its place", storeProposal(b, proposal(MaxProposals), trust.Digest{}))
	if p, _, err := LoadProposal(b, "A", proposal(2).ID()); p != nil || err != nil {
		t.Errorf("LoadProposal(the rejected one) = %v, %v, want it evicted", p, err)
	}
}

// Proposals store events under the names of their Go fields. A renamed field needs a cbor tag with
// its old name, or it would be dropped from stored proposals.
func TestProposedEventsKeepTheirEncoding(t *testing.T) {
	raw := encode(statuslog.Event{Successor: &statuslog.Link{}, Corrects: &statuslog.EventRef{}})
	for name := range strings.FieldsSeq("Kind Subject Status Reason SourceCode Effective Expires Successor Corrects province subject position index") {
		if !bytes.Contains(raw, encode(name)) {
			t.Errorf("encode(event) = %q, want the field %s", raw, name)
		}
	}
}
