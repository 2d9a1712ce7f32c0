package model_test

import (
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// What a restore does to the state that is never published.

// A loss is a restore or a recovery whose report nobody has acknowledged.
type loss struct {
	period    api.LossPeriod // the report must cover it
	proposals []*proposal    // made before it
	passes    []pass         // likewise
	seen      bool           // an earlier heal has found the report
}

// A pass is a holder's code or a download link. It may be used once.
type pass struct {
	name string
	use  func(*member) (accepted bool)
}

// issuePasses returns a new code and a new link for some licence of p, as far as its cluster gives them now.
func (w *world) issuePasses(p *province) (all []pass) {
	nodes := running(p.nodes)
	i := slices.IndexFunc(w.licences, func(l *licence) bool {
		return l.isEnrolled() && l.home() == p && l.identifier != "" && len(l.events) == 0
	})
	if i < 0 || len(nodes) == 0 {
		return nil
	}

	id := w.licences[i].identifier
	requester := p.authorities[0]

	var code api.HolderCode
	body := object{"identifier": id, "province": p.Code, "authority": requester.Code, "purpose": "测试"}
	consent := request{
		route:  "POST /v1/holder-codes",
		token:  p.holdersToken,
		body:   body,
		within: answerWithin,
	}
	if w.call(nodes[0], consent, &code).ok() {
		all = append(all, pass{"holder's code", func(n *member) bool {
			var a api.Answer
			q := object{
				"operation":  "info",
				"identifier": id,
				"province":   p.Code,
				"purpose":    "测试",
				"holderCode": code.HolderCode,
			}
			return w.call(n, request{route: "POST /v1/queries", token: requester.Token, body: q}, &a).ok() &&
				len(a.Fields) > 0
		}})
	}

	var link struct{ Data struct{ Content string } }
	body = object{"head": object{"accessToken": p.requesterToken}, "data": object{"certificateIdentifier": id}}
	w.call(nodes[0], request{route: "POST /license/national/getdownloadurl", body: body, within: answerWithin}, &link)
	if link.Data.Content != "" {
		all = append(all, pass{"download link", func(n *member) bool {
			return w.call(n, request{route: "GET " + must(url.Parse(link.Data.Content)).RequestURI()}, nil).ok()
		}})
	}

	return all
}

// loseCluster stops the cluster of p, and notes what must not outlive its data.
func (w *world) loseCluster(p *province) {
	p.loss = &loss{proposals: p.proposed, passes: w.issuePasses(p)}
	w.stop(p.nodes...)
	p.loss.period = api.LossPeriod{Since: now(), Until: now()}
}

// checkLoss checks a healed province that has lost data. Its operator acknowledges the report at
// the second heal.
func (w *world) checkLoss(p *province) {
	n := p.nodes[0]
	want := p.loss.period
	w.waitForLossReport(p, fmt.Sprintf("%q", want), func(got *api.LossPeriod) bool {
		return got != nil && got.Since <= want.Since && got.Until >= want.Until
	})

	for _, old := range p.loss.proposals {
		var got api.Proposal
		w.call(n, request{route: "GET /v1/status-proposals/" + old.id, token: old.by.secondToken}, &got)
		if got.Stage == "pending" || got.Stage == "approved" {
			w.failf("a proposal from before the restore is %s at %s: %s", got.Stage, n.name, describe(old.stated))
		}

		w.outcomes.add("after a restore", "proposal", "not open")
	}

	for _, old := range p.loss.passes {
		if old.use(n) {
			w.failf("%s accepts a %s from before the restore", n.name, old.name)
		}

		w.outcomes.add("after a restore", old.name, "refused")
	}

	if !p.loss.seen {
		p.loss.seen = true
		return
	}

	s, _ := w.stateOf(n)
	if s.Loss != nil &&
		w.write(n, request{
			route: "POST /v1/cluster/loss",
			token: p.operatorToken,
			body:  api.LossAcknowledgement{Finished: s.Loss.Until},
		}, nil).ok() {
		w.waitForLossReport(p, "none", func(got *api.LossPeriod) bool { return got == nil })
		p.loss = nil
	}
}

// waitForLossReport waits until the report that each node of p shows is right.
func (w *world) waitForLossReport(p *province, want string, right func(*api.LossPeriod) bool) {
	w.waitUntil(func() string {
		for _, n := range p.nodes {
			if s, ok := w.stateOf(n); !ok || !right(s.Loss) {
				return fmt.Sprintf("%s reports the loss %v, want %s", n.name, s.Loss, want)
			}
		}

		return ""
	})
}

// spendPasses requires that a new code and a new link work.
func (w *world) spendPasses(p *province) []pass {
	spent := filter(w.issuePasses(p), func(fresh pass) bool { return fresh.use(p.nodes[0]) })
	if len(spent) != 2 {
		w.failf("of a new code and a new link, only these work: %v", spent)
	}

	return spent
}

// waitForDisputeFlag lets the leader look at the objections twice. Then every node must show l as
// disputed, or none.
func (w *world) waitForDisputeFlag(l *licence, disputed bool) {
	time.Sleep(time.Minute)
	w.waitUntil(func() string {
		for _, n := range w.nodes() {
			var got struct{ DisputedSince trust.Time }
			r := w.call(n, request{
				route:     "POST /v1/verify",
				body:      l.forms[len(l.forms)-1].data,
				mediaType: "application/octet-stream",
			}, &got)
			if !r.ok() || got.DisputedSince.IsZero() == disputed {
				return fmt.Sprintf("%s at %s: %s, disputed = %v, want %v",
					l, n.name, r, !got.DisputedSince.IsZero(), disputed)
			}
		}

		return ""
	})
}
