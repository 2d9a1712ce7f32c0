package model_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statement"
)

// healTimeout is how long a healed federation may take to agree. It exceeds libp2p's longest backoff.
const healTimeout = 10 * time.Minute

// A checkpoint is a status log on which all provinces have agreed.
type checkpoint struct {
	log   national.LogState
	facts model.Knowledge
}

// waitUntil polls until obstacle returns "", or fails.
func (w *world) waitUntil(obstacle func() string) {
	for start, pause := time.Now(), 300*time.Millisecond; ; pause = min(pause*3/2, 10*time.Second) {
		why := obstacle()
		if why == "" {
			return
		}

		if time.Since(start) > healTimeout {
			w.failf("%v after all was healed: %s", healTimeout, why)
		}

		time.Sleep(pause)
	}
}

// heal starts all nodes, joins the network, repeats the ceremonies that were lost, and waits until
// the admitted provinces agree.
func (w *world) heal() {
	if w.isHealed {
		return
	}

	w.notef("all heals")
	w.partitionBy(func(*member) int { return 1 })
	w.start(w.nodes()...)
	admitted := filter(w.provinces, w.isAdmitted)
	logs := map[*province]api.LogState{}
	start := time.Now()
	w.waitUntil(func() string {
		if p := w.restored; p != nil && p.inCeremony && time.Since(start) > time.Minute {
			w.newEpochAfterKeyChange(p)
			start = time.Now()
		}

		return w.disagreement(admitted, logs)
	})

	names := w.healMirrors(admitted, logs)
	for _, p := range admitted {
		w.resolveOpenWrites(p)
		names = append(names, p.name())
	}

	w.truth.Agree(names, int64(now()))
	for _, p := range admitted {
		log := national.LogState{Size: logs[p].Size, Root: logs[p].Root}
		p.checkpoints = append(p.checkpoints, checkpoint{log, p.nodes[0].truth.Knowledge()})
		p.inCeremony = false
	}

	for _, p := range filter(admitted, func(p *province) bool { return p.loss != nil }) {
		w.checkLoss(p)
	}

	for _, p := range filter(admitted, func(p *province) bool { return p.backups == nil }) {
		w.backUp(p.nodes[0])
	}

	w.isHealed = true
	w.restored = nil
	w.expelled = false
}

// newEpochAfterKeyChange has the coordinator pin the longest log that another province has, if the
// restored cluster of p asks for a new epoch. It cannot verify its last head if the head key or the
// list keys have been replaced since. No fact is lost by that.
func (w *world) newEpochAfterKeyChange(p *province) {
	s, _ := w.stateOf(p.nodes[0])
	needsNewEpoch := strings.Contains(s.Recovering, "only a new epoch") ||
		strings.Contains(s.Recovering, "the only remedy is a new epoch")
	if !needsNewEpoch {
		return
	}

	var longest api.LogState
	for _, other := range filter(w.provinces, func(other *province) bool { return other != p && w.isAdmitted(other) }) {
		s, _ := w.stateOf(other.nodes[0])
		if log := provinceIn(s, p).Log; log.Size >= longest.Size {
			longest = log
		}
	}

	w.outcomes.add("operations", "new epoch after a restore and a change of keys", "run")
	w.signEpoch(p, national.LogState{Size: longest.Size, Root: longest.Root})
	p.checkpoints = nil
}

// giveUpTruncatedLeaves accepts the loss of what a new epoch has truncated. The cluster was
// restored before it could append that again.
func (w *world) giveUpTruncatedLeaves(n *member) {
	for _, f := range filter(w.truth.Facts(), func(f *model.Fact) bool {
		return f.Province == n.home.name() && f.Kind.Record() == model.StatusLog && f.IsOpen()
	}) {
		w.truth.Lose(f)
	}

	w.outcomes.add("operations", "give up the leaves that an epoch truncated", "run")
	w.write(n, request{
		route: "POST /v1/cluster/give-up",
		token: n.home.operatorToken,
		body:  object{"province": n.home.Code},
	}, nil)
}

// disagreement returns what keeps the provinces from agreeing, and does what their operators would
// do about it.
func (w *world) disagreement(admitted []*province, logs map[*province]api.LogState) (why string) {
	states := map[*member]api.NodeState{}
	for _, p := range admitted {
		for _, n := range p.nodes {
			s, _ := w.stateOf(n)
			states[n] = s
			switch own := provinceIn(s, p); {
			case s.Leader == "":
				why = n.name + " has no leader"
			case !s.Leading:
			case s.National == nil || s.National.Digest != w.National().Digest:
				w.sendNational(n)
				why = n.name + " is missing the national list"
			case own.TrustListDigest != p.list().Digest &&
				(s.Recovering == "" || own.TrustList == 0 || own.Epoch != p.list().Epoch):
				w.sendList(n)
				why = n.name + " is missing its trust list"
			case s.Recovering != "":
				// the others have all that it had
				if out := w.excludedProvince(); out != nil && strings.Contains(s.Recovering, out.name()) {
					w.write(n, request{
						route: "POST /v1/cluster/give-up",
						token: p.operatorToken,
						body:  object{"province": out.Code},
					}, nil)
				}

				if strings.Contains(s.Recovering, "give-up "+p.name()) {
					w.giveUpTruncatedLeaves(n)
				}

				why = n.name + " is recovering: " + s.Recovering
			case !w.catchUp(n):
				why = fmt.Sprintf("%s serves no linearizable read: %+v", n.name, own)
			default:
				s, _ = w.stateOf(n)
				states[n] = s
				logs[p] = provinceIn(s, p).Log
				p.oldEpoch = false
			}
		}
	}

	for n, s := range states {
		why = cmp.Or(why, w.describeLag(n, s, admitted, logs))
	}

	return why
}

// describeLag returns what n is missing of the logs and lists of the admitted provinces, or "".
func (w *world) describeLag(n *member, s api.NodeState, admitted []*province, logs map[*province]api.LogState) string {
	for _, p := range admitted {
		got := provinceIn(s, p)
		want := logs[p]
		agrees := got.Log.Root == want.Root && got.TrustListDigest == p.list().Digest
		if !agrees || got.Freshness != "fresh" || s.National == nil || s.National.Digest != w.National().Digest {
			return fmt.Sprintf("%s has %+v, and the home has the log %+v", n.name, got, want)
		}
	}

	return ""
}

// reasonOf is the reason of the event that states f. Facts take the terms in turn.
func reasonOf(f *model.Fact) string { return statement.Reasons[f.Serial%len(statement.Reasons)] }

// isEventOf reports whether c is the event that states f. The reason tells apart the facts of one second.
func (w *world) isEventOf(f *model.Fact, c *api.Change) bool {
	if c.Reason != reasonOf(f) {
		return false
	}

	sent, isFromTable := w.tableEvents[f]
	switch {
	case !isFromTable:
		return int64(c.Effective) == f.EffectiveAt && c.Event.String() == f.Status
	case c.Subject != *sent.Subject || c.Event.String() != sent.Status:
		return false
	case sent.Effective == nil:
		return int64(c.Recorded) >= f.EffectiveAt
	}

	return c.Effective == *sent.Effective
}

// resolveOpenWrites finds out which writes with an open outcome have taken effect. Either outcome is right, so
// the model takes the log's word.
func (w *world) resolveOpenWrites(p *province) {
	open := filter(w.truth.Facts(), func(f *model.Fact) bool { return f.Province == p.name() && f.IsOpen() })
	if len(open) == 0 {
		return
	}

	var changes []api.Change
	for page := (api.ChangePage{More: true}); page.More; {
		q := request{route: "GET /v1/feed/" + p.name() + "?after=" + page.Next, token: p.operatorToken}
		w.waitUntil(func() string {
			page = api.ChangePage{}
			if r := w.call(p.nodes[0], q, &page); !r.ok() {
				return fmt.Sprintf("the feed of %s responds with %s", p.Code, r)
			}

			return ""
		})

		changes = append(changes, page.Changes...)
	}

	for _, f := range open {
		switch {
		case f.Kind == model.CRL: // open until the next import
		case f.Kind.Record() == model.StatusLog:
			logged := slices.ContainsFunc(changes, func(c api.Change) bool { return w.isEventOf(f, &c) })
			w.notef("%s is logged: %v", describe(f), logged)
			if !logged {
				p.backups = nil // they might bring it back
			}

			w.moved = append(w.moved, f)
			w.truth.Settle(f, logged, int64(now()))
		default:
			w.truth.Settle(f, true, int64(now())) // the latest lists have it
		}
	}
}

// partitionBy assigns each node to a side of the network.
func (w *world) partitionBy(side func(*member) int) {
	sides := map[*memnet.Host]int{}
	for _, n := range w.verifiers() {
		sides[n.host] = side(n)
	}

	w.network.Partition(sides)
}

// waitForModelAnswers waits until every endpoint at every admitted node gives the model's answer about l. It
// follows heal.
func (w *world) waitForModelAnswers(l *licence) {
	if !w.isAdmitted(l.home()) {
		w.askAndCheck(l, endpoints) // its news reach nobody
		return
	}

	w.waitUntil(func() string {
		maker := l.home().authorities[0] // of the seal
		for _, a := range slices.Compact([]*authority{l.authority(), maker}) {
			if a.hasInterval && a.reporting {
				w.sendDefaultHeartbeat(a)
			}
		}

		visits := w.askAndCheck(l, endpoints)
		if h := w.lostDoubt(visits); h != nil {
			return fmt.Sprintf("about %s, the upstream has a doubt:%v", l, h)
		}

		for _, h := range visits {
			want := w.truth.HealedAnswers(h.node.truth, l.truth.SeenIn(h.Statement), h.Scope, int64(now()))
			if !h.EventsOnly {
				want = w.truth.WhenOverdue(l.truth, want, int64(now()))
			}

			// a maker with an overdue heartbeat may not have sent the report of a lost seal; only
			// some forms have one
			if h.Scope != model.ScopeStatus {
				want |= w.truth.WhenOverdue(model.Credential{Authority: maker.Code}, want, int64(now()))
			}

			// until a loss is acknowledged, the province's own nodes may doubt authorities without an interval
			isJudgedAtHome := h.endpoint.source == homeState || slices.Contains(l.home().nodes, h.node)
			if l.home().loss != nil && isJudgedAtHome && !l.authority().hasInterval {
				want |= model.Unknown
			}

			// its events no longer bind the store
			refused := h.endpoint.source == homeState && !w.nationalEntry(l.home()).MayGrantType(l.authority().ownType)
			if (h.endpoint.neverInvalid && want&model.Invalid != 0) || refused || h.excused {
				want |= model.Unknown
			}

			if w.isCurrent(h.node) && h.Answer&want == 0 {
				return fmt.Sprintf("about %s, want %s:%v", l, want, h)
			}
		}

		return ""
	})
}
