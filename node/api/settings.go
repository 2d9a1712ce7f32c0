package api

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// LocksOut refuses province settings under which the node would reject their sender's address.
const LocksOut trust.RefusalCode = "locks-out"

// A SettingsStamp names the province settings that one node or mirror has in force
// (docs/formats/settings.md).
type SettingsStamp struct {
	// 0: it has no document
	Number uint64 `json:"number"`
	// SM3 of the document's payload
	Digest trust.Digest `json:"digest,omitzero"`
	// SM3 of the removed entries that the document lists; absent if there are none
	Removals trust.Digest `json:"removals,omitzero"`
	// the settings that take effect at its next start
	Restart []string `json:"restart,omitzero"`
}

// Same reports whether two stamps name the same document and removals.
func (s SettingsStamp) Same(other SettingsStamp) bool {
	return s.Digest == other.Digest && s.Removals == other.Removals
}

// A SettingsPeer is what a node last heard from another member or a joined mirror.
type SettingsPeer struct {
	Name   string `json:"name"`
	Mirror bool   `json:"mirror,omitzero"`
	// absent if it has not answered or reported; Has is then zero
	LastContact trust.Time    `json:"lastContact,omitzero"`
	Has         SettingsStamp `json:"has"`
	// Following marks a mirror that has not had the time to fetch the latest change.
	Following bool `json:"following,omitzero"`
}

// A SettingsState says how far the province settings have spread. It is public.
type SettingsState struct {
	InForce SettingsStamp `json:"inForce"`
	Issued  trust.Time    `json:"issued,omitzero"`
	// the cluster's state has the document and all removals; false on a mirror
	Replicated bool `json:"replicated"`
	// Restored is the date of the backup from which the cluster was restored, if no node's own copy
	// survived. Later documents and removals may then be lost. A document that is issued after the
	// restore clears it.
	Restored trust.Time     `json:"restored,omitzero"`
	Peers    []SettingsPeer `json:"peers,omitzero"`
}

// RestoredAccess describes a restore that no copy of the province settings has survived.
func RestoredAccess(backup trust.Time) string {
	return fmt.Sprintf("access is that of the backup of %s, so tokens that were removed later may work again", backup)
}

// Differing describes the peers whose settings are known to differ from those of the node.
func (s *SettingsState) Differing() (all []string) {
	for _, p := range s.Peers {
		switch {
		case p.LastContact.IsZero() || p.Following || p.Has.Same(s.InForce):
		case p.Has.Number != s.InForce.Number:
			all = append(
				all,
				fmt.Sprintf("%s has province settings %d, and this node has %d",
					p.Name, p.Has.Number, s.InForce.Number),
			)
		default:
			all = append(
				all,
				fmt.Sprintf("%s and this node have different access or settings under number %d", p.Name, p.Has.Number),
			)
		}
	}

	return all
}

// Waiting describes the settings that wait for a restart, at the node with a name and at its peers.
func (s *SettingsState) Waiting(node string) (all []string) {
	for _, p := range append([]SettingsPeer{{Name: node, Has: s.InForce}}, s.Peers...) {
		if len(p.Has.Restart) > 0 {
			all = append(all, fmt.Sprintf("%s needs a restart to apply %s", p.Name, strings.Join(p.Has.Restart, ", ")))
		}
	}

	return all
}

// Settings are the province settings in force at a node. Only operators and mirrors may read them.
type Settings struct {
	State    SettingsState   `json:"state"`
	Envelope json.RawMessage `json:"envelope,omitzero"` // absent without a document
	Removals []Removal       `json:"removals"`
}

// A Removal takes an access entry away, whichever document lists it.
type Removal struct {
	Entry string     `json:"entry"` // the entry's digest, then a slash and its enrolment if it has one
	Name  string     `json:"name"`
	By    string     `json:"by"` // the operator
	At    trust.Time `json:"at"`
}

// A RemovalRequest asks to remove all access entries with a name or a digest.
type RemovalRequest struct {
	NameOrDigest string `json:"nameOrDigest"`
}

// Removed answers a RemovalRequest.
type Removed struct {
	Removals []Removal     `json:"removals"` // of the matching entries, also if they were removed before
	State    SettingsState `json:"state"`
}
