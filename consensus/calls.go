package consensus

import (
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/calls"
)

// The kinds of calls. docs/cluster.md lists them.
const (
	callForward = "forward" // carry out a request on the leader
	callReport  = "report"  // how far the asked node is
	callHealth  = "health"  // what the leader knows of the nodes' health
	callClock   = "clock"   // what the asked node's clock shows
	callDecided = "decided" // what the asked node had decided up to an entry
	callState   = "state"   // a piece of the asked node's state
	callMaking  = "making"  // what the asked node has made of the next generation of a log
)

// answerCalls fills the table of calls. To add one, name its kind above, register its handler here, and ask with calls.Ask.
func (r *Registry) answerCalls() {
	r.calls = r.cfg.Calls
	calls.Handle(&r.calls, callForward, r.answerForward)
	calls.Handle(&r.calls, callReport, r.answerReport)
	calls.Handle(&r.calls, callHealth, r.answerHealth)
	calls.Handle(&r.calls, callClock, r.answerClock)
	calls.Handle(&r.calls, callDecided, r.agreement.Answer)
	calls.Handle(&r.calls, callState, r.answerState)
	calls.Handle(&r.calls, callMaking, r.maker.Answer)
}

// Others returns the link to the other current members and their ids. It omits nodes that have joined but never started.
func (r *Registry) Others() (link calls.Link, ids []string) {
	for _, s := range r.raft.GetConfiguration().Configuration().Servers {
		if id := string(s.ID); id != r.cfg.NodeID && (s.Suffrage == raft.Voter || r.Registered(id)) {
			ids = append(ids, id)
		}
	}
	return r.link, ids
}
