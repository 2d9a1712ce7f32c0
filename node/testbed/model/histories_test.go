//go:build integration

package model_test

import (
	"cmp"
	"flag"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var (
	totalSteps = flag.Int("steps", 200, "number of steps in all histories together")
	length     = flag.Int("length", 100, "number of steps in one history")
	firstSeed  = flag.Uint64("seed", 1, "seed of the first history; the next ones count on; 0 picks one at random")
)

var refusedRevocations = [3]string{"removed tokens", "revocations", "refused"}

var either = []model.Answer{model.Valid, model.Invalid}

// requiredCases are the answers that a long run must have seen. The names are those of visit.cases.
var requiredCases = map[string][]model.Answer{
	"an old version":              either,
	"a new version":               either,
	"a file that shows a licence": either,
	"an end that has passed":      {model.Invalid},
	"a renewal":                   {model.Valid},
	"a shared certificate":        either,
	"a stolen shared key":         {model.Unknown},
	"a second CA":                 {model.Valid},
	"another holder":              {model.Unknown},
	ofdTwoKeys:                    either,
	ofdStranger:                   either,
	pdfTwoKeys:                    either,
	pdfStranger:                   {model.Unknown, model.Invalid},
}

// TestModel drives a federation through random histories, and checks every endpoint against the
// model after each step. See docs/evidence/tests.md.
func TestModel(t *testing.T) {
	useOneFixedSeed(t)
	counts := new(outcomes)
	start := time.Now()
	defer func() { t.Logf("%d steps in %v\n%s", counts.steps, time.Since(start).Round(time.Second), counts) }()

	for seed := cmp.Or(*firstSeed, uint64(rand.Uint32())); counts.steps < *totalSteps; seed++ {
		runHistory(t, counts, seed, *length)
	}

	// A run that is long enough must also have reached every important case and endpoint.
	isFullRun := *totalSteps >= 2000 && *only+*without == ""
	for name, answers := range requiredCases {
		for _, a := range answers {
			if isFullRun && counts.counts[[3]string{"cases", name, a.String()}] == 0 {
				t.Errorf("no endpoint has said %s in the case %q", a, name)
			}
		}
	}

	if isFullRun && counts.counts[refusedRevocations] == 0 {
		t.Error("no removed token was tried")
	}

	if isFullRun && counts.counts[crashesWithLoss] == 0 {
		t.Error("no crash has lost a write")
	}

	for _, d := range endpoints {
		for _, route := range d.routes {
			route = d.name + ": " + route
			if *totalSteps**allEndpoints >= 100*100 &&
				counts.counts[[3]string{"routes of endpoints", route, "valid"}] == 0 {
				t.Errorf("%s has never said valid, so nothing about it was checked", route)
			}
		}

		if d.at != nodesOnly &&
			*totalSteps**allEndpoints >= 100*100 &&
			counts.counts[[3]string{"endpoints of mirrors", d.name, "valid"}] == 0 {
			t.Errorf("%s has never said valid at a mirror", d.name)
		}

		takesPDF := d.scope == model.ScopeVerdict && d.serves == nil
		if takesPDF && *totalSteps**allEndpoints >= 200*100 &&
			counts.counts[[3]string{"endpoints, about a PDF", d.name, "valid"}] == 0 {
			t.Errorf("%s has never called a PDF valid", d.name)
		}
	}
}

// A licence is revoked. Then all nodes of its province crash, a mirror crashes, and another mirror is
// wiped. All answers must agree with the model, and the empty mirror must refuse queries. The short run of
// TestModel may not reach these operations.
func TestCrashesAndEmptyMirrors(t *testing.T) {
	useOneFixedSeed(t)
	rapid.Check(t, func(r *rapid.T) {
		w := &world{rapid: r, outcomes: new(outcomes), log: slog.New(slog.DiscardHandler)}
		failure := w.runInFederation(t, func() {
			p := w.mirrors[0].home
			w.issueUnder(p.anchors[0], asCode)
			l := w.recent[0]
			w.stateStatus(l, "revoked")
			w.crash(p.nodes...)
			w.isHealed = false
			w.healAndWaitForAnswers()

			w.crashMirrorAfterAnswer(w.mirrors[0], l)
			w.askEmptyMirror(w.mirrors[1])
			w.isHealed = false
			w.healAndWaitForAnswers()
		})
		if failure != nil {
			t.Error(failure)
		}

		if w.outcomes.counts[crashesWithLoss] == 0 {
			t.Errorf("no crash has lost a write:%s", w.outcomes)
		}
	})
}

// A token is replaced, and a backup that still has it is restored. The nodes must refuse a revocation with
// the old token after the restore and after a restart. To heal is to start and reconnect all nodes.
func TestRemovedTokenStaysRemoved(t *testing.T) {
	useOneFixedSeed(t)
	rapid.Check(t, func(r *rapid.T) {
		w := &world{rapid: r, outcomes: new(outcomes), log: slog.New(slog.DiscardHandler)}
		failure := w.runInFederation(t, func() {
			p := w.provinces[0]
			w.issueUnder(filter(p.anchors, func(a *anchor) bool { return a.authority.Operated })[0], asCode)
			heal := func() {
				w.isHealed = false
				w.heal()
				w.tryRemovedTokens(p)
			}

			p.backups = nil
			heal() // makes a backup
			w.replaceToken()
			w.loseCluster(p)
			w.restoreFrom(p, p.backups[0])
			heal()
			w.stop(p.nodes...)
			heal()
			w.waitForModelAnswers(w.recent[0])
		})
		if failure != nil {
			t.Error(failure)
		}

		if w.outcomes.counts[refusedRevocations] == 0 {
			t.Errorf("no node has refused the removed token:%s", w.outcomes)
		}
	})
}

// A backup has a proposed revocation and an open objection. An officer rejects the first and closes the
// second, and then the backup is restored. The licence must not be shown as disputed again until an
// officer resumes the objection, and all answers must agree with the model. To heal is to start and
// reconnect all nodes.
func TestRestoreUndoesNoDecision(t *testing.T) {
	useOneFixedSeed(t)
	rapid.Check(t, func(r *rapid.T) {
		w := &world{rapid: r, outcomes: new(outcomes), log: slog.New(slog.DiscardHandler)}
		failure := w.runInFederation(t, func() {
			p := w.provinces[0]
			l := w.newLicence(p.anchors[0], now(), asOFD)
			l.sign()
			must(p.store.Add(l.forms[len(l.forms)-1].data))
			postAsOfficer := func(route string, body, out any) {
				q := request{route: route, token: l.authority().secondToken, body: body}
				if r := w.write(p.nodes[0], q, out); !r.ok() {
					w.failf("%s: %s %s", route, r, r.problem.Detail)
				}
			}

			var objection struct{ ID string }
			const disputed, undisputed = true, false
			advanceObjection := func(state api.ObjectionState, wantDisputed bool) {
				decision := api.Decision{State: state, Note: "测试"}
				postAsOfficer("POST /v1/objections/"+objection.ID+"/steps", decision, nil)
				w.waitForDisputeFlag(l, wantDisputed)
			}

			heal := func() {
				w.isHealed = false
				w.heal()
			}

			d := &draft{by: l.authority(), licence: l, name: l.requestName(preferIdentifier)}
			d.fact = model.Fact{
				Kind:        model.Event,
				Province:    p.name(),
				Subject:     l.truth.Licence,
				Status:      "revoked",
				EffectiveAt: int64(now()),
			}
			proposed := w.propose(p.nodes[0], d, w.truth.StateFact(d.fact))
			postAsOfficer("POST /v1/objections", object{
				"identifier": l.identifier,
				"item":       "certificateHolderName",
				"ground":     "测试",
			}, &objection)
			advanceObjection(api.ObjectionAccepted, disputed)
			p.backups = nil
			heal() // makes a backup

			postAsOfficer("POST /v1/status-proposals/"+proposed.id+"/reject", nil, nil)
			advanceObjection(api.ObjectionUpheld, undisputed)
			spent := w.spendPasses(p) // a single-use code and link
			w.loseCluster(p)
			p.loss.passes = append(p.loss.passes, spent...)
			w.restoreFrom(p, p.backups[0])
			heal()
			w.waitForDisputeFlag(l, undisputed)
			advanceObjection(api.ObjectionChecking, disputed)
			w.spendPasses(p)

			w.stop(p.nodes...)
			heal()
			if p.loss != nil {
				w.failf("the report cannot be acknowledged")
			}

			w.waitForModelAnswers(l)
		})
		if failure != nil {
			t.Error(failure)
		}
	})
}

// Two licences are revoked, and a new trust list ends the status key between the two, which makes the
// second revocation void. No endpoint may call that licence valid, and a feed must list it as in doubt.
// Few random histories reach this case.
func TestVoidRevocationIsADoubt(t *testing.T) {
	useOneFixedSeed(t)
	rapid.Check(t, func(r *rapid.T) {
		w := &world{rapid: r, outcomes: new(outcomes), log: slog.New(slog.DiscardHandler)}
		failure := w.runInFederation(t, func() {
			p := w.provinces[0]
			a := p.authorities[1]
			under := filter(p.anchors, func(other *anchor) bool { return other.authority == a })[0]

			var l *licence
			for range 2 {
				l = w.newLicence(under, now(), asOFD)
				l.sign()
				must(p.store.Add(l.forms[len(l.forms)-1].data))

				d := &draft{by: a, licence: l, name: l.requestName(preferIdentifier)}
				d.fact = model.Fact{
					Kind:        model.Event,
					Province:    p.name(),
					Subject:     l.truth.Licence,
					Status:      "revoked",
					EffectiveAt: int64(now()),
				}
				w.submit(d)
			}

			w.isHealed = false
			next := w.nextPosition(p)

			void := l.events[0]
			keys := slices.Clone(entryIn(&p.list().List, a.ID).StatusKeys)
			keys[0].Until = &void.position.Position
			a.StatusKey = trusttest.NewKey()
			w.publishList(p, func(l *list.List) {
				entryIn(l, a.ID).StatusKeys = append(keys, list.StatusKey{Key: a.StatusKey.Public(), From: next})
			})

			w.isHealed = false
			w.heal()
			w.askAndCheck(l, endpoints) // to the model the revocation is still in the log, so none may say valid
		})

		compared := w.outcomes.counts[[3]string{"cases", "a feed with doubts", model.Unknown.String()}]
		if failure != nil {
			t.Error(failure)
		}

		if compared == 0 {
			t.Errorf("no feed with doubts was compared:%s", w.outcomes)
		}
	})
}
