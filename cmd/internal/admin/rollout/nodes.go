package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
)

const (
	// nodeStateTimeout limits a request for a node's state, so that a dead machine does not delay
	// the others for long.
	nodeStateTimeout = 5 * time.Second
	// pollInterval is the time between polls of a node that has not yet applied a document.
	pollInterval = 100 * time.Millisecond
)

// A Node is one node, with the state that it last reported.
type Node struct {
	*client.Client
	Address     string
	State       api.NodeState
	StateErr    error // why the node is no longer contacted
	SettingsErr error // why the node did not accept the settings; it may still accept a list

	timedOut bool // whether StateErr is a timeout
}

// SettingsState returns what the node has reported about its province settings. It is never nil.
func (t *Node) SettingsState() *api.SettingsState {
	return cmp.Or(t.State.Settings, new(api.SettingsState))
}

// FirstError returns StateErr if it is set, and otherwise SettingsErr, which may be nil.
func (t *Node) FirstError() error {
	if t.StateErr != nil {
		return t.StateErr
	}

	return t.SettingsErr
}

// Nodes holds the nodes that a command talks to. Each node is contacted directly. Call RefreshStates
// before any method that reads their state.
type Nodes struct {
	All              []*Node        // not empty
	Province         trust.Province // empty if any province is acceptable
	AllowAnyProvince bool           // also accept the nodes of other provinces, which have this province's lists
	MaxWait          time.Duration  // for a leader, and for the nodes to confirm a document
	ReadToken        func() (string, error)
	ReadKeyDirToken  func() (string, error) // nil unless the nodes are those of the key directory
	Display          Display
}

// Close closes the clients of all nodes.
func (s *Nodes) Close() {
	for _, t := range s.All {
		t.Close()
	}
}

// Reachable returns the nodes that have not failed.
func (s *Nodes) Reachable() []*Node {
	return slices.DeleteFunc(slices.Clone(s.All), func(t *Node) bool { return t.StateErr != nil })
}

// ForEachReachable calls fn concurrently for all reachable nodes, and waits for the calls to
// return.
func (s *Nodes) ForEachReachable(fn func(*Node)) {
	var wg sync.WaitGroup
	for _, t := range s.Reachable() {
		wg.Go(func() { fn(t) })
	}

	wg.Wait()
}

// RefreshState refreshes the state of t, or sets its error.
func (s *Nodes) RefreshState(ctx context.Context, t *Node) {
	ctx, cancel := context.WithTimeout(ctx, nodeStateTimeout)
	defer cancel()

	t.State, t.StateErr = t.Node(ctx)
	t.timedOut = errors.Is(t.StateErr, context.DeadlineExceeded)
	switch {
	case t.timedOut:
		t.StateErr = fmt.Errorf("no response within %s; check the machine and the network", nodeStateTimeout)
	case t.StateErr != nil || s.AllowAnyProvince:
	case t.State.Kind != api.KindNode:
		t.StateErr = errors.New("this server is a mirror; specify a node with --node")
	case s.Province != "" && t.State.Province != s.Province:
		t.StateErr = trust.Refuse(trust.ForeignProvince, "this node belongs to %s; specify a node of %s with --node",
			t.State.Province, s.Province)
	}
}

// RefreshStates asks the nodes for their state. It fails if no node responds.
func (s *Nodes) RefreshStates(ctx context.Context) error {
	s.ForEachReachable(func(t *Node) { s.RefreshState(ctx, t) })
	if len(s.Reachable()) == 0 {
		return fmt.Errorf("asking %s: %w", s.All[0].Address, s.All[0].StateErr)
	}

	return nil
}

// pollUntil calls done until it returns true, --wait has elapsed, or the command is interrupted.
func (s *Nodes) pollUntil(ctx context.Context, interval time.Duration, done func() bool) {
	for deadline := time.Now().Add(s.MaxWait); !done() && time.Now().Before(deadline); {
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return
		}
	}
}

// submitList sends a list through Raft. While there is no leader, it tries the nodes in turn until
// one of them accepts or refuses the list.
func (s *Nodes) submitList(ctx context.Context, send func(*client.Client) (api.ListAccepted, error)) (err error) {
	err = ErrNotConfirmed
	announceWaitOnce := sync.OnceFunc(func() {
		s.Display.Warnf("waiting for the cluster to elect a leader and become ready\n")
	})

	s.pollUntil(ctx, 5*pollInterval, func() bool {
		for _, t := range s.Reachable() {
			if _, err = send(t.Client); err == nil || isRefusal(err) {
				return true
			}
		}

		announceWaitOnce()
		return false
	})

	return err
}

// isRefusal reports whether a node has rejected a request for good, so that a retry cannot help.
func isRefusal(err error) bool {
	if problem, ok := errors.AsType[*client.ProblemError](err); ok {
		isBusy := problem.Status == http.StatusTooManyRequests || problem.Status == http.StatusRequestTimeout
		return problem.Status < http.StatusInternalServerError && !isBusy
	}

	_, ok := trust.AsRefusal(err)
	return ok
}

// WithToken calls fn with the operator's token.
func WithToken[T any](s *Nodes, fn func(token string) (T, error)) (zero T, _ error) {
	token, err := s.ReadToken()
	if err != nil {
		return zero, err
	}

	return fn(token)
}

// ProvinceState returns what t reports about the province.
func (s *Nodes) ProvinceState(t *Node) api.ProvinceState {
	i := slices.IndexFunc(t.State.Provinces, func(p api.ProvinceState) bool { return p.Province == s.Province })
	if i >= 0 {
		return t.State.Provinces[i]
	}

	return api.ProvinceState{}
}

// MostUpToDate returns the node with the highest applied index. At least one node must be
// reachable.
func (s *Nodes) MostUpToDate() *Node {
	return slices.MaxFunc(
		s.Reachable(),
		func(a, b *Node) int { return cmp.Compare(a.State.Applied, b.State.Applied) },
	)
}

// TrustListDigestInForce returns the digest of the trust list in force, or zero.
func (s *Nodes) TrustListDigestInForce() trust.Digest {
	return s.ProvinceState(s.MostUpToDate()).TrustListDigest
}

// NodeWithNewerSettings returns a node of the province whose settings were signed after
// lastSettings by another copy of the key directory, or nil if there is none.
func (s *Nodes) NodeWithNewerSettings(lastSettings *settings.SignedDocument) (nodeAhead *Node) {
	lastSettings = cmp.Or(lastSettings, new(settings.SignedDocument))
	for _, t := range s.Reachable() {
		stamp := t.SettingsState().InForce
		isAhead := t.State.Province == s.Province && stamp.Number >= lastSettings.Number &&
			stamp.Digest != lastSettings.Digest
		isHighest := nodeAhead == nil || stamp.Number > nodeAhead.SettingsState().InForce.Number
		if isAhead && isHighest {
			nodeAhead = t
		}
	}

	return nodeAhead
}
