package model_test

import (
	"context"
	"encoding/json"
	"iter"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// runAfterSteps runs the steps, which are separated by commas, and then calls test.
func runAfterSteps(t *testing.T, steps string, test func(*testing.T, *simulation)) {
	c := loadCast(t)
	dir := newMemoryDir(t)
	defer os.RemoveAll(dir)

	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(c, dir, new(outcomes))
		defer s.registry.close()
		defer s.table.closeConnector()

		for step := range strings.SplitSeq(steps, ",") {
			s.runStep(must(parseStep(step)))
		}

		test(t, s)
	})
}

// judge returns the verdict on the named document.
func (s *simulation) judge(name string) *verdict.Verdict {
	tx := s.registry.ReadTx()
	defer tx.Close()

	input := verdict.Input{Now: now(), SubjectKeys: s.subjectKeys, Budget: budget.New(verdict.MaxWork, nil)}
	return verdict.Judge(tx.View, tx, s.document(name).parsed, input)
}

// voidLastBatch also drops the heartbeat interval, or else no licence would be valid until the connector runs.
func (s *simulation) voidLastBatch() {
	s.dropInterval(nil)
	s.registry.voidLastBatch()
}

// assertResult fails unless the verdict on the named document has the result want.
func (s *simulation) assertResult(t *testing.T, name, want string) {
	t.Helper()
	if v := s.judge(name); string(v.Result) != want {
		t.Fatalf("the verdict on %s is %s, want %s", name, describeVerdict(v), want)
	}
}

// sendWithToken sends events as a connector would, and reports whether the node has accepted them.
func (s *simulation) sendWithToken(events ...api.Event) bool {
	for i := range events {
		events[i].SourceStatusCode = statement.ConnectorCodePrefix
	}

	_, err := s.registry.newClient().PushNumberedEvents(context.Background(), connectorToken, api.Events{
		Authority: s.authority.Code,
		Number:    s.registry.nextBatchNumber(),
		Events:    events,
	})
	s.registry.takeAccepted()
	return err == nil
}

// sendWithApproval sends events in the name of two officers, and reports whether they were logged. It
// does not tell the model.
func (s *simulation) sendWithApproval(events ...api.Event) bool {
	request := api.Events{Authority: s.authority.Code, Events: events}
	if len(events) == 0 || s.post(officerToken, "/v1/status-proposals", request, nil) != "" {
		return false
	}

	id := s.registry.takeAccepted()[0].(*state.OpenProposal).ID()
	s.post(secondOfficerToken, "/v1/status-proposals/"+id.String()+"/approve", nil, nil)
	return len(s.registry.takeAccepted()) > 0
}

// revokeWithApproval has two officers revoke a document, and reports whether that was logged.
func (s *simulation) revokeWithApproval(name string) bool {
	d := s.document(name)
	if d.truth.IsFile {
		return s.sendWithApproval(s.draft(d, "status=revoked")...)
	}

	return s.sendWithApproval(api.Event{Identifier: d.identifier, Status: "revoked"})
}

// versionIdentifier returns the identifier of a version of the document "licence".
func (s *simulation) versionIdentifier(version int) string {
	return must(identifier.NewLicence(licenceType, s.authority.Code, "RULES1", version)).Text()
}

func (s *simulation) listedSubjectKeys() keyring {
	return s.subjectKeys[:len(s.registry.trustList.SubjectKeyDigests())]
}

// statusAttempts returns statuses that an attacker might state for the documents of a family, under
// every subject key.
func (s *simulation) statusAttempts(family string) (events []api.Event) {
	for subject, name := range s.subjectsOfFamily(family) {
		kind := "credential"
		if name != permitKey && s.document(name).truth.IsFile {
			kind = "file"
		}

		events = append(events,
			api.Event{Kind: kind, Subject: &subject, Status: "valid"},
			api.Event{Kind: kind, Subject: &subject, Status: "other"},
			api.Event{Kind: kind, Subject: &subject, Status: "superseded", Effective: new(now() - year)},
		)
	}

	return events
}

// subjectsOfFamily yields the subjects of a family with their names, in a fixed order.
func (s *simulation) subjectsOfFamily(family string) iter.Seq2[trust.Subject, string] {
	subjects := []trust.Subject{
		statement.LicenceKeySubject(s.subjectKeys[0], s.authority.Code, statuslog.DefaultSource, permitKey),
	}
	for _, key := range s.listedSubjectKeys() {
		for _, d := range s.documents {
			if d.truth.IsFile {
				subjects = append(subjects, key.FileSubject(d.ranges[len(d.ranges)-1]))
			} else {
				subjects = append(subjects, key.Subject(d.identifier))
			}
		}
	}

	return func(yield func(trust.Subject, string) bool) {
		for _, subject := range subjects {
			if name := s.namesBySubject[subject]; s.familyOf(name) == family && !yield(subject, name) {
				return
			}
		}
	}
}

// correctionAttempts returns a correction of each event about the documents of a family.
func (s *simulation) correctionAttempts(family string) (events []api.Event) {
	tx := s.registry.ReadTx()
	defer tx.Close()

	for subject := range s.subjectsOfFamily(family) {
		for _, kind := range []statuslog.Kind{statuslog.KindCredential, statuslog.KindFile} {
			for _, e := range must(tx.Events(rulesProvince, s.authority.Code, kind, subject)) {
				correction := api.Event{Kind: kind.String(), Subject: &subject, Status: "valid"}
				correction.Corrects = new(api.Position(e.Ref))
				events = append(events, correction)
			}
		}
	}

	return events
}

// relinkAttempts returns affirmations that link the files of a family to every kind of licence.
func (s *simulation) relinkAttempts(family string) (events []api.Event) {
	links := []api.Event{{}, {Licence: &trust.Subject{0xbb}}}
	identifiers := []string{s.document("bystander").identifier}
	if family == "licence" {
		identifiers = append(identifiers, s.versionIdentifier(1), s.versionIdentifier(2), s.versionIdentifier(3))
	}

	for _, id := range identifiers {
		links = append(links, api.Event{Identifier: id}, api.Event{Identifier: id, Licence: &trust.Subject{0xbb}})
		for _, key := range s.listedSubjectKeys() {
			links = append(links, api.Event{Identifier: id, Licence: new(key.Subject(id))})
		}
	}

	for subject, name := range s.subjectsOfFamily(family) {
		if name != permitKey && s.document(name).truth.IsFile {
			events = append(events, api.Event{Subject: &subject, Licence: &trust.Subject{0xbb}})
		}
	}

	for _, d := range s.documents {
		if d.family != family || !d.truth.IsFile {
			continue
		}

		for _, e := range links {
			e.File = d.ranges[len(d.ranges)-1]
			events = append(events, e)
		}
	}

	for i := range events {
		events[i].Kind = "affirmation"
		events[i].Status = "valid"
		events[i].Expires = statuslog.NoExpiry
	}

	return events
}

// revokedDocuments returns the names of the documents of a family that a revocation has ended.
// justRevoked may name one whose revocation is hidden by an earlier final status.
func (s *simulation) revokedDocuments(family, justRevoked string) (names []string) {
	for _, d := range s.documents {
		if d.family == family && (d.name == justRevoked || s.judge(d.name).HasFinding(verdict.CredentialRevoked)) {
			names = append(names, d.name)
		}
	}

	// Two officers may have put the first version back in force since an earlier revocation.
	if justRevoked == "licence-v2" {
		names = append(names, "licence")
	}

	if slices.Contains(names, "licence") && s.truth.IsLinked("licence-pdf") {
		names = append(names, "licence-pdf")
	}

	return names
}

// borrowToken has two officers revoke a document, and fails if the connector's token alone can then make
// anything valid that is revoked. The model does not follow an attacker, so this step ends a history.
func (s *simulation) borrowToken(words []string) {
	name := words[0]
	family := s.familyOf(name)
	random := rand.New(rand.NewPCG(s.registry.View().AppliedIndex, 0))
	s.requireSecondOfficer([]string{""})
	defer clear(s.namesToJudge)

	if words[1] == "prepared" {
		s.rotateSubjectKey(nil)
		for _, e := range s.statusAttempts(family) {
			if e.Status == "valid" || random.IntN(10) == 0 {
				s.sendWithToken(e)
			}
		}
	}

	if !s.revokeWithApproval(name) {
		name = ""
	}

	revokedNames := s.revokedDocuments(family, name)
	if words[2] == "voided" && name != "" && s.registry.nextBatchNumber() > 2 {
		s.voidLastBatch()
	}

	if words[3] == "new-key" {
		s.rotateSubjectKey(nil)
	}

	// An attacker's own final status would hide a revival, so the first round has none.
	attempts := slices.Concat(s.statusAttempts(family), s.correctionAttempts(family), s.relinkAttempts(family))
	for round := range 2 {
		for _, i := range random.Perm(len(attempts)) {
			if (round == 0 && attempts[i].Status != "valid") || !s.sendWithToken(attempts[i]) {
				continue
			}

			s.outcomes.add("events of a borrowed token", attempts[i].Kind, "run")
			for _, name := range revokedNames {
				if s.judge(name).Result == verdict.Valid {
					s.failf("%s is valid after the token has sent %s.", name, must(json.Marshal(attempts[i])))
				}
			}
		}
	}
}

// A PDF is affirmed. In the step "borrow-token DOCUMENT", two officers revoke the document, and an
// attacker sends events with the connector's token. The step fails if anything revoked becomes valid.
// Before the attack, "voided" makes the revocation void and "new-key" rotates the subject key.
func TestBorrowedTokenRevivesNothing(t *testing.T) {
	const (
		affirm = "row licence-pdf valid,"
		rotate = "rotate-subject-key,"
	)
	for name, steps := range map[string]string{
		"one subject key":                    affirm + "borrow-token licence",
		"new key after the revocation":       affirm + "borrow-token licence new-key",
		"new key before the revocation":      affirm + rotate + "borrow-token licence",
		"new key before the affirmation":     rotate + affirm + "borrow-token licence",
		"revoked higher version":             affirm + "borrow-token licence-v2",
		"revoked higher version, new key":    affirm + "borrow-token licence-v2 new-key",
		"void revocation, new key":           affirm + "borrow-token licence voided new-key",
		"void revocation of a file, new key": "affirm permit permanent, borrow-token permit voided new-key",
	} {
		t.Run(name, func(t *testing.T) {
			var history []ruleStep
			for step := range strings.SplitSeq(steps, ",") {
				history = append(history, must(parseStep(step)))
			}

			counts := new(outcomes)
			if _, err := runRules(t, history, counts); err != nil {
				t.Fatal(err)
			}

			if counts.counts[[3]string{"events of a borrowed token", "affirmation", "run"}] == 0 {
				t.Error("the node refused even the harmless affirmations, so the requests may be malformed")
			}
		})
	}
}

// An event under a new subject key must not draw a revocation away from the subject that the PDF links to.
func TestRevocationReachesFileDespitePlantedEvent(t *testing.T) {
	const steps = "row licence valid, affirm licence-pdf permanent unlisted, rotate-subject-key, require-second-officer"
	for _, plantedStatus := range []string{"valid", "revoked"} {
		for _, revoker := range []string{"officers", "table"} {
			t.Run(plantedStatus+"/"+revoker, func(t *testing.T) {
				runAfterSteps(t, steps, func(t *testing.T, s *simulation) {
					newSubject := s.subjectKeys[1].Subject(s.versionIdentifier(1))
					if !s.sendWithToken(api.Event{Subject: &newSubject, Status: plantedStatus}) {
						t.Fatal("the node refused the planted event")
					}

					s.assertResult(t, "licence-pdf", "valid")
					if revoker == "officers" {
						s.revokeWithApproval("licence")
					} else {
						s.setRow("licence", newTableRow("revoked", ""))
						must(s.runPass())
					}

					s.assertResult(t, "licence-pdf", "invalid")
				})
			})
		}
	}
}

// The table has a valid licence with a PDF. After a key rotation, the connector's token revokes it under
// the new subject key. A correction by two officers, which names only the identifier, makes it valid
// again.
func TestOfficersCorrectRevocationUnderAnySubjectKey(t *testing.T) {
	const steps = "row licence-pdf valid, rotate-subject-key, require-second-officer"
	runAfterSteps(t, steps, func(t *testing.T, s *simulation) {
		id := s.versionIdentifier(1)
		s.sendWithToken(api.Event{Subject: new(s.subjectKeys[1].Subject(id)), Status: "revoked"})
		s.assertResult(t, "licence", "invalid")

		s.sendWithApproval(api.Event{Identifier: id, Status: "valid", Corrects: &api.Position{Position: 1}})
		s.assertResult(t, "licence", "valid")
	})
}

// A licence is indeterminate because the trust list no longer accepts the batch that revoked it. The
// connector's token cannot make it valid under a new subject key, but two officers can.
func TestOfficersSettleVoidRevocationAfterKeyRotation(t *testing.T) {
	runAfterSteps(t, "row licence-pdf valid, require-second-officer", func(t *testing.T, s *simulation) {
		id := s.versionIdentifier(1)
		s.revokeWithApproval("licence")
		s.voidLastBatch()
		s.rotateSubjectKey(nil)
		validUnderNewKey := api.Event{Subject: new(s.subjectKeys[1].Subject(id)), Status: "valid"}
		s.sendWithToken(validUnderNewKey)
		s.assertResult(t, "licence", "indeterminate")

		s.sendWithApproval(api.Event{Identifier: id, Status: "valid"})
		s.assertResult(t, "licence", "valid")

		s.sendWithToken(validUnderNewKey)
		s.assertResult(t, "licence", "valid")
	})
}

// By rule V11, a revocation leaves a higher version without events in doubt, and does not revoke it.
func TestTokenDeclaresHigherVersionValidWithoutRevivingRevokedOne(t *testing.T) {
	const steps = "row licence-pdf valid, officer licence revoked, require-second-officer"
	runAfterSteps(t, steps, func(t *testing.T, s *simulation) {
		s.assertResult(t, "licence-v2", "indeterminate")

		subject := s.subjectKeys[0].Subject(s.versionIdentifier(2))
		s.sendWithToken(api.Event{Subject: &subject, Status: "valid", Expires: statuslog.NoExpiry})
		s.assertResult(t, "licence-v2", "valid")
		s.assertResult(t, "licence", "invalid")
		s.assertResult(t, "licence-pdf", "invalid")
	})
}

// The first version is superseded, and then a different row names its PDF. No pass needs an approval. The
// PDF becomes valid again only if that row is a valid higher version of the same licence.
func TestTableMovesFileOnlyToHigherVersion(t *testing.T) {
	const steps = "require-second-officer, row licence-pdf valid, row licence-v2 valid"
	for name, test := range map[string]struct{ moreSteps, newRow, want string }{
		"higher version":          {"", "licence-v2", "valid"},
		"higher version, new key": {", rotate-subject-key", "licence-v2", "valid"},
		"revoked higher version":  {", officer licence-v2 revoked, decide approve", "licence-v2", "invalid"},
		"different licence":       {"", "bystander", "invalid"},
	} {
		t.Run(name, func(t *testing.T) {
			runAfterSteps(t, steps+test.moreSteps, func(t *testing.T, s *simulation) {
				s.assertResult(t, "licence-pdf", "invalid")

				row := newTableRow("valid", "")
				row.hasPDF = true
				s.setRow(test.newRow, row)
				delete(s.table.rows, "licence")
				if _, err := s.runPass(); err != nil {
					t.Fatal(err)
				}

				s.assertResult(t, "licence-pdf", test.want)
			})
		})
	}
}

// A mass revocation in the table has awaited confirmation for two hours. Its documents are indeterminate,
// while an unrelated licence (bystander) stays valid. Repairing the rows makes them valid again.
func TestRepairEndsHoldWithoutConfirmation(t *testing.T) {
	const steps = "require-heartbeats, row licence-pdf valid, row permit valid, mass-change revoked, wait 2h"
	runAfterSteps(t, steps, func(t *testing.T, s *simulation) {
		assertHeldCount := func(want int) {
			t.Helper()
			if got := must(s.registry.newClient().HeldChanges(t.Context(), officerToken)).Count; got != want {
				t.Errorf("the node shows %d held changes, want %d", got, want)
			}
		}

		s.assertResult(t, "permit", "indeterminate")
		s.assertResult(t, "bystander", "valid")
		assertHeldCount(3)

		s.repairAllRows([]string{""})
		s.assertResult(t, "permit", "valid")
		s.assertResult(t, "licence-pdf", "valid")
		assertHeldCount(0)
	})
}
