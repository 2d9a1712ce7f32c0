//go:build integration

package model_test

import (
	"log/slog"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/model"
)

// A revocation is in no backup, and its cluster is lost. Whoever else has it, it must end as
// invalid at every node and mirror.
func TestRecoveryUsesEveryCopy(t *testing.T) {
	for name, history := range map[string]func(w *world, p *province, revoke func()){
		"a new epoch": func(w *world, p *province, revoke func()) {
			revoke()
			w.newEpochAndRestore(p, p.backups[0])
		},
		"only the mirrors have it": func(w *world, p *province, revoke func()) {
			w.restoreBehindMirror(p.backups[0], revoke)
		},
		"stolen keys": func(w *world, p *province, revoke func()) {
			old := p.backups[0]
			revoke()
			time.Sleep(electionTime)
			w.isHealed = false
			w.pinHonestHead(w.stealKeysOf(p))
			w.loseCluster(p)
			w.restoreFrom(p, old)
			w.replaceStolenKeys(p)
		},
		"a replaced head key": func(w *world, p *province, revoke func()) {
			revoke()
			w.heal()
			w.loseCluster(p)
			w.restored = p
			w.restoreFrom(p, p.backups[0])
			w.stop(p.nodes...)
			w.replaceHeadKey(p)
			for _, other := range w.provinces {
				w.sendNational(other.nodes[0])
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			useOneFixedSeed(t)
			rapid.Check(t, func(r *rapid.T) {
				w := &world{rapid: r, outcomes: new(outcomes), log: slog.New(slog.DiscardHandler)}
				failure := w.runInFederation(t, func() { w.assertRevocationSurvives(history) })
				if failure != nil {
					t.Error(failure)
				}
			})
		})
	}
}

func (w *world) assertRevocationSurvives(history func(w *world, p *province, revoke func())) {
	p := w.mirrors[0].home
	l := w.newLicence(p.anchors[0], now(), asCode)
	l.sign()
	w.isHealed = false
	w.heal()
	history(w, p, func() {
		d := &draft{by: l.authority(), licence: l, name: l.requestName(preferHandle)}
		f := w.truth.StateFact(model.Fact{
			Kind:        model.Event,
			Province:    p.name(),
			Subject:     l.truth.Licence,
			Status:      "revoked",
			EffectiveAt: int64(now()),
		})
		d.fact = *f
		w.isHealed = false
		q := request{route: "POST /v1/status-batches", token: d.by.Token, body: d.json(reasonOf(f))}
		r := w.write(p.nodes[0], q, nil)
		if r.problem.Code == "approval-required" {
			w.approve(p.nodes[0], w.propose(p.nodes[0], d, f))
			return
		}

		if !r.ok() {
			w.failf("the revocation is refused: %s %s", r, r.problem.Detail)
		}

		w.recordLogged(p.nodes[0], d, f, api.Position{}, false)
	})

	w.isHealed = false
	w.heal()
	w.waitForModelAnswers(l)
	for _, v := range w.askAndCheck(l, cheapEndpoints[:1]) {
		if v.Answer != model.Invalid {
			w.failf("the revocation is lost:%v", v)
		}
	}
}
