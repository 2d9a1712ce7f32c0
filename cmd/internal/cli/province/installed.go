package province

import (
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// neededAtOnce returns the keys that a node must have as soon as d is in force, as
// api.NodeState.Keys names them. d may be nil.
func neededAtOnce(d *list.Document) (keys []trust.Digest) {
	if d == nil {
		return nil
	}

	keys = append(keys, d.SubjectKeyDigests()...)
	if d.EncryptionKey != nil {
		keys = append(keys, trust.Digest(d.EncryptionKey.ID()))
	}

	return keys
}

// newKeys returns the keys of neededAtOnce that d has and before has not.
func newKeys(before, d *list.Document) []trust.Digest {
	return slices.DeleteFunc(neededAtOnce(d), func(key trust.Digest) bool {
		return slices.Contains(neededAtOnce(before), key)
	})
}

// lacking returns the id of a reached node that lacks one of keys, or "".
func (s *targets) lacking(keys ...trust.Digest) string {
	if s == nil {
		return ""
	}

	for _, t := range s.reached() {
		has := t.state.Keys
		if has != nil && slices.ContainsFunc(keys, func(key trust.Digest) bool { return !slices.Contains(has, key) }) {
			return t.state.Node
		}
	}

	return ""
}

// checkInstalled refuses a list that puts a key into force which a node lacks, because that node
// would stop answering.
func (b *publication) checkInstalled(d *list.Document) error {
	node := b.nodes.lacking(newKeys(b.inForce, d)...)
	if node == "" || b.beforeInstall {
		return nil
	}

	if b.p != nil { // its bundles help only if the directory has the key
		if err := b.p.CheckSubjectKeys(d); err != nil {
			return err
		}
	}

	return trust.Refuse(
		trust.NotReady,
		"%s lacks the new subject or encryption key; install the bundles first, with `hutong node install`, and publish again; "+
			"if the list cannot wait, as after a theft, repeat the command with --before-install",
		node,
	)
}

// installWarnings tells the signer of d which bundles the nodes need.
func (b *publication) installWarnings(last, d *list.Document) (all []phrase.Text) {
	// A node that was not reached may lack any key that is new since the last list.
	someUnreached := b.nodes == nil || len(b.nodes.reached()) < len(b.nodes.all)
	mayLackNewKeys := someUnreached && last != nil

	keys := newKeys(last, d)
	if len(keys) > 0 && (mayLackNewKeys || b.nodes.lacking(keys...) != "") {
		all = append(
			all,
			phrase.New(
				"the subject or encryption key is new; a node without its bundle cannot judge by identifier, or answer other provinces",
			),
		)
	}

	if n := len(d.OperatorStatusKeys); n > 0 {
		newest := trust.Digest(d.OperatorStatusKeys[n-1].Key.ID())
		mayLackNewest := mayLackNewKeys && len(last.OperatorStatusKeys) < n
		if mayLackNewest || b.nodes.lacking(newest) != "" {
			all = append(
				all,
				phrase.New(
					"the operator key is new; install the bundles right after this, because the cluster cannot sign for authorities once the old key is closed",
				),
			)
		}
	}

	return all
}
