package catalogue

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A listVersion identifies what issuedTypes reads: a trust list, and the anchors that the national
// list makes it lose.
type listVersion struct {
	digest  trust.Digest
	refused string // ids, separated by spaces
}

func editionOf(h *list.Indexed) listVersion {
	var ids []string
	for _, r := range h.Refusals() {
		ids = append(ids, r.ID)
	}

	return listVersion{h.Digest, strings.Join(ids, " ")}
}

// issuedTypes returns the types of the granted issuers that count, in ascending order. It reads the
// whole list, but parses no certificate and leaves the cache of anchors alone. The node has checked
// the list, so a lenient parser suffices.
func issuedTypes(h *list.Indexed) ([]string, error) {
	var envelope struct {
		Payload []byte `json:"payload"`
	}
	var l struct {
		Anchors []struct {
			ID              string      `json:"id"`
			Roles           []list.Role `json:"roles"`
			Status          list.Status `json:"status"`
			CredentialTypes []string    `json:"credentialTypes"`
		} `json:"anchors"`
	}
	if err := json.Unmarshal(h.ReadRaw(), &envelope); err != nil {
		return nil, err
	}

	if err := json.Unmarshal(envelope.Payload, &l); err != nil {
		return nil, err
	}

	refused := map[string]bool{}
	types := map[string]bool{}
	for _, r := range h.Refusals() {
		refused[r.ID] = true
	}

	for _, a := range l.Anchors {
		if a.Status == list.Granted && slices.Contains(a.Roles, list.RoleIssuer) && !refused[a.ID] {
			for _, t := range a.CredentialTypes {
				types[t] = true
			}
		}
	}

	return slices.Sorted(maps.Keys(types)), nil
}
