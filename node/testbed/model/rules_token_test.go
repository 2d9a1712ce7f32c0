package model_test

import (
	"context"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// afterHistory runs the steps, which are separated by commas, and then calls test.
func afterHistory(t *testing.T, steps string, test func(*testing.T, *simulation)) {
	c := loadCast(t)
	dir := memoryDir(t)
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

// assertResult fails unless the verdict on the named document has the result want.
func (s *simulation) assertResult(t *testing.T, name, want string) {
	t.Helper()
	tx := s.registry.ReadTx()
	defer tx.Close()

	input := verdict.Input{Now: now(), SubjectKeys: s.subjectKeys, Budget: budget.New(verdict.MaxWork, nil)}
	if v := verdict.Judge(tx.View, tx, s.document(name).parsed, input); string(v.Result) != want {
		t.Fatalf("the verdict on %s is %s, want %s", name, describeVerdict(v), want)
	}
}

// revivalAttempts returns events with which an attacker might revive the licence or its PDF, under the
// first two subject keys.
func (s *simulation) revivalAttempts() (events []api.Event) {
	pdf := s.document("licence-pdf")
	links := []*trust.Subject{nil, {0xbb}}
	fileNames := []api.Event{{File: pdf.ranges[0]}}
	for _, key := range s.subjectKeys[:2] {
		licence := new(key.Subject(pdf.identifier))
		file := new(key.FileSubject(pdf.ranges[0]))
		links = append(links, licence)
		fileNames = append(fileNames, api.Event{Subject: file})
		events = append(events,
			api.Event{Subject: licence, Status: "valid"},
			api.Event{Subject: licence, Status: "other"},
			api.Event{Subject: licence, Status: "superseded", Effective: new(now() - year)},
			api.Event{Kind: "file", Subject: file, Status: "valid"},
		)
		for position := range s.registry.nextBatchNumber() - 1 {
			events = append(events, api.Event{
				Subject:  licence,
				Status:   "valid",
				Corrects: &api.Position{Position: position},
			})
		}
	}

	for _, e := range fileNames {
		e.Kind = "affirmation"
		e.Status = "valid"
		e.Expires = statuslog.NoExpiry
		for _, e.Licence = range links {
			events = append(events, e)
		}
	}

	return events
}

func TestBorrowedTokenRevivesNothing(t *testing.T) {
	const (
		affirm = "row licence-pdf valid,"
		revoke = "officer licence revoked,"
		rotate = "rotate-subject-key,"
	)
	for name, steps := range map[string]string{
		"one subject key":                affirm + revoke,
		"new key after the revocation":   affirm + revoke + rotate,
		"new key before the revocation":  affirm + rotate + revoke,
		"new key before the affirmation": rotate + affirm + revoke,
	} {
		t.Run(name, func(t *testing.T) {
			afterHistory(t, steps+"require-second-officer", func(t *testing.T, s *simulation) {
				attempts := s.revivalAttempts()
				random := rand.New(rand.NewPCG(1, 1))
				acceptedCount := 0

				// Each attempt is made twice, so that it also follows every other attempt.
				for _, i := range append(random.Perm(len(attempts)), random.Perm(len(attempts))...) {
					attempts[i].SourceStatusCode = statement.ConnectorCodePrefix
					_, err := s.registry.newClient().PushNumberedEvents(t.Context(), connectorToken, api.Events{
						Authority: s.authority.Code,
						Number:    s.registry.nextBatchNumber(),
						Events:    attempts[i : i+1],
					})
					if err != nil {
						continue
					}

					acceptedCount++
					s.assertResult(t, "licence", "invalid")
					s.assertResult(t, "licence-pdf", "invalid")
				}

				if acceptedCount == 0 {
					t.Error("the node refused even the harmless events, so the requests may be malformed")
				}
			})
		})
	}
}

func TestConnectorWaitsForUpgradeOfLeader(t *testing.T) {
	const steps = "row licence valid, require-second-officer, require-heartbeats, row licence revoked unsynced"
	afterHistory(t, steps, func(t *testing.T, s *simulation) {
		runForAMinute := func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := s.table.connector.Run(ctx); err != nil {
				t.Fatalf("Run() = %v, want it to keep running", err)
			}
		}

		s.registry.hasOldLeader = true
		runForAMinute()
		s.assertResult(t, "bystander", "indeterminate")

		s.registry.hasOldLeader = false
		runForAMinute()
		s.assertResult(t, "licence", "invalid")
		s.assertResult(t, "bystander", "valid")
	})
}

func TestRepairEndsHoldWithoutConfirmation(t *testing.T) {
	const steps = "require-heartbeats, row licence-pdf valid, row permit valid, mass-change revoked, wait 2h"
	afterHistory(t, steps, func(t *testing.T, s *simulation) {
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
