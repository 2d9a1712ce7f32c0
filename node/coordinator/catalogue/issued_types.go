package catalogue

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A listVersion identifies what issuedTypes reads: a trust list, and which of its anchors are
// refused under the national list.
type listVersion struct {
	digest           trust.Digest
	refusedAnchorIDs string // separated by spaces
}

func listVersionOf(trustList *list.Indexed) listVersion {
	var ids []string
	for _, r := range trustList.Refusals() {
		ids = append(ids, r.ID)
	}

	return listVersion{trustList.Digest, strings.Join(ids, " ")}
}

// issuedTypes returns, in ascending order, the credential types of the issuers that are granted and
// not refused. It reads the whole list, but does not parse certificates or touch the anchor cache.
// The node has already checked the list, so a lenient parser suffices.
func issuedTypes(trustList *list.Indexed) ([]string, error) {
	var envelope struct {
		Payload []byte `json:"payload"`
	}
	var payload struct {
		Anchors []struct {
			ID              string      `json:"id"`
			Roles           []list.Role `json:"roles"`
			Status          list.Status `json:"status"`
			CredentialTypes []string    `json:"credentialTypes"`
		} `json:"anchors"`
	}
	if err := json.Unmarshal(trustList.ReadRaw(), &envelope); err != nil {
		return nil, err
	}

	if err := json.Unmarshal(envelope.Payload, &payload); err != nil {
		return nil, err
	}

	refusedIDs := map[string]bool{}
	types := map[string]bool{}
	for _, r := range trustList.Refusals() {
		refusedIDs[r.ID] = true
	}

	for _, a := range payload.Anchors {
		if a.Status == list.Granted && slices.Contains(a.Roles, list.RoleIssuer) && !refusedIDs[a.ID] {
			for _, t := range a.CredentialTypes {
				types[t] = true
			}
		}
	}

	return slices.Sorted(maps.Keys(types)), nil
}
