package rollout

import (
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// requiredKeys returns the keys that a node must have as soon as trustList is in force, identified
// as in api.NodeState.Keys. trustList may be nil.
func requiredKeys(trustList *list.Document) (keys []trust.Digest) {
	if trustList == nil {
		return nil
	}

	keys = append(keys, trustList.SubjectKeyDigests()...)
	if trustList.EncryptionKey != nil {
		keys = append(keys, trust.Digest(trustList.EncryptionKey.ID()))
	}

	return keys
}

// newlyRequiredKeys returns the keys that nextList requires and prevList does not.
func newlyRequiredKeys(prevList, nextList *list.Document) []trust.Digest {
	return slices.DeleteFunc(requiredKeys(nextList), func(key trust.Digest) bool {
		return slices.Contains(requiredKeys(prevList), key)
	})
}

// nodeMissingKeys returns the id of a reachable node that is missing one of keys, or "" if there is
// none.
func (s *Nodes) nodeMissingKeys(keys ...trust.Digest) string {
	if s == nil {
		return ""
	}

	for _, t := range s.Reachable() {
		nodeKeys := t.State.Keys
		if nodeKeys != nil &&
			slices.ContainsFunc(keys, func(key trust.Digest) bool { return !slices.Contains(nodeKeys, key) }) {
			return t.State.Node
		}
	}

	return ""
}

// checkKeysInstalled refuses a list that would put a key into force before a node has it, because
// that node would stop responding.
func (r *run) checkKeysInstalled(trustList *list.Document) error {
	nodeID := r.nodes.nodeMissingKeys(newlyRequiredKeys(r.listInForce, trustList)...)
	if nodeID == "" || r.AllowUninstalledKeys {
		return nil
	}

	return trust.Refuse(
		trust.NotReady,
		"%s does not have the new subject or encryption key; install the bundles with `hutong node install`, then publish again; "+
			"if the trust list cannot wait, such as after a key theft, run the command again with --before-install",
		nodeID,
	)
}

// checkDraftKeysInstalled is checkKeysInstalled for a list of p. New bundles help only if p has the key.
func (r *run) checkDraftKeysInstalled(p *province.Province, trustList *list.Document) error {
	missingErr := r.checkKeysInstalled(trustList)
	if missingErr == nil {
		return nil
	}

	if err := p.CheckSubjectKeys(trustList); err != nil {
		return err
	}

	return missingErr
}

// bundleInstallWarnings tells the signer of nextList which bundles the nodes need.
func (r *run) bundleInstallWarnings(lastList, nextList *list.Document) (warnings []phrase.Text) {
	// A node that was not reached may be missing any key that is new since the last list.
	hasUnreachedNode := r.nodes == nil || len(r.nodes.Reachable()) < len(r.nodes.All)
	mayMissNewKeys := hasUnreachedNode && lastList != nil

	newKeys := newlyRequiredKeys(lastList, nextList)
	if len(newKeys) > 0 && (mayMissNewKeys || r.nodes.nodeMissingKeys(newKeys...) != "") {
		warnings = append(
			warnings,
			phrase.New("the subject or encryption key is new; until its bundle is installed, a node cannot judge credentials by identifier or respond to other provinces"),
		)
	}

	if n := len(nextList.OperatorStatusKeys); n > 0 {
		newestOperatorKey := trust.Digest(nextList.OperatorStatusKeys[n-1].Key.ID())
		mayMissNewestKey := mayMissNewKeys && len(lastList.OperatorStatusKeys) < n
		if mayMissNewestKey || r.nodes.nodeMissingKeys(newestOperatorKey) != "" {
			warnings = append(
				warnings,
				phrase.New("the operator key is new; install the bundles immediately afterwards, because the cluster cannot sign for authorities once the old key is closed"),
			)
		}
	}

	return warnings
}
