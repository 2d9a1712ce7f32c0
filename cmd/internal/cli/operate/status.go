package operate

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
)

type statusOutput struct {
	Nodes []nodeStatus `json:"nodes"`
}

type nodeStatus struct {
	Address string         `json:"address"`
	Error   string         `json:"error,omitzero"` // set if the node did not respond
	State   *api.NodeState `json:"state,omitzero"`
}

// showNodes shows the state of each node, or its readiness.
func (r *statusRunner) showNodes(addresses []string) error {
	if r.readinessOnly {
		return showReadiness(r.cmd, addresses, r.maxWait)
	}

	statuses, pollErr := pollNodes(r.cmd.Context(), addresses, r.maxWait, fetchStatus)
	err := cli.Emit(r.cmd, statusOutput{statuses}, func(w i18n.Printer) {
		for _, n := range statuses {
			if n.State != nil {
				printNode(w, n)
			}
		}
	})
	if err != nil {
		return err
	}

	return pollErr
}

func printNode(w i18n.Printer, n nodeStatus) {
	state := n.State
	leaderText := phrase.New("no leader")
	switch {
	case state.Leading:
		leaderText = phrase.New("leading")
	case state.Leader != "":
		leaderText = phrase.New("led by %s", state.Leader)
	}

	switch m := state.Mirror; {
	case m == nil:
		w.Printf("%s: node %s of %s, %s, %d peers\n",
			n.Address, state.Node, state.Province, leaderText, state.Connected)
	case m.CatchingUp:
		w.Printf("%s: a mirror of %s, fetching its first data\n", n.Address, m.Upstream)
	default:
		w.Printf("%s: a mirror of %s, with data as of %s\n", n.Address, m.Upstream, m.AsOf)
	}

	if suspendedProvince := state.SuspendedProvince(); suspendedProvince != nil {
		cli.PrintHangingIndent(w, 2, "NOT ADMITTED: %s", suspendedProvince.SuspensionText())
		cli.PrintHangingIndent(w, 2,
			"None of this province's credentials is valid. It receives no data from other provinces, so their credentials become indeterminate here.")
	}

	if state.Excluded != "" {
		cli.PrintHangingIndent(w, 2, "EXCLUDED by other nodes of its cluster: %s", phrase.Message(state.Excluded))
	}

	if state.Clock != "" {
		cli.PrintHangingIndent(w, 2, "CLOCK: %s", phrase.Message(state.Clock))
	}

	for _, warning := range state.Warnings {
		cli.PrintHangingIndent(w, 2, "WARNING: %s", phrase.Message(warning))
	}

	for _, m := range state.Missing {
		cli.PrintHangingIndent(w, 2, "MISSING: %s", phrase.Message(m.String()))
	}

	if state.Recovering != "" {
		cli.PrintHangingIndent(w, 2, "RECOVERING (the node accepts no events and signs nothing): %s",
			phrase.Message(state.Recovering))
	}

	if state.Loss != nil {
		cli.PrintHangingIndent(w, 2, "LOSS: %s; see `hutong status loss`", phrase.Message(state.Loss.String()))
	}

	if state.Split != "" {
		cli.PrintHangingIndent(w, 2, "SPLIT (the node accepts no writes, signs nothing and verifies nothing): %s",
			phrase.Message(state.Split))
	}

	for _, d := range state.Deadlines {
		if d.Due {
			cli.PrintHangingIndent(w, 2, "EXPIRES: %s", phrase.Message(d.Detail))
		}
	}

	if state.National == nil {
		w.Printf("  no national list yet\n")
		return
	}

	w.Printf("  national list %d, %s, next update %s\n",
		state.National.Sequence, phrase.Word(state.National.Freshness), state.National.NextUpdate)
	var t cli.Table
	t.AddHeader("  province", "state", "head", "age", "list", "anch", "log", "from")
	for _, p := range state.Provinces {
		t.AddRow(
			"  "+string(p.Province)+" "+cli.Truncate(p.NameZH, 12),
			phrase.Word(provinceStateText(&p)),
			p.Sequence,
			headAgeText(p.Sequence, p.AgeSeconds),
			p.TrustList,
			p.Anchors,
			p.Log.Size,
			supplyingPeerText(p.Local, p.Source),
		)
	}

	t.Print(w)
	printMirrors(w, state.Mirrors)
	for _, p := range state.Provinces {
		for _, r := range p.RefusedAnchors {
			cli.PrintHangingIndent(w, 2, "%s: anchor %s is rejected: %s: %s",
				p.Province, r.ID, r.Code, phrase.Message(r.Detail))
		}

		if omitted := p.RefusedCount - len(p.RefusedAnchors); omitted > 0 {
			cli.PrintHangingIndent(w, 2, "%s: %s", p.Province, phrase.New("%d more anchors are rejected", omitted))
		}

		if p.Holds == registry.ListOlder && p.IsAdmitted() {
			cli.PrintHangingIndent(w, 2, "%s: %s",
				p.Province, phrase.New("still uses national list %d", p.NationalList))
		}

		if p.Equivocation != "" {
			cli.PrintHangingIndent(w, 2, "%s contradicts itself: %s", p.Province, phrase.Message(p.Equivocation))
		}

		if c := p.CatchUp; c != nil {
			cli.PrintHangingIndent(w, 2, "%s: catching up, %d of %d leaves, %d per second from %d peers",
				p.Province, c.Have, c.Of, c.LeavesPerSecond, len(c.Sources))
		}

		if p.Shrunk != "" {
			cli.PrintHangingIndent(w, 2, "%s: its trust list dropped earlier content: %s",
				p.Province, phrase.Message(p.Shrunk))
		}

		if p.LastError != "" {
			cli.PrintHangingIndent(w, 2, "%s: last error: %s", p.Province, phrase.Message(p.LastError))
		}
	}
}

func printMirrors(w i18n.Printer, mirrors []api.AdmittedMirror) {
	for _, m := range mirrors {
		if problem := m.ProblemDescription(); problem != "" {
			cli.PrintHangingIndent(w, 2, "%s", phrase.Message(problem))
		} else {
			w.Printf("  mirror %s is up to date, lag %d s\n", m.Name, m.LagSeconds)
		}

		if m.Release != "" {
			cli.PrintHangingIndent(w, 2, "mirror %s runs release %s and reads format version %d",
				m.Name, m.Release, m.FormatVersion)
		}
	}
}

// provinceStateText returns the freshness of an admitted province, or else its status.
func provinceStateText(p *api.ProvinceState) string {
	if !p.IsAdmitted() {
		return p.Status
	}

	return p.Freshness
}

// supplyingPeerText abbreviates the id of the peer that supplied the newest data.
func supplyingPeerText(isLocal bool, peerID string) phrase.Text {
	switch {
	case isLocal:
		return phrase.New("local")
	case peerID == "":
		return phrase.New("-")
	}

	return phrase.New("…%s", peerID[max(0, len(peerID)-5):])
}

// pollNodes calls probe for each node, and retries every 100 ms until probe reports that it is
// done. All nodes share the single time limit maxWait. pollNodes returns each node's last result
// and the first of their errors.
func pollNodes[T any](
	ctx context.Context,
	addresses []string,
	maxWait time.Duration,
	probe func(context.Context, string) (T, bool, error),
) (results []T, firstErr error) {
	ctx, cancel := context.WithTimeout(ctx, maxWait+30*time.Second)
	defer cancel()

	deadline := time.Now().Add(maxWait)
	for _, address := range addresses {
		result, done, err := probe(ctx, address)
		for !done && time.Now().Before(deadline) && ctx.Err() == nil {
			_ = delay.Sleep(ctx, 100*time.Millisecond) // the loop checks ctx
			result, done, err = probe(ctx, address)
		}

		results = append(results, result)
		if firstErr == nil {
			firstErr = err
		}
	}

	return results, firstErr
}

func fetchStatus(ctx context.Context, address string) (status nodeStatus, done bool, err error) {
	state, err := cli.FetchNodeState(ctx, address)
	if err != nil {
		return nodeStatus{Address: address, Error: err.Error()}, false, err
	}

	return nodeStatus{Address: address, State: &state}, state.Leader != "" || state.Mirror != nil, nil
}

type readyOutput struct {
	Nodes []nodeReadiness `json:"nodes"`
}

type nodeReadiness struct {
	Address string   `json:"address"`
	Ready   bool     `json:"ready"`
	Checks  []string `json:"checks,omitzero"` // one line per check
	Error   string   `json:"error,omitzero"`  // set if the node did not respond
}

// showReadiness prints each node's readiness checks. It succeeds only if all nodes are ready, so it
// can serve as a health check.
func showReadiness(c *cobra.Command, addresses []string, maxWait time.Duration) error {
	results, pollErr := pollNodes(c.Context(), addresses, maxWait, fetchReadiness)
	err := cli.Emit(c, readyOutput{results}, func(w i18n.Printer) {
		for _, n := range results {
			if n.Error == "" {
				w.Printf("%s\n  %s\n", n.Address, phrase.Message(strings.Join(n.Checks, "\n  ")))
			}
		}
	})
	if err != nil {
		return err
	}

	return pollErr
}

func fetchReadiness(ctx context.Context, address string) (nodeReadiness, bool, error) {
	out := nodeReadiness{Address: address}
	text, err := cli.CallNode(address, func(n *client.Client) (text string, err error) {
		out.Ready, text, err = n.Ready(ctx)
		return strings.TrimSpace(text), err
	})
	if text != "" {
		out.Checks = strings.Split(text, "\n")
	}

	if err != nil {
		out.Ready = false
		out.Error = err.Error()
	} else if !out.Ready {
		err = fmt.Errorf("a node is not ready: %s", address)
	}

	return out, out.Ready, err
}
