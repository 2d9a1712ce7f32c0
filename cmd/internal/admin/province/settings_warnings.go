package province

import (
	"maps"
	"slices"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// SettingsWarnings describes the entries of draft that are valid, but probably do not protect what the
// operator intends. last is the newest signed document, and may be nil. These are not errors, because
// a stale name must never delay the removal of a token or a right.
func SettingsWarnings(
	last *settings.SignedDocument,
	draft settings.Document,
	nationalList *national.Document,
) []phrase.Text {
	shared, err := config.ParseShared([]byte(draft.Shared))
	if err != nil {
		return nil // signing reports the error
	}

	warnings := requesterWarnings(shared.Services.Requesters)
	if sharing := shared.API.Sharing; sharing != nil {
		warnings = append(warnings, clientKeyWarnings(signedSharingOf(last).ClientKeys, sharing, draft.Access)...)
		warnings = append(warnings, holderProvinceWarnings(nationalList, sharing)...)
	}

	return warnings
}

// requesterWarnings finds the offices that are listed under a province other than that of their code.
func requesterWarnings(requesters []config.Requester) (warnings []phrase.Text) {
	for _, r := range requesters {
		if home, ok := identifier.HomeProvince(r.Authority); ok && string(home) != r.Province {
			warnings = append(warnings, phrase.New(
				"services.requesters lists %s under the province %s, but that code belongs to %s. The entry applies only to queries from the province that it names.",
				r.Authority, r.Province, home))
		}
	}

	return warnings
}

func clientKeyWarnings(
	lastKeys map[string]config.RecipientKey,
	sharing *config.Sharing,
	principals []access.Principal,
) (warnings []phrase.Text) {
	keysWithoutToken := maps.Clone(sharing.ClientKeys)
	for _, principal := range principals {
		delete(keysWithoutToken, principal.Name)
		key, hasEntry := sharing.ClientKeys[principal.Name]
		if !hasEntry {
			key = sharing.PublicKey
		}

		if key == "" && lastKeys[principal.Name] != "" {
			warnings = append(warnings, phrase.New(
				"The token %q loses its key, so its CertShare responses will no longer be encrypted. Restore its entry in api.sharing.clientKeys, or remove the token.",
				principal.Name))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(keysWithoutToken)) {
		warnings = append(warnings, phrase.New(
			"api.sharing.clientKeys has an entry for %q, but no token has that name. A token with a different name does not use this key.",
			name))
	}

	return warnings
}
