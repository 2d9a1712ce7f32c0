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

// An office writes through a follower of a cluster that allows three changes a day without a second
// officer.
type office struct {
	*testing.T
	*Registry
}

func withOffice(t *testing.T, test func(office)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(16*time.Hour - time.Minute) // a minute before midnight in Beijing
		c := startCluster(t, 3, func(cfg *Config) {
			cfg.OfficerOf = func(token string) state.Officer { return officers[token] }
		})

		c.begin()
		o := office{t, c.follower().Registry}
		o.want(
			"publishing the rule",
			o.PublishTrustList(
				t.Context(),
				c.world.Provinces[own].NextList(func(l *list.List) { l.ApprovalAbove = 3 }).Raw,
			),
			"",
		)
		test(o)
		c.settle()
		c.checkEqual()
	})
}

func changes(status statuslog.Status, subjects ...byte) (events []statuslog.Event) {
	for _, s := range subjects {
		events = append(events, statuslog.Event{
			Kind:    statuslog.KindCredential,
			Subject: trust.Subject{s},
			Status:  status,
		})
	}

	return events
}

func (o office) want(what string, err error, code trust.RefusalCode) {
	o.Helper()
	if (code == "" && err != nil) || (code != "" && codeOf(err) != code) {
		o.Fatalf("%s = %v, want %q", what, err, code)
	}
}

func (o office) append(key string, events []statuslog.Event) error {
	_, err := o.AppendEventsOnce(o.Context(), consensustest.Labour, key, events)
	return err
}

func (o office) propose(events []statuslog.Event) trust.Digest {
	q := &state.OpenProposal{
		Authority:      consensustest.Labour,
		Officer:        officers["li"],
		IdempotencyKey: "key",
		Events:         events,
	}
	o.want("proposing", o.OpenProposal(WithAccessToken(o.Context(), "li"), q), "")
	return q.ID()
}

func (o office) approve(id trust.Digest, token, claimed string) error {
	return o.DecideProposal(WithAccessToken(o.Context(), token), &state.DecideProposal{
		Authority: consensustest.Labour,
		Officer:   officers[claimed],
		ID:        id,
		Status:    state.ProposalApproved,
	})
}

func (o office) wantStage(id trust.Digest, want state.ProposalStatus) {
	o.Helper()
	d := o.ReadTx()
	defer d.Close()

	if p, _, err := state.LoadProposal(d.StoreReader(), consensustest.Labour, id); err != nil || p.Status != want {
		o.Fatalf("LoadProposal() = %+v, %v, want %s", p, err, want)
	}
}

func TestApprovalFollowsTheReachOfAChange(t *testing.T) {
	withOffice(t, func(o office) {
		certificate := changes(statuslog.StatusSuspended, 1)
		certificate[0].Kind = statuslog.KindCertificate
		o.want("suspending a certificate", o.append("", certificate), state.ApprovalRequired)
		o.want("revoking", o.append("", changes(statuslog.StatusRevoked, 1)), state.ApprovalRequired)
		many := changes(statuslog.StatusSuspended, 1, 2, 3, 4)
		issuances := changes(statuslog.StatusValid, 1, 2, 3, 4)
		for i := range issuances {
			issuances[i].Kind = statuslog.KindIssuance
		}

		o.want("four issuances, which change no status", o.append("", issuances), "")
		o.want("four suspensions", o.append("", many), state.ApprovalRequired)
		for range 2 {
			o.want("two of them", o.append("repeated", many[:2]), "")
		}

		o.want("the other two", o.append("", many[2:]), state.ApprovalRequired)
		o.want("one lifting", o.append("", changes(statuslog.StatusValid, 1)), "")
		o.want("another lifting", o.append("", changes(statuslog.StatusValid, 2)), state.ApprovalRequired)

		id := o.propose(many)
		o.want("approving", o.approve(id, "wang", "wang"), "")
		o.want("four approved suspensions", o.append(id.String(), many), "")
		o.wantStage(id, state.ProposalRecorded)
		time.Sleep(time.Minute)
		o.want("three liftings on the next day", o.append("", changes(statuslog.StatusValid, 1, 2, 3)), "")
	})
}

func TestOnePersonIsNotASecondOfficer(t *testing.T) {
	withOffice(t, func(o office) {
		events := changes(statuslog.StatusRevoked, 1)
		id := o.propose(events)
		o.want("approving under another name", o.approve(id, "alias", "alias"), state.SameOfficer)
		o.want("approving as a program", o.approve(id, "robot", "robot"), state.SameOfficer)
		o.want("approving at a node that names another owner", o.approve(id, "li", "wang"), trust.BadToken)
		o.want("appending before the approval", o.append(id.String(), events), state.Conflict)
		o.want("approving", o.approve(id, "wang", "wang"), "")
		o.want("appending other events", o.append(id.String(), changes(statuslog.StatusRevoked, 1, 2)), trust.KeyReused)
		o.want("appending", o.append(id.String(), events), "")
	})
}

func TestApprovalIsRefusedAfterItsSubjectChanged(t *testing.T) {
	withOffice(t, func(o office) {
		events := changes(statuslog.StatusValid, 1, 2)
		id := o.propose(events)
		o.want("approving", o.approve(id, "wang", "wang"), "")
		o.want("suspending just before the append", o.append("", changes(statuslog.StatusSuspended, 2)), "")
		o.want("appending", o.append(id.String(), events), state.Conflict)
		o.wantStage(id, state.ProposalOutdated)
		o.want("approving again", o.approve(id, "wang", "wang"), state.Conflict)

		o.propose(events)
		o.want("suspending another credential", o.append("", changes(statuslog.StatusSuspended, 3)), "")
		o.want("approving the new proposal", o.approve(id, "wang", "wang"), "")
		o.want("appending it", o.append(id.String(), events), "")
	})
}

func TestOnlyAProgramsNumberedBatchSkipsApproval(t *testing.T) {
	withOffice(t, func(o office) {
		appendAs := func(token string, number uint64, events []statuslog.Event) error {
			_, err := o.AppendEventsNumbered(WithAccessToken(o.Context(), token), consensustest.Labour, number, events)
			return err
		}
		revocations := changes(statuslog.StatusRevoked, 1, 2, 3, 4)
		o.want("revoking without a connector's code", appendAs("robot", 1, revocations), state.ApprovalRequired)

		for i := range revocations {
			revocations[i].SourceStatusCode = statement.ConnectorCodePrefix
		}

		o.want("revoking as a person", appendAs("li", 1, revocations), state.ApprovalRequired)
		o.want("revoking without a number", appendAs("robot", 0, revocations), state.ApprovalRequired)
		o.want("revoking ahead of the log", appendAs("robot", 2, revocations), state.ApprovalRequired)
		o.want("revoking as a connector", appendAs("robot", 1, revocations), "")
		o.want("replacing the final statuses", appendAs("robot", 2, revocations), state.ApprovalRequired)
		o.want("using the whole allowance", o.append("", changes(statuslog.StatusSuspended, 5, 6, 7)), "")
	})
}

func TestFollowerForwardsAProgramsExemptProposal(t *testing.T) {
	withOffice(t, func(o office) {
		propose := func(key string) error {
			return o.OpenProposal(WithAccessToken(o.Context(), "robot"), &state.OpenProposal{
				Authority:      consensustest.Labour,
				Officer:        state.Officer{Name: "robot"},
				IdempotencyKey: key,
				Events:         changes(statuslog.StatusRevoked, 1),
			})
		}
		o.want("passing a program off as a person", propose("key"), trust.BadToken)
		o.want("proposing with a connector's key", propose(statement.ConnectorProposalPrefix+"1"), "")
	})
}
