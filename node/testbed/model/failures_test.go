package model_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust"
)

// The failures of machines and networks, and the operators' remedies.

// electionTime is long enough for a cluster to elect a leader.
const electionTime = 2500 * time.Millisecond

func (w *world) wait() bool {
	time.Sleep(pick(w, "pause", []time.Duration{
		time.Second,
		time.Second,
		electionTime,
		electionTime,
		6 * time.Second,
		12 * time.Second,
	}))
	return true
}

// longWait lets the data of a silent province become stale.
func (w *world) longWait() bool {
	time.Sleep((maxHeadAge + 5) * time.Second)
	return true
}

// nextDay logs some events and lets more than a day pass, so that their expiry dates and those of
// the proposals are reached.
func (w *world) nextDay() bool {
	p := w.someProvince()
	if !w.isAdmitted(p) {
		return false
	}

	for range 4 {
		if d := w.draftEvent(func(l *licence) bool { return l.home() == p }); d != nil {
			w.submit(d)
		}
	}

	w.heal()
	w.skipNight()
	w.proposals = nil
	w.heal()
	w.focusOnProvince(p)
	return true
}

// skipNight stops everything for 27 hours.
func (w *world) skipNight() {
	w.notef("27 hours pass")
	w.shutDown()
	time.Sleep(27 * time.Hour)
	w.isHealed = false
}

func (w *world) stopNode() bool {
	nodes := running(w.someProvince().nodes)
	if len(nodes) == 0 {
		return false
	}

	n := pick(w, "node", nodes)
	w.notef("%s stops", n.name)
	w.stop(n)
	return true
}

// isolate cuts a node off from all others.
func (w *world) isolate(n *member) {
	w.notef("%s is cut off", n.name)
	w.network.Partition(map[*memnet.Host]int{n.host: 10 + len(w.history)})
}

func (w *world) startNode() bool {
	stopped := filter(w.nodes(), func(n *member) bool { return n.stop == nil })
	if len(stopped) == 0 {
		return false
	}

	w.restart(pick(w, "node", stopped))
	return true
}

func (w *world) restartNode() bool {
	w.restart(pick(w, "node", w.someProvince().nodes))
	return true
}

func (w *world) restart(n *member) {
	w.notef("%s restarts", n.name)
	w.stop(n)
	w.maybeSubmitEvent(n.home)
	if w.chance("cut off", 40) {
		w.isolate(n)
	}

	w.start(n)
	w.focusOnProvince(n.home)
	w.askAndCheck(w.recent[0], endpoints) // before it catches up
}

// loseSubjectKeys restarts a node without the subject keys of other provinces, and where it cannot
// fetch them.
func (w *world) loseSubjectKeys() bool {
	n := pick(w, "province", w.provinces[1:]).nodes[0]
	w.notef("%s loses its subject keys", n.name)
	w.stop(n)
	check(os.RemoveAll(filepath.Join(n.cfg.DataDir, "subject-keys")))
	w.isolate(n)
	w.start(n)
	time.Sleep(electionTime)
	for _, l := range filter(w.licences, func(l *licence) bool {
		return (l.identifier != "" || l.truth.IsFile) && len(l.events) > 0
	}) {
		w.askAndCheck(l, cheapEndpoints)
	}

	return true
}

// partition divides the network in two, between provinces or through a cluster.
func (w *world) partition() bool {
	sides := map[*province]int{}
	throughCluster := w.chance("through a cluster", 30)
	var text []string
	w.partitionBy(func(n *member) int {
		if sides[n.home] == 0 || throughCluster {
			sides[n.home] = 1 + w.drawNumber("side", 2)
		}

		if sides[n.home] == 2 {
			text = append(text, n.name)
		}

		return sides[n.home]
	})

	w.notef("%v are cut off from the others", text)
	return true
}

func (w *world) reconnect() bool {
	w.partitionBy(func(*member) int { return 1 })
	return true
}

type backup struct {
	file  []byte
	facts model.Knowledge
	made  trust.Time
}

func (w *world) backUp(n *member) bool {
	if !w.catchUp(n) {
		return false
	}

	facts := n.truth.Knowledge()
	if r := w.write(n, request{route: "GET /v1/snapshot", token: n.home.operatorToken}, nil); r.ok() {
		n.home.backups = append(n.home.backups, backup{r.body, facts, now()})
	}

	return true
}

func (w *world) backup() bool {
	nodes := running(w.someProvince().nodes)
	return len(nodes) > 0 && w.backUp(pick(w, "node", nodes))
}

// loseSomeCluster stops a cluster that is about to lose data. Sometimes the provinces that it reached fail
// with it, and it reaches the others instead. Only one cluster loses data between two heals:
// nothing survives the loss of all copies.
func (w *world) loseSomeCluster() *province {
	p := w.someProvince()
	if w.restored != nil || w.expelled || !w.isAdmitted(p) || len(p.backups) == 0 {
		return nil
	}

	w.restored = p
	if w.chance("one neighbour", 50) {
		neighbour := pick(w, "province", filter(w.provinces, func(other *province) bool { return other != p }))
		w.notef("%s reaches only %s", p.Code, neighbour.Code)
		w.partitionBy(func(n *member) int {
			if n.home == p || n.home == neighbour {
				return 2
			}

			return 1
		})
	}

	w.maybeSubmitEvent(p)
	w.loseCluster(p)
	side := p.nodes[0].host.Side()
	if w.chance("its neighbours fail too", 60) {
		w.notef("the provinces that %s reached are cut off, and it reaches the others", p.Code)
		w.partitionBy(func(n *member) int {
			if n.home != p && n.host.Side() == side {
				return 2
			}

			return 1
		})
	}

	w.focusOnProvince(p)
	return p
}

func (w *world) restore() bool {
	p := w.loseSomeCluster()
	if p == nil {
		return false
	}

	i := w.drawNumber("backup", len(p.backups))
	w.notef("%s is restored from its backup %d", p.Code, i)
	w.restoreFrom(p, p.backups[i])
	time.Sleep(time.Duration(w.drawNumber("elections", 4)) * electionTime)
	return true
}

func (w *world) restoreAfterNewEpoch() bool {
	p := w.someProvince()
	if !w.isAdmitted(p) || len(p.backups) == 0 {
		return false
	}

	w.maybeSubmitEvent(p)
	w.isHealed = false
	w.heal() // it may replace the backups
	if len(p.backups) > 0 {
		w.newEpochAndRestore(p, pick(w, "backup", p.backups))
	}

	return true
}

// newEpochAndRestore loses the cluster of p. The coordinator starts an epoch from its whole log,
// and it is restored from an older backup.
func (w *world) newEpochAndRestore(p *province, b backup) {
	w.heal()
	w.loseCluster(p)
	w.beginEpoch(p, p.checkpoints[len(p.checkpoints)-1])
	w.announceNationalList()
	w.notef("%s is restored", p.Code)
	w.restored = p
	w.isHealed = false
	w.restoreFrom(p, b)
	w.focusOnProvince(p)
}

// restoreFrom restores and starts a cluster that is lost.
func (w *world) restoreFrom(p *province, b backup) {
	p.loss.period.Since = b.made
	for _, n := range p.nodes {
		check(os.RemoveAll(n.cfg.DataDir))
		if _, err := node.Restore(n.cfg, bytes.NewReader(b.file), repair.RestoreOptions{}, w.log); err != nil {
			w.failf("restoring %s: %v", n.name, err)
		}
	}

	w.truth.Restore(p.name(), b.facts)
	w.start(p.nodes...)
}

// recoverNode continues a cluster with one of its nodes. The others are lost for good.
func (w *world) recoverNode() bool {
	p := w.loseSomeCluster()
	if p == nil {
		return false
	}

	n := pick(w, "node", p.nodes)
	w.notef("%s is recovered as a cluster of one", n.name)
	var how repair.RecoverOptions
	for _, lost := range filter(p.nodes, func(other *member) bool { return other != n }) {
		how.LostIDs = append(how.LostIDs, lost.cfg.Node)
		p.backups = nil
	}

	check(os.RemoveAll(n.cfg.DataDir + datadir.BeforeRecoverSuffix))
	if _, err := node.Recover(context.Background(), n.cfg, how, w.log); err != nil {
		w.failf("recovering %s: %v", n.name, err)
	}

	p.nodes = []*member{n}
	w.truth.Restore(p.name(), n.truth.Knowledge())
	w.start(n)
	time.Sleep(time.Duration(w.drawNumber("elections", 4)) * electionTime)
	return true
}
