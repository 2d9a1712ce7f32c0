package consensus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// officers maps tokens to their owners. The first two are one person.
var officers = map[string]state.Officer{
	"li":    {Name: "li", PersonDigests: []trust.Digest{{1}}},
	"alias": {Name: "alias", PersonDigests: []trust.Digest{{2}, {1}}},
	"wang":  {Name: "wang", PersonDigests: []trust.Digest{{3}}},
	"robot": {Name: "robot", IsMachine: true},
}

// An approvalFixture writes through a follower of a cluster that allows three changes a day without
// a second officer.
type approvalFixture struct {
	*testing.T
	*Registry
}

func runWithAllowanceOfThree(t *testing.T, test func(approvalFixture)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(16*time.Hour - time.Minute) // a minute before midnight in Beijing
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.OfficerOf = func(token string) state.Officer { return officers[token] }
		})

		c.publishInitialLists()
		f := approvalFixture{t, c.follower().Registry}
		trustList := c.world.Provinces[local].NextList(func(l *list.List) { l.ApprovalAbove = 3 })
		f.assertAccepted("publishing the rule", f.PublishTrustList(t.Context(), trustList.Raw))
		test(f)
		c.waitForReplication()
		c.assertStatesEqual()
	})
}

// credentialEvents returns one credential event with the given status for each subject.
func credentialEvents(status statuslog.Status, subjects ...byte) (events []statuslog.Event) {
	for _, s := range subjects {
		events = append(events, statuslog.Event{
			Kind:    statuslog.KindCredential,
			Subject: trust.Subject{s},
			Status:  status,
		})
	}

	return events
}

func (f approvalFixture) assertAccepted(what string, err error) {
	f.Helper()
	if err != nil {
		f.Fatalf("%s = %v, want nil", what, err)
	}
}

func (f approvalFixture) assertRefused(what string, err error, code trust.RefusalCode) {
	f.Helper()
	if refusalCode(err) != code {
		f.Fatalf("%s = %v, want %q", what, err, code)
	}
}

func (f approvalFixture) appendEvents(events []statuslog.Event) error {
	return f.appendWithKey("", events)
}

func (f approvalFixture) appendWithKey(key string, events []statuslog.Event) error {
	_, err := f.AppendEventsOnce(f.Context(), consensustest.Labour, key, events)
	return err
}

func (f approvalFixture) proposeAsLi(events []statuslog.Event) trust.Digest {
	q := &state.OpenProposal{
		Authority:      consensustest.Labour,
		Officer:        officers["li"],
		IdempotencyKey: "key",
		Events:         events,
	}
	f.assertAccepted("proposing", f.OpenProposal(WithAccessToken(f.Context(), "li"), q))
	return q.ID()
}

func (f approvalFixture) approveAs(id trust.Digest, officer string) error {
	return f.approveClaiming(id, officer, officer)
}

// approveClaiming approves a proposal with one officer's token in the name of the officer claimed.
func (f approvalFixture) approveClaiming(id trust.Digest, token, claimed string) error {
	return f.DecideProposal(WithAccessToken(f.Context(), token), &state.DecideProposal{
		Authority: consensustest.Labour,
		Officer:   officers[claimed],
		ID:        id,
		Status:    state.ProposalApproved,
	})
}

func (f approvalFixture) assertProposalStatus(id trust.Digest, want state.ProposalStatus) {
	f.Helper()
	tx := f.ReadTx()
	defer tx.Close()

	if p, _, err := state.LoadProposal(tx.StoreReader(), consensustest.Labour, id); err != nil || p.Status != want {
		f.Fatalf("LoadProposal() = %+v, %v, want %s", p, err, want)
	}
}

// Revocations and changes to certificates always need a second officer. Suspensions and
// reinstatements need one only beyond the daily allowance, which restarts at midnight. The test
// starts a minute before midnight. The allowance is three changes, and credentials are identified
// by numbers.
func TestApprovalFollowsTheReachOfAChange(t *testing.T) {
	runWithAllowanceOfThree(t, func(f approvalFixture) {
		certificate := credentialEvents(statuslog.StatusSuspended, 1)
		certificate[0].Kind = statuslog.KindCertificate
		f.assertRefused("suspending a certificate", f.appendEvents(certificate), state.ApprovalRequired)
		f.assertRefused("revoking",
			f.appendEvents(credentialEvents(statuslog.StatusRevoked, 1)), state.ApprovalRequired)
		suspensions := credentialEvents(statuslog.StatusSuspended, 1, 2, 3, 4)
		issuances := credentialEvents(statuslog.StatusValid, 1, 2, 3, 4)
		for i := range issuances {
			issuances[i].Kind = statuslog.KindIssuance
		}

		f.assertAccepted("four issuances, which change no status", f.appendEvents(issuances))
		f.assertRefused("four suspensions", f.appendEvents(suspensions), state.ApprovalRequired)
		for range 2 {
			f.assertAccepted("two of them", f.appendWithKey("repeated", suspensions[:2]))
		}

		f.assertRefused("the other two", f.appendEvents(suspensions[2:]), state.ApprovalRequired)
		f.assertAccepted("one lifting", f.appendEvents(credentialEvents(statuslog.StatusValid, 1)))
		f.assertRefused("another lifting",
			f.appendEvents(credentialEvents(statuslog.StatusValid, 2)), state.ApprovalRequired)

		id := f.proposeAsLi(suspensions)
		f.assertAccepted("approving", f.approveAs(id, "wang"))
		f.assertAccepted("four approved suspensions", f.appendWithKey(id.String(), suspensions))
		f.assertProposalStatus(id, state.ProposalRecorded)
		time.Sleep(time.Minute)
		f.assertAccepted("three liftings on the next day",
			f.appendEvents(credentialEvents(statuslog.StatusValid, 1, 2, 3)))
	})
}

// Li's proposal cannot be approved by "alias", who is the same person, by a program, or with Li's
// token in Wang's name. Once Wang approves, exactly the proposed events can be appended under the
// proposal's ID.
func TestOnePersonIsNotASecondOfficer(t *testing.T) {
	runWithAllowanceOfThree(t, func(f approvalFixture) {
		events := credentialEvents(statuslog.StatusRevoked, 1)
		id := f.proposeAsLi(events)
		f.assertRefused("approving under another name", f.approveAs(id, "alias"), state.SameOfficer)
		f.assertRefused("approving as a program", f.approveAs(id, "robot"), state.SameOfficer)
		f.assertRefused("approving at a node that names another owner",
			f.approveClaiming(id, "li", "wang"), trust.BadToken)
		f.assertRefused("appending before the approval", f.appendWithKey(id.String(), events), state.Conflict)
		f.assertAccepted("approving", f.approveAs(id, "wang"))
		f.assertRefused("appending other events",
			f.appendWithKey(id.String(), credentialEvents(statuslog.StatusRevoked, 1, 2)), trust.KeyReused)
		f.assertAccepted("appending", f.appendWithKey(id.String(), events))
	})
}

// An approved proposal becomes outdated if one of its credentials changes before it is appended. It
// can be proposed again under the same ID, and changes to other credentials do not affect it. The
// proposal declares credentials 1 and 2 valid.
func TestApprovalIsRefusedAfterItsSubjectChanged(t *testing.T) {
	runWithAllowanceOfThree(t, func(f approvalFixture) {
		events := credentialEvents(statuslog.StatusValid, 1, 2)
		id := f.proposeAsLi(events)
		f.assertAccepted("approving", f.approveAs(id, "wang"))
		f.assertAccepted("suspending just before the append",
			f.appendEvents(credentialEvents(statuslog.StatusSuspended, 2)))
		f.assertRefused("appending", f.appendWithKey(id.String(), events), state.Conflict)
		f.assertProposalStatus(id, state.ProposalOutdated)
		f.assertRefused("approving again", f.approveAs(id, "wang"), state.Conflict)

		f.proposeAsLi(events)
		f.assertAccepted("suspending another credential",
			f.appendEvents(credentialEvents(statuslog.StatusSuspended, 3)))
		f.assertAccepted("approving the new proposal", f.approveAs(id, "wang"))
		f.assertAccepted("appending it", f.appendWithKey(id.String(), events))
	})
}

// Revocations need no second officer if a program ("robot") sends them with a connector's status
// code and the next batch number. They do not use the daily allowance.
func TestOnlyAProgramsNumberedBatchSkipsApproval(t *testing.T) {
	runWithAllowanceOfThree(t, func(f approvalFixture) {
		appendAs := func(token string, number uint64, events []statuslog.Event) error {
			_, err := f.AppendEventsNumbered(WithAccessToken(f.Context(), token), consensustest.Labour, number, events)
			return err
		}
		revocations := credentialEvents(statuslog.StatusRevoked, 1, 2, 3, 4)
		f.assertRefused("revoking without a connector's code",
			appendAs("robot", 1, revocations), state.ApprovalRequired)

		for i := range revocations {
			revocations[i].SourceStatusCode = statement.ConnectorCodePrefix
		}

		f.assertRefused("revoking as a person", appendAs("li", 1, revocations), state.ApprovalRequired)
		f.assertRefused("revoking without a number", appendAs("robot", 0, revocations), state.ApprovalRequired)
		f.assertRefused("revoking ahead of the log", appendAs("robot", 2, revocations), state.ApprovalRequired)
		f.assertAccepted("revoking as a connector", appendAs("robot", 1, revocations))
		f.assertRefused("replacing the final statuses", appendAs("robot", 2, revocations), state.ApprovalRequired)
		f.assertAccepted("using the whole allowance",
			f.appendEvents(credentialEvents(statuslog.StatusSuspended, 5, 6, 7)))
	})
}

// A program ("robot") sends a follower a proposal whose officer is not marked as a machine.
func TestProgramCannotProposeAsAPerson(t *testing.T) {
	runWithAllowanceOfThree(t, func(f approvalFixture) {
		err := f.OpenProposal(WithAccessToken(f.Context(), "robot"), &state.OpenProposal{
			Authority:      consensustest.Labour,
			Officer:        state.Officer{Name: "robot"},
			IdempotencyKey: "hutong-connector-1",
			Events:         credentialEvents(statuslog.StatusRevoked, 1),
		})
		f.assertRefused("passing a program off as a person", err, trust.BadToken)
	})
}
