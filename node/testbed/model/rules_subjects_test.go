package model_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// twoKeySteps links the PDF to the licence's subject under the first of two subject keys.
const twoKeySteps = "row licence valid, affirm licence-pdf permanent unlisted, rotate-subject-key, require-second-officer"

// plantStatus has the connector's token state a status for the licence under the subject key keyIndex.
func (s *simulation) plantStatus(t *testing.T, keyIndex int, status string) {
	t.Helper()
	subject := s.subjectKeys[keyIndex].Subject(s.versionIdentifier(1))
	if !s.sendWithToken(api.Event{Subject: &subject, Status: status}) {
		t.Fatalf("the node refused the status %s", status)
	}
}

func (s *simulation) lastPosition() *api.Position {
	return &api.Position{Position: s.registry.View().Provinces[rulesProvince].Log.Size - 1}
}

func (s *simulation) lastRange(name string) trust.Digest {
	ranges := s.document(name).ranges
	return ranges[len(ranges)-1]
}

// syncLicenceRow gives the licence's row a status, and runs the connector without telling the model.
func (s *simulation) syncLicenceRow(t *testing.T, status string) {
	t.Helper()
	time.Sleep(time.Minute)
	s.setRow("licence", newTableRow(status, ""))
	if _, err := s.runPass(); err != nil {
		t.Fatal(err)
	}

	s.registry.takeAccepted()
}

func TestOfficersSettleVoidRevocationUnderSecondKey(t *testing.T) {
	for _, isCorrection := range []bool{false, true} {
		runAfterSteps(t, twoKeySteps, func(t *testing.T, s *simulation) {
			s.plantStatus(t, 1, "revoked")
			reinstatement := api.Event{Identifier: s.versionIdentifier(1), Status: "valid"}
			if isCorrection {
				reinstatement.Corrects = s.lastPosition()
			}

			s.voidLastBatch()
			s.sendWithToken(reinstatement)
			s.assertResult(t, "licence", "indeterminate")

			s.sendWithApproval(reinstatement)
			s.assertResult(t, "licence", "valid")
		})
	}
}

func TestOfficersSettleVoidRevocationOfFileUnderAnyKey(t *testing.T) {
	for keyIndex := range 2 {
		runAfterSteps(t, twoKeySteps, func(t *testing.T, s *simulation) {
			digest := s.lastRange("licence-pdf")
			revokedSubject := s.subjectKeys[keyIndex].FileSubject(digest)
			otherSubject := s.subjectKeys[1-keyIndex].FileSubject(digest)
			s.sendWithToken(api.Event{Kind: "file", Subject: &otherSubject, Status: "valid"})
			s.sendWithToken(api.Event{Kind: "file", Subject: &revokedSubject, Status: "revoked"})
			s.voidLastBatch()
			s.assertResult(t, "licence-pdf", "indeterminate")

			s.sendWithApproval(s.draft(s.document("licence-pdf"), "status=valid")...)
			s.assertResult(t, "licence-pdf", "valid")
		})
	}
}

func TestTableSuspendsLicenceDespiteFloodedSubject(t *testing.T) {
	const limit = statuslog.MaxHistory
	for _, countsByKey := range [][2]int{{0, limit - 1}, {0, limit}, {limit - 1, 1}, {limit - 1, limit}} {
		t.Run(fmt.Sprint(countsByKey), func(t *testing.T) {
			runAfterSteps(t, twoKeySteps, func(t *testing.T, s *simulation) {
				for keyIndex, count := range countsByKey {
					for range count {
						s.plantStatus(t, keyIndex, "valid")
					}
				}

				s.syncLicenceRow(t, "suspended")
				for _, name := range []string{"licence", "licence-pdf"} {
					if s.judge(name).Result == "valid" {
						t.Errorf("%s is valid despite the suspension", name)
					}
				}
			})
		})
	}
}

func TestCorrectingRevocationReachesFiles(t *testing.T) {
	runAfterSteps(t, twoKeySteps, func(t *testing.T, s *simulation) {
		id := s.versionIdentifier(1)
		s.plantStatus(t, 1, "cancelled")
		s.sendWithApproval(api.Event{Identifier: id, Status: "revoked", Corrects: s.lastPosition()})
		s.assertResult(t, "licence-pdf", "invalid")

		s.sendWithApproval(api.Event{Identifier: id, Status: "valid", Corrects: s.lastPosition()})
		s.assertResult(t, "licence-pdf", "valid")
		s.assertResult(t, "licence", "valid")
	})
}

// A log may link a file to the licence's subject under any of its keys.
func TestStatusesReachFileLinkedUnderSecondKey(t *testing.T) {
	for _, writer := range []string{"officers", "table"} {
		t.Run(writer, func(t *testing.T) {
			runAfterSteps(t, twoKeySteps, func(t *testing.T, s *simulation) {
				id := s.versionIdentifier(1)
				s.plantStatus(t, 1, "valid")
				link := newAffirmation(s.lastRange("licence-pdf"), id)
				link.Licence = new(s.subjectKeys[1].Subject(id))
				if !s.sendWithToken(link) {
					t.Fatal("the node refused the link")
				}

				for _, status := range []string{"suspended", "valid", "revoked"} {
					if writer == "table" {
						s.syncLicenceRow(t, status)
					} else {
						s.sendWithApproval(api.Event{Identifier: id, Status: status})
					}

					if got := s.judge("licence-pdf").Result; (got == "valid") != (status == "valid") {
						t.Fatalf("the file of a %s licence is %s", status, got)
					}
				}
			})
		})
	}
}

func newAffirmation(digest trust.Digest, id string) api.Event {
	return api.Event{Kind: "affirmation", File: digest, Identifier: id, Status: "valid", Expires: statuslog.NoExpiry}
}

func TestNewFileTakesRevocationUnderSecondKey(t *testing.T) {
	runAfterSteps(t, twoKeySteps, func(t *testing.T, s *simulation) {
		s.plantStatus(t, 1, "revoked")
		s.sendWithApproval(newAffirmation(s.lastRange("permit"), s.versionIdentifier(1)))
		s.assertResult(t, "permit", "invalid")
	})
}

func TestNodeLimitsVersionsOfLinksInOneRequest(t *testing.T) {
	runAfterSteps(t, twoKeySteps, func(t *testing.T, s *simulation) {
		request := api.Events{Authority: s.authority.Code, Number: s.registry.nextBatchNumber()}
		for i := range byte(5) {
			link := newAffirmation(trust.Digest{1, i}, s.versionIdentifier(999))
			link.Licence = new(s.subjectKeys[0].Subject(link.Identifier))
			request.Events = append(request.Events, link)
		}

		_, err := s.registry.newClient().PushNumberedEvents(t.Context(), connectorToken, request)
		if err == nil || !strings.Contains(err.Error(), "lower versions") {
			t.Errorf("PushNumberedEvents() = %v, want a refusal of too many lower versions", err)
		}
	})
}

func TestBackdatedReinstatementKeepsHeldCount(t *testing.T) {
	const steps = "row licence-pdf valid, row permit valid, mass-change revoked, require-second-officer"
	runAfterSteps(t, steps, func(t *testing.T, s *simulation) {
		reinstatement := api.Event{Identifier: s.versionIdentifier(1), Status: "valid", Effective: new(now() - year)}
		if !s.sendWithApproval(reinstatement) {
			t.Fatal("the node refused the reinstatement")
		}

		if got := must(s.registry.newClient().HeldChanges(t.Context(), officerToken)).Count; got != 3 {
			t.Errorf("the node shows %d held changes, want 3", got)
		}
	})
}

func TestBulkRequestIsLinearizableWithSeveralKeys(t *testing.T) {
	for steps, want := range map[string]bool{"row licence valid": false, twoKeySteps: true} {
		runAfterSteps(t, steps, func(t *testing.T, s *simulation) {
			s.registry.wasLinearized.Store(false)
			s.sendWithToken(
				api.Event{Identifier: s.versionIdentifier(1), Status: "suspended"},
				api.Event{Identifier: "verbatim:A1", Status: "suspended"},
			)
			if got := s.registry.wasLinearized.Load(); got != want {
				t.Errorf("after %s: linearizable = %v, want %v", steps, got, want)
			}
		})
	}
}

// An import skips a row whose preview shows that the status is already logged.
func TestPreviewShowsSubjectThatMissesRevocation(t *testing.T) {
	runAfterSteps(t, twoKeySteps, func(t *testing.T, s *simulation) {
		s.plantStatus(t, 1, "valid")
		s.plantStatus(t, 0, "revoked")
		revocation := api.Event{Identifier: s.versionIdentifier(1), Status: "revoked"}
		request := api.Events{Authority: s.authority.Code, Events: []api.Event{revocation}}
		got := must(s.registry.newClient().Preview(t.Context(), officerToken, request))[0]
		if got.Previous != statuslog.StatusValid || got.Implied != 0 {
			t.Errorf("Preview() = %+v, want one event, for the subject that is still valid", got)
		}
	})
}
