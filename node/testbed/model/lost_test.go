//go:build integration

package model_test

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// An event reaches only one other province, which is then suspended. The home loses the event in a
// restore. The suspended province cannot learn of the loss, so it goes on applying the event. The
// model must allow that there, and nowhere else.
func TestSuspendedProvinceKeepsALostEvent(t *testing.T) {
	useOneFixedSeed(t)
	rapid.Check(t, func(r *rapid.T) {
		w := &world{rapid: r, outcomes: new(outcomes), log: slog.New(slog.DiscardHandler)}
		failure := w.runInFederation(t, func() {
			home := w.provinces[0]
			suspended := w.provinces[len(w.provinces)-1]
			l := w.newLicence(home.anchors[0], now(), asCode)
			l.sign()
			heal := func() {
				w.isHealed = false
				w.heal()
			}

			heal()

			w.partitionBy(func(n *member) int {
				if n.home == home || n.home == suspended {
					return 2
				}

				return 1
			})

			d := &draft{by: l.authority(), licence: l, name: l.requestName(preferHandle)}
			f := w.truth.StateFact(model.Fact{
				Kind:        model.Event,
				Province:    home.name(),
				Subject:     l.truth.Licence,
				Status:      "suspended",
				EffectiveAt: int64(now()),
			})
			d.fact = *f
			r := w.write(home.nodes[0], request{
				route: "POST /v1/status-batches",
				token: d.by.Token,
				body:  d.json(reasonOf(f)),
			}, nil)
			if !r.ok() {
				w.failf("the event is refused: %s %s", r, r.problem.Detail)
			}

			w.recordLogged(home.nodes[0], d, f, api.Position{}, false)
			time.Sleep(electionTime) // the event reaches the other province

			w.loseCluster(home)
			w.setMembership(suspended, national.Suspended, func(*national.Province) {})
			w.restored = home
			w.restoreFrom(home, home.backups[0])
			heal()
			visits := w.askAndCheck(l, endpoints)
			if !slices.ContainsFunc(visits, func(v *visit) bool {
				return v.node.home == suspended && v.Answer == model.Invalid
			}) {
				w.failf("%s does not apply the lost event, so this history checks nothing:%v", suspended.Code, visits)
			}

			w.waitForModelAnswers(l)
		})
		if failure != nil {
			t.Error(failure)
		}
	})
}
