package api

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// CodeLocksOut is the refusal code for province settings under which the node would reject their
// sender's address.
const CodeLocksOut trust.RefusalCode = "locks-out"

// A SettingsStamp names the province settings that one node or mirror has in force
// (docs/formats/settings.md).
type SettingsStamp struct {
	// the number of the settings document, or 0 if there is none
	Number uint64 `json:"number"`
	// the SM3 digest of the document's payload
	Digest trust.Digest `json:"digest,omitzero"`
	// the SM3 digest of the removed entries that the document lists; absent if there are none
	Removals trust.Digest `json:"removals,omitzero"`
	// the settings that will take effect when the server next starts
	Restart []string `json:"restart,omitzero"`
}

// UnusableSettingsPlaceholder is the only entry of SettingsStamp.Restart if the server has refused the
// document's shared settings. Servers and commands compare this text, so it must not change.
const UnusableSettingsPlaceholder = "settings that it cannot use (see its log before you restart it)"

// HasUnusableSettings reports whether the server has kept its earlier shared settings, because it cannot
// use those of the document. Such a server may not start again once it has stopped.
func (s SettingsStamp) HasUnusableSettings() bool {
	return slices.Contains(s.Restart, UnusableSettingsPlaceholder)
}

// Matches reports whether two stamps name the same document and removals.
func (s SettingsStamp) Matches(other SettingsStamp) bool {
	return s.Digest == other.Digest && s.Removals == other.Removals
}

// A SettingsPeer is what a node last heard from another member or a joined mirror.
type SettingsPeer struct {
	Name   string `json:"name"`
	Mirror bool   `json:"mirror,omitzero"`
	// the time of the last contact; absent if the peer has not responded or reported, in which case
	// Has is zero
	LastContact trust.Time    `json:"lastContact,omitzero"`
	Has         SettingsStamp `json:"has"`
	// Following marks a mirror that has not yet had time to fetch the latest change.
	Following bool `json:"following,omitzero"`
}

// A SettingsState says how far the province settings have spread. It is public.
type SettingsState struct {
	InForce SettingsStamp `json:"inForce"`
	Issued  trust.Time    `json:"issued,omitzero"`
	Entries int           `json:"entries,omitzero"` // access entries in the document
	Bytes   int           `json:"bytes,omitzero"`   // size of the document's envelope
	// whether the cluster's replicated state has the document and all removals; false on a mirror
	Replicated bool `json:"replicated"`
	// Restored is the date of the backup from which the cluster was restored, if no node's own copy
	// survived. Later documents and removals may then be lost. A document that is issued after the
	// restore clears it.
	Restored trust.Time     `json:"restored,omitzero"`
	Peers    []SettingsPeer `json:"peers,omitzero"`
}

// RestoredAccessWarning returns the warning for a restore in which no copy of the province settings
// survived.
func RestoredAccessWarning(backupTime trust.Time) string {
	return fmt.Sprintf("access entries were restored from the backup of %s, so tokens that were removed later may work again",
		backupTime)
}

// MismatchWarnings describes the peers whose settings are known to differ from those of the node.
func (s *SettingsState) MismatchWarnings() (warnings []string) {
	for _, peer := range s.Peers {
		switch {
		case peer.LastContact.IsZero() || peer.Following || peer.Has.Matches(s.InForce):
		case peer.Has.Number != s.InForce.Number:
			warnings = append(
				warnings,
				fmt.Sprintf("%s has province settings %d, but this node has %d",
					peer.Name, peer.Has.Number, s.InForce.Number),
			)
		default:
			warnings = append(
				warnings,
				fmt.Sprintf("%s and this node have different access entries or settings under the same number %d",
					peer.Name, peer.Has.Number),
			)
		}
	}

	return warnings
}

// RestartWarnings describes the settings that are waiting for a restart, at this node and at its
// peers. nodeName is the name of this node.
func (s *SettingsState) RestartWarnings(nodeName string) (warnings []string) {
	for _, p := range s.servers(nodeName) {
		if len(p.Has.Restart) > 0 && !p.Has.HasUnusableSettings() {
			warnings = append(
				warnings,
				fmt.Sprintf("%s needs a restart to apply %s", p.Name, strings.Join(p.Has.Restart, ", ")),
			)
		}
	}

	return warnings
}

// UnusableWarnings is like RestartWarnings, but names the servers that cannot use the settings.
func (s *SettingsState) UnusableWarnings(nodeName string) (warnings []string) {
	for _, p := range s.servers(nodeName) {
		if p.Has.HasUnusableSettings() {
			warnings = append(warnings, fmt.Sprintf("%s cannot use the published settings, and keeps its earlier ones", p.Name))
		}
	}

	return warnings
}

// servers returns this node and its peers.
func (s *SettingsState) servers(nodeName string) []SettingsPeer {
	return append([]SettingsPeer{{Name: nodeName, Has: s.InForce}}, s.Peers...)
}

// Settings are the province settings in force at a node. Only operators and mirrors may read them.
type Settings struct {
	State    SettingsState   `json:"state"`
	Envelope json.RawMessage `json:"envelope,omitzero"` // the signed settings document; absent if there is none
	Removals []Removal       `json:"removals"`
}

// A Removal removes an access entry, regardless of which document lists it.
type Removal struct {
	Entry string     `json:"entry"` // the entry's digest, then a slash and its enrolment if it has one
	Name  string     `json:"name"`
	By    string     `json:"by"` // the operator who removed the entry
	At    trust.Time `json:"at"`
}

// A RemovalRequest asks to remove all access entries that match either member.
type RemovalRequest struct {
	NameOrDigest string `json:"nameOrDigest,omitzero"`
	// several names or digests, which are removed in one change
	NamesOrDigests []string `json:"namesOrDigests,omitzero"`
}

// RemovalResponse is the response to a RemovalRequest.
type RemovalResponse struct {
	// the removals of all matching entries, including entries that had already been removed
	Removals []Removal     `json:"removals"`
	State    SettingsState `json:"state"`
}
