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

// exitNotYet is the exit code when nothing failed, but a signature, a delivery or a restart is
// still needed.
const exitNotYet = cli.ExitIndeterminate

// A report says what is in force where, and what keeps the draft from being in force.
type report struct {
	InForce  bool              `json:"inForce"`
	Number   uint64            `json:"number"` // of the newest trust list with all signatures
	Digest   trust.Digest      `json:"digest,omitzero"`
	Settings uint64            `json:"settings"`
	Signing  *signing.Progress `json:"signing,omitzero"` // of a list that lacks signatures
	Changes  []phrase.Text     `json:"changes,omitzero"`
	File     string            `json:"file,omitzero"`
	Nodes    []nodeReport      `json:"nodes,omitzero"`
	Problems []phrase.Text     `json:"problems,omitzero"`

	exit int
}

type nodeReport struct {
	Node     string `json:"node"` // its address, or its name if another node reported on it
	Mirror   bool   `json:"mirror,omitzero"`
	List     uint64 `json:"trustList,omitzero"`
	Settings uint64 `json:"settings,omitzero"`
	Taken    bool   `json:"taken"` // it has the documents
	Error    string `json:"error,omitzero"`

	text phrase.Text
}

// lacks records a reason why the draft is not in force. The first failure decides the exit code.
func (r *report) lacks(exit int, format string, args ...any) {
	r.Problems = append(r.Problems, phrase.New(format, args...))
	if r.exit == cli.ExitDone || r.exit == exitNotYet {
		r.exit = exit
	}
}

// failed records an error, unless it is nil.
func (r *report) failed(err error) {
	if err != nil {
		r.lacks(cli.ExitCode(err), "%s", explain(err))
	}
}

func explain(err error) phrase.Text { return phrase.New("%s", phrase.Message(cli.ErrorMessage(err))) }

// documents are what the nodes should have. Either may be nil.
type documents struct {
	list     *list.Document
	settings *settings.Signed
}

func (d documents) hasList(s *targets, t *target) bool {
	return d.list == nil || s.provinceState(t).TrustListDigest == d.list.Digest
}

func (d documents) hasSettings(stamp api.SettingsStamp) bool {
	return d.settings == nil || stamp.Digest == d.settings.Digest
}

// peers returns the mirrors and the members that were not asked directly, each as it was heard last.
func (s *targets) peers() (all []api.SettingsPeer) {
	for _, t := range s.reached() {
		for _, peer := range t.settings().Peers {
			asked := slices.ContainsFunc(s.all, func(t *target) bool { return t.state.Node == peer.Name })
			switch at := slices.IndexFunc(all, func(p api.SettingsPeer) bool { return p.Name == peer.Name }); {
			case asked && !peer.Mirror:
			case at < 0:
				all = append(all, peer)
			case peer.LastContact > all[at].LastContact:
				all[at] = peer
			}
		}
	}

	if len(s.reached()) < len(s.all) { // a node that was not reached is reported by its address
		all = slices.DeleteFunc(all, func(p api.SettingsPeer) bool { return !p.Mirror })
	}

	return all
}

// settle waits until the nodes have d.
func (s *targets) settle(d documents) {
	isSettled := func(t *target) bool {
		awaitsReplication := d.settings != nil && t.refusal == nil && !t.settings().Replicated
		return d.hasList(s, t) && !awaitsReplication
	}

	s.await(isSettled, d.hasSettings)
}

// await polls until nodeDone holds for each reached node, and peerDone for each other member that
// they have heard from. It does not wait for mirrors, which fetch the settings with their next report.
func (s *targets) await(nodeDone func(*target) bool, peerDone func(api.SettingsStamp) bool) {
	nodeLags := func(t *target) bool { return !nodeDone(t) }
	peerLags := func(p api.SettingsPeer) bool { return !p.Mirror && !p.LastContact.IsZero() && !peerDone(p.Has) }

	s.until(pollInterval, func() bool {
		if s.survey() != nil {
			return true // no node is left to wait for
		}

		return !slices.ContainsFunc(s.reached(), nodeLags) && !slices.ContainsFunc(s.peers(), peerLags)
	})
}

// compare adds a line for each node and mirror, and a problem for each way in which one of them
// differs from d.
func (r *report) compare(s *targets, d documents) {
	for _, t := range s.all {
		r.compareNode(s, t, d)
	}

	for _, p := range s.peers() {
		r.comparePeer(p, d)
	}
}

// compareNode reports on a node that was asked directly.
func (r *report) compareNode(s *targets, t *target, d documents) {
	has := t.settings().InForce
	n := nodeReport{
		Node:     t.address,
		List:     s.provinceState(t).TrustList,
		Settings: has.Number,
		Taken:    t.err == nil && d.hasList(s, t) && d.hasSettings(has),
	}
	n.text = phrase.New("has trust list %d and province settings %d", n.List, n.Settings)

	refusedSettings := t.refusal != nil && !d.hasSettings(has)
	switch {
	case t.err != nil || refusedSettings:
		err := t.failure()
		n.Error = err.Error()
		n.text = phrase.New("did not confirm")

		isBehind := t.err == nil && has.Number >= d.settings.Number
		if isBehind { // signing again would raise the number until it overwrites the newer settings
			r.failed(errOldFile(err))
			break
		}

		r.lacks(cli.ExitCode(err), "%s: %s; then run `hutong province publish` again", t.address, explain(err))
	case !n.Taken:
		r.lacks(
			cli.ExitRefused,
			"%s lacks the newest documents; run `hutong province publish`, and `hutong doctor` if that does not help",
			t.address,
		)
	case d.settings != nil && !t.settings().Replicated:
		r.lacks(exitNotYet, "%s has the settings, but the cluster has not replicated them; run `hutong doctor`",
			t.address)
	case !t.settings().Restored.IsZero():
		r.lacks(
			exitNotYet,
			"%s: %s; run `hutong province publish` in the key directory, with --settings-only if it has no network",
			t.address, phrase.Message(api.RestoredAccessWarning(t.settings().Restored)),
		)
	}

	r.add(n, has)
}

// comparePeer reports on a mirror or a member by what the nodes have heard from it.
func (r *report) comparePeer(p api.SettingsPeer, d documents) {
	n := nodeReport{
		Node:     p.Name,
		Mirror:   p.Mirror,
		Settings: p.Has.Number,
		Taken:    !p.LastContact.IsZero() && d.hasSettings(p.Has),
	}
	n.text = phrase.New("has province settings %d", n.Settings)
	switch {
	case n.Taken:
	case !p.Mirror:
		n.text = phrase.New("did not confirm")
		r.lacks(
			cli.ExitCouldNotRun,
			"%s has not confirmed the settings; start it, and run `hutong province publish` again",
			p.Name,
		)
	case p.LastContact.IsZero():
		n.text = phrase.New("is a mirror that has not reported yet")
	case p.Following:
		n.text = phrase.New("is a mirror with province settings %d; it fetches newer ones with its next report",
			n.Settings)
	default:
		r.lacks(
			exitNotYet,
			"the mirror %s keeps earlier access; start it, install its newest bundle, or remove it with `hutong province node remove`",
			p.Name,
		)
	}

	r.add(n, p.Has)
}

func (r *report) add(n nodeReport, has api.SettingsStamp) {
	r.Nodes = append(r.Nodes, n)
	if n.Error == "" && len(has.Restart) > 0 {
		r.lacks(
			exitNotYet,
			"%s needs a restart to apply %s; run `systemctl restart hutong` on one machine after the other",
			n.Node, strings.Join(has.Restart, ", "),
		)
	}
}

// checkRemovals records a problem if the settings d, which are in force, list entries that were
// removed at the nodes.
func (r *report) checkRemovals(s *targets, d documents) {
	listsRemoved := slices.ContainsFunc(s.reached(), func(t *target) bool {
		return d.hasSettings(t.settings().InForce) && !t.settings().InForce.Removals.IsZero()
	})
	if listsRemoved {
		r.lacks(
			exitNotYet,
			"the settings list entries that were removed at the nodes, and that stay removed; in the key directory, run `hutong province publish` with an operator's profile, or `hutong province access remove NAME` if it has no network",
		)
	}
}

func (r *report) describe(d documents) {
	newest := cmp.Or(d.list, new(list.Document))
	r.Number = newest.Number
	r.Digest = newest.Digest
	r.Settings = cmp.Or(d.settings, new(settings.Signed)).Number
	r.InForce = len(r.Problems) == 0
}

func (r *report) printNodes(w i18n.Printer) {
	for _, n := range r.Nodes {
		w.Printf("%s %s\n", n.Node, n.text)
	}
}

// finish prints the result of a publication, and returns its exit code.
func (r *report) finish(c *cobra.Command, d documents) error {
	if err := c.Context().Err(); err != nil {
		return err
	}

	r.describe(d)
	err := cli.Emit(c, r, func(w i18n.Printer) {
		r.printNodes(w)
		if r.InForce && d.list != nil {
			w.Printf("In force: trust list %d, valid until %s, and province settings %d.\n",
				r.Number, d.list.NextUpdate, r.Settings)
		}
	})

	result := r.result(c) // prints the problems even if standard output has failed
	if err != nil {
		return err
	}

	return result
}

// result prints the problems, and returns their exit code.
func (r *report) result(c *cobra.Command) error {
	if len(r.Problems) == 0 {
		return nil
	}

	for _, problem := range r.Problems {
		cli.Stderr(c).Printf("not in force yet: %s\n", problem)
	}

	return cli.ResultError(r.exit)
}
