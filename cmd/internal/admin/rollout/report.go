package rollout

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/remedy"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A Report describes what is in force on each node, and what prevents the draft from being
// in force.
type Report struct {
	InForce  bool              `json:"inForce"`
	Number   uint64            `json:"number"` // of the newest fully signed trust list
	Digest   trust.Digest      `json:"digest,omitzero"`
	Settings uint64            `json:"settings"`
	Signing  *signing.Progress `json:"signing,omitzero"` // set if a list still needs signatures
	Changes  []phrase.Text     `json:"changes,omitzero"`
	File     string            `json:"file,omitzero"`
	Bundles  []string          `json:"bundles,omitzero"` // the files that were written for the nodes
	Nodes    []NodeReport      `json:"nodes,omitzero"`
	Problems []phrase.Text     `json:"problems,omitzero"`

	// Docs are the newest signed documents.
	Docs Docs `json:"-"`
	// Failure is the cause of the first problem that is not merely a remaining step, or nil.
	Failure error `json:"-"`
}

// A NodeReport describes one node or mirror.
type NodeReport struct {
	Node      string `json:"node"` // its address, or its name if another node reported on it
	Mirror    bool   `json:"mirror,omitzero"`
	TrustList uint64 `json:"trustList,omitzero"`
	Settings  uint64 `json:"settings,omitzero"`
	Taken     bool   `json:"taken"` // whether the node has the documents
	Error     string `json:"error,omitzero"`

	Summary phrase.Text `json:"-"` // follows the name in a sentence
}

// ErrNotConfirmed is the cause of a failure if a node could not be asked.
var ErrNotConfirmed = errors.New("did not confirm")

// errNotInForce is the cause of a failure if a node has other documents.
var errNotInForce = trust.Refuse(trust.NotReady, "did not confirm")

// AddPending records that a signature, a delivery or a restart is still needed.
func (r *Report) AddPending(format string, args ...any) {
	r.Problems = append(r.Problems, phrase.New(format, args...))
}

// AddFailure records a problem that cause, which must not be nil, has led to.
func (r *Report) AddFailure(cause error, format string, args ...any) {
	r.Problems = append(r.Problems, phrase.New(format, args...))
	if r.Failure == nil {
		r.Failure = cause
	}
}

// AddError records err as a failure, unless it is nil.
func (r *Report) AddError(err error) {
	if err != nil {
		r.AddFailure(err, "%s", ErrorText(err))
	}
}

// ErrorText returns err with its remedy, as a text that can be translated.
func ErrorText(err error) phrase.Text { return phrase.New("%s", phrase.Message(remedy.Explain(err))) }

// CompareNodesAndPeers adds a line for each node and mirror, and a problem for each way in which
// one of them differs from r.Docs.
func (r *Report) CompareNodesAndPeers(nodes *Nodes) {
	docs := r.Docs
	for _, t := range nodes.All {
		r.compareNode(nodes, t, docs)
	}

	for _, p := range nodes.IndirectPeers() {
		r.comparePeer(p, docs)
	}

	hasExpiredNationalList := func(t *Node) bool {
		return t.State.National != nil && t.State.National.NextUpdate < now()
	}
	if slices.ContainsFunc(nodes.Reachable(), hasExpiredNationalList) {
		r.AddPending(
			"the national list has expired, so no licence passes verification; ask the coordinator to run `hutong national sign`")
	}
}

// compareNode reports on a node that was asked directly.
func (r *Report) compareNode(nodes *Nodes, t *Node, docs Docs) {
	stamp := t.SettingsState().InForce
	entry := NodeReport{
		Node:      t.Address,
		TrustList: nodes.ProvinceState(t).TrustList,
		Settings:  stamp.Number,
		Taken:     t.StateErr == nil && docs.matchesTrustList(nodes, t) && docs.matchesSettings(stamp),
	}
	entry.Summary = phrase.New("has trust list %d and province settings %d", entry.TrustList, entry.Settings)

	refusedSettings := t.SettingsErr != nil && !docs.matchesSettings(stamp)
	switch {
	case t.StateErr != nil || refusedSettings:
		err := t.FirstError()
		entry.Error = err.Error()
		entry.Summary = phrase.New("did not confirm")

		areSentSettingsOutdated := t.StateErr == nil && stamp.Number >= docs.Settings.Number
		if areSentSettingsOutdated { // signing again would raise the number until it overwrites the newer settings
			r.AddError(outdatedFileError(err))
			break
		}

		r.AddFailure(err, "%s: %s; then run `hutong province publish` again", t.Address, ErrorText(err))
	case !entry.Taken:
		r.AddFailure(errNotInForce,
			"%s does not have the newest documents; run `hutong province publish`, then `hutong doctor` if that does not help",
			t.Address)
	case docs.Settings != nil && !t.SettingsState().Replicated:
		r.AddPending("%s has the settings, but the cluster has not replicated them; run `hutong doctor`",
			t.Address)
	case !t.SettingsState().Restored.IsZero():
		r.AddPending(
			"%s: %s; run `hutong province publish` in the key directory, with --settings-only if that machine is offline",
			t.Address, phrase.Message(api.RestoredAccessWarning(t.SettingsState().Restored)))
	}

	r.addNode(entry, stamp, t.State.Bundle != nil)
}

// comparePeer reports on a mirror or a cluster member, based on what the nodes have heard from it.
func (r *Report) comparePeer(peer api.SettingsPeer, docs Docs) {
	entry := NodeReport{
		Node:     peer.Name,
		Mirror:   peer.Mirror,
		Settings: peer.Has.Number,
		Taken:    !peer.LastContact.IsZero() && docs.matchesSettings(peer.Has),
	}
	entry.Summary = phrase.New("has province settings %d", entry.Settings)
	switch {
	case entry.Taken:
	case !peer.Mirror:
		entry.Summary = phrase.New("did not confirm")
		r.AddFailure(ErrNotConfirmed,
			"%s has not confirmed the settings; start it, and run `hutong province publish` again", peer.Name)
	case peer.LastContact.IsZero():
		entry.Summary = phrase.New("is a mirror that has not reported yet")
	case peer.Following:
		entry.Summary = phrase.New("is a mirror with province settings %d; it will fetch newer ones with its next report",
			entry.Settings)
	default:
		r.AddPending(
			"mirror %s still has outdated access entries; start it, install its newest bundle, or remove it with `hutong province node remove`",
			peer.Name)
	}

	r.addNode(entry, peer.Has, false)
}

// addNode also records whether the node needs a restart. If the node reports its bundle, a publication
// writes the bundle that the node needs.
func (r *Report) addNode(n NodeReport, stamp api.SettingsStamp, reportsBundle bool) {
	r.Nodes = append(r.Nodes, n)
	mayNeedBundle := slices.Contains(stamp.Restart, "stores") // a store's token and CA file travel only in a bundle
	switch {
	case n.Error != "":
	case stamp.HasUnusableSettings():
		r.AddPending(
			"%s cannot use the published settings, and may not start again if you restart it; its log names the setting; upgrade it first, or correct settings.yaml and publish again",
			n.Node)
	case mayNeedBundle && reportsBundle:
		r.AddPending("%s needs a restart to apply %s; install its newest bundle and restart it, one machine at a time",
			n.Node, strings.Join(stamp.Restart, ", "))
	case mayNeedBundle:
		r.AddPending(
			"%s needs a restart to apply %s; run `hutong province pack`, and then `hutong node install BUNDLE` and `systemctl restart hutong` on one machine at a time",
			n.Node, strings.Join(stamp.Restart, ", "))
	case len(stamp.Restart) > 0:
		r.AddPending(
			"%s needs a restart to apply %s; run `systemctl restart hutong` on one machine at a time",
			n.Node, strings.Join(stamp.Restart, ", "))
	}
}

// RecordRemovedAccessEntries records a problem if the settings in r.Docs are in force and list
// entries that were removed on the nodes.
func (r *Report) RecordRemovedAccessEntries(nodes *Nodes) {
	hasRemovedEntries := slices.ContainsFunc(nodes.Reachable(), func(t *Node) bool {
		return r.Docs.matchesSettings(t.SettingsState().InForce) && !t.SettingsState().InForce.Removals.IsZero()
	})
	if hasRemovedEntries {
		r.AddPending(
			"the settings contain entries that were removed on the nodes and will stay removed; in the key directory, run `hutong province publish` with an operator's profile, or `hutong province access remove NAME` if that machine is offline")
	}
}

// SetSummary fills in the fields that summarize r.Docs and r.Problems.
func (r *Report) SetSummary() {
	newestList := cmp.Or(r.Docs.List, new(list.Document))
	r.Number = newestList.Number
	r.Digest = newestList.Digest
	r.Settings = cmp.Or(r.Docs.Settings, new(settings.SignedDocument)).Number
	r.InForce = len(r.Problems) == 0
}
