package province

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// exitPending is the exit code when nothing failed, but a signature, a delivery or a restart is
// still needed.
const exitPending = cli.ExitIndeterminate

// A rolloutReport describes what is in force on each node, and what prevents the draft from being
// in force.
type rolloutReport struct {
	InForce  bool              `json:"inForce"`
	Number   uint64            `json:"number"` // of the newest fully signed trust list
	Digest   trust.Digest      `json:"digest,omitzero"`
	Settings uint64            `json:"settings"`
	Signing  *signing.Progress `json:"signing,omitzero"` // set if a list still needs signatures
	Changes  []phrase.Text     `json:"changes,omitzero"`
	File     string            `json:"file,omitzero"`
	Nodes    []nodeReport      `json:"nodes,omitzero"`
	Problems []phrase.Text     `json:"problems,omitzero"`

	exitCode int
}

type nodeReport struct {
	Node      string `json:"node"` // its address, or its name if another node reported on it
	Mirror    bool   `json:"mirror,omitzero"`
	TrustList uint64 `json:"trustList,omitzero"`
	Settings  uint64 `json:"settings,omitzero"`
	Taken     bool   `json:"taken"` // whether the node has the documents
	Error     string `json:"error,omitzero"`

	summary phrase.Text
}

// addProblem records a reason why the draft is not in force. The first failure decides the exit
// code.
func (r *rolloutReport) addProblem(exitCode int, format string, args ...any) {
	r.Problems = append(r.Problems, phrase.New(format, args...))
	if r.exitCode == cli.ExitOK || r.exitCode == exitPending {
		r.exitCode = exitCode
	}
}

// addError records an error, unless it is nil.
func (r *rolloutReport) addError(err error) {
	if err != nil {
		r.addProblem(cli.ExitCode(err), "%s", errorText(err))
	}
}

func errorText(err error) phrase.Text { return phrase.New("%s", phrase.Message(cli.ErrorMessage(err))) }

// expectedDocs are the documents that the nodes should have. Either may be nil.
type expectedDocs struct {
	list     *list.Document
	settings *settings.SignedDocument
}

func (d expectedDocs) matchesTrustList(s *targetSet, t *targetNode) bool {
	return d.list == nil || s.provinceState(t).TrustListDigest == d.list.Digest
}

func (d expectedDocs) matchesSettings(stamp api.SettingsStamp) bool {
	return d.settings == nil || stamp.Digest == d.settings.Digest
}

// indirectPeers returns the mirrors and the cluster members that were not asked directly, each with
// its most recently reported state.
func (s *targetSet) indirectPeers() (peers []api.SettingsPeer) {
	for _, t := range s.reachable() {
		for _, peer := range t.settingsState().Peers {
			wasAsked := slices.ContainsFunc(s.nodes, func(t *targetNode) bool { return t.state.Node == peer.Name })
			switch i := slices.IndexFunc(peers, func(p api.SettingsPeer) bool { return p.Name == peer.Name }); {
			case wasAsked && !peer.Mirror:
			case i < 0:
				peers = append(peers, peer)
			case peer.LastContact > peers[i].LastContact:
				peers[i] = peer
			}
		}
	}

	if len(s.reachable()) < len(s.nodes) { // a node that was not reached is reported by its address
		peers = slices.DeleteFunc(peers, func(p api.SettingsPeer) bool { return !p.Mirror })
	}

	return peers
}

// waitForDocs waits until the nodes have docs.
func (s *targetSet) waitForDocs(docs expectedDocs) {
	isSettled := func(t *targetNode) bool {
		hasAcceptedSettings := docs.settings != nil && t.settingsErr == nil
		isApplyingSettings := !t.settingsState().Replicated || !t.settingsState().Restored.IsZero()
		return docs.matchesTrustList(s, t) && !(hasAcceptedSettings && isApplyingSettings)
	}

	s.waitForNodes(isSettled, docs.matchesSettings)
}

// waitForNodes polls until nodeDone is true for each reachable node, and peerDone is true for every
// other member that those nodes have heard from. It does not wait for mirrors, which fetch the
// settings with their next report. A node that times out is asked again, because it was reachable a
// moment ago and may only have a slow disk.
func (s *targetSet) waitForNodes(nodeDone func(*targetNode) bool, peerDone func(api.SettingsStamp) bool) {
	nodeLags := func(t *targetNode) bool { return !nodeDone(t) }
	peerLags := func(p api.SettingsPeer) bool { return !p.Mirror && !p.LastContact.IsZero() && !peerDone(p.Has) }

	awaitedNodes := s.reachable()
	s.pollUntil(pollInterval, func() bool {
		for _, t := range awaitedNodes {
			if t.timedOut {
				t.stateErr = nil
			}
		}

		s.forEachReachable(s.refreshState)
		if slices.ContainsFunc(awaitedNodes, func(t *targetNode) bool { return t.timedOut }) {
			return false
		}

		return !slices.ContainsFunc(s.reachable(), nodeLags) && !slices.ContainsFunc(s.indirectPeers(), peerLags)
	})
}

// compareNodesAndPeers adds a line for each node and mirror, and a problem for each way in which
// one of them differs from docs.
func (r *rolloutReport) compareNodesAndPeers(nodes *targetSet, docs expectedDocs) {
	for _, t := range nodes.nodes {
		r.compareNode(nodes, t, docs)
	}

	for _, p := range nodes.indirectPeers() {
		r.comparePeer(p, docs)
	}

	hasExpiredNationalList := func(t *targetNode) bool {
		return t.state.National != nil && t.state.National.NextUpdate < cli.Now()
	}
	if slices.ContainsFunc(nodes.reachable(), hasExpiredNationalList) {
		r.addProblem(exitPending,
			"the national list has expired, so no licence passes verification; ask the coordinator to run `hutong national sign`")
	}
}

// compareNode reports on a node that was asked directly.
func (r *rolloutReport) compareNode(nodes *targetSet, t *targetNode, docs expectedDocs) {
	stamp := t.settingsState().InForce
	entry := nodeReport{
		Node:      t.address,
		TrustList: nodes.provinceState(t).TrustList,
		Settings:  stamp.Number,
		Taken:     t.stateErr == nil && docs.matchesTrustList(nodes, t) && docs.matchesSettings(stamp),
	}
	entry.summary = phrase.New("has trust list %d and province settings %d", entry.TrustList, entry.Settings)

	refusedSettings := t.settingsErr != nil && !docs.matchesSettings(stamp)
	switch {
	case t.stateErr != nil || refusedSettings:
		err := t.firstError()
		entry.Error = err.Error()
		entry.summary = phrase.New("did not confirm")

		areSentSettingsOutdated := t.stateErr == nil && stamp.Number >= docs.settings.Number
		if areSentSettingsOutdated { // signing again would raise the number until it overwrites the newer settings
			r.addError(outdatedFileError(err))
			break
		}

		r.addProblem(cli.ExitCode(err), "%s: %s; then run `hutong province publish` again", t.address, errorText(err))
	case !entry.Taken:
		r.addProblem(cli.ExitRefused,
			"%s does not have the newest documents; run `hutong province publish`, then `hutong doctor` if that does not help",
			t.address)
	case docs.settings != nil && !t.settingsState().Replicated:
		r.addProblem(exitPending, "%s has the settings, but the cluster has not replicated them; run `hutong doctor`",
			t.address)
	case !t.settingsState().Restored.IsZero():
		r.addProblem(exitPending,
			"%s: %s; run `hutong province publish` in the key directory, with --settings-only if that machine is offline",
			t.address, phrase.Message(api.RestoredAccessWarning(t.settingsState().Restored)))
	}

	r.addNode(entry, stamp)
}

// comparePeer reports on a mirror or a cluster member, based on what the nodes have heard from it.
func (r *rolloutReport) comparePeer(peer api.SettingsPeer, docs expectedDocs) {
	entry := nodeReport{
		Node:     peer.Name,
		Mirror:   peer.Mirror,
		Settings: peer.Has.Number,
		Taken:    !peer.LastContact.IsZero() && docs.matchesSettings(peer.Has),
	}
	entry.summary = phrase.New("has province settings %d", entry.Settings)
	switch {
	case entry.Taken:
	case !peer.Mirror:
		entry.summary = phrase.New("did not confirm")
		r.addProblem(cli.ExitCouldNotRun,
			"%s has not confirmed the settings; start it, and run `hutong province publish` again", peer.Name)
	case peer.LastContact.IsZero():
		entry.summary = phrase.New("is a mirror that has not reported yet")
	case peer.Following:
		entry.summary = phrase.New("is a mirror with province settings %d; it will fetch newer ones with its next report",
			entry.Settings)
	default:
		r.addProblem(exitPending,
			"mirror %s still has outdated access entries; start it, install its newest bundle, or remove it with `hutong province node remove`",
			peer.Name)
	}

	r.addNode(entry, peer.Has)
}

func (r *rolloutReport) addNode(n nodeReport, stamp api.SettingsStamp) {
	r.Nodes = append(r.Nodes, n)
	switch {
	case n.Error != "":
	case slices.Contains(stamp.Restart, "stores"): // a store's token and CA file travel only in a bundle
		r.addProblem(exitPending,
			"%s needs a restart to apply %s; run `hutong province pack`, and then `hutong node install BUNDLE` and `systemctl restart hutong` on one machine at a time",
			n.Node, strings.Join(stamp.Restart, ", "))
	case len(stamp.Restart) > 0:
		r.addProblem(exitPending,
			"%s needs a restart to apply %s; run `systemctl restart hutong` on one machine at a time",
			n.Node, strings.Join(stamp.Restart, ", "))
	}
}

// recordRemovedAccessEntries records a problem if the settings in docs are in force and list
// entries that were removed on the nodes.
func (r *rolloutReport) recordRemovedAccessEntries(nodes *targetSet, docs expectedDocs) {
	hasRemovedEntries := slices.ContainsFunc(nodes.reachable(), func(t *targetNode) bool {
		return docs.matchesSettings(t.settingsState().InForce) && !t.settingsState().InForce.Removals.IsZero()
	})
	if hasRemovedEntries {
		r.addProblem(exitPending,
			"the settings contain entries that were removed on the nodes and will stay removed; in the key directory, run `hutong province publish` with an operator's profile, or `hutong province access remove NAME` if that machine is offline")
	}
}

func (r *rolloutReport) setSummary(docs expectedDocs) {
	newestList := cmp.Or(docs.list, new(list.Document))
	r.Number = newestList.Number
	r.Digest = newestList.Digest
	r.Settings = cmp.Or(docs.settings, new(settings.SignedDocument)).Number
	r.InForce = len(r.Problems) == 0
}

func (r *rolloutReport) printNodes(w i18n.Printer) {
	for _, n := range r.Nodes {
		w.Printf("%s %s\n", n.Node, n.summary)
	}
}

// emitResult prints the result of a publication, and returns its exit code.
func (r *rolloutReport) emitResult(c *cobra.Command, docs expectedDocs) error {
	if err := c.Context().Err(); err != nil {
		return err
	}

	r.setSummary(docs)
	err := cli.Emit(c, r, func(w i18n.Printer) {
		r.printNodes(w)
		if r.InForce && docs.list != nil {
			w.Printf("In force: trust list %d, valid until %s, and province settings %d.\n",
				r.Number, docs.list.NextUpdate, r.Settings)
		}
	})

	resultErr := r.reportProblems(c) // prints the problems even if standard output has failed
	if err != nil {
		return err
	}

	return resultErr
}

// reportProblems prints the problems, and returns an error that carries their exit code.
func (r *rolloutReport) reportProblems(c *cobra.Command) error {
	if len(r.Problems) == 0 {
		return nil
	}

	for _, problem := range r.Problems {
		cli.Stderr(c).Printf("not in force yet: %s\n", problem)
	}

	return cli.ExitCodeError(r.exitCode)
}
