package province

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// checkHolderProvinces refuses an entry of api.sharing.holderProvinces that names this province, or a
// new entry that names a province outside the federation. sharing may be nil.
//
// An entry that has been signed before is accepted, because a province that leaves the federation
// must never delay the removal of a token or a right. For the same reason, the nodes do not make this
// check.
func (p *Province) checkHolderProvinces(sharing *config.Sharing) error {
	if sharing == nil {
		return nil
	}

	if _, isListed := sharing.HolderProvinces[string(p.Code)]; isListed {
		return fmt.Errorf("api.sharing.holderProvinces lists %s, which is this province and is always searched first; remove the entry from %s",
			p.Code, p.path(SettingsFile))
	}

	for _, code := range holderProvincesOutside(p.NationalList, sharing) {
		lastSettings, err := p.LastSettings()
		if err != nil {
			return err
		}

		if _, wasSigned := signedSharingOf(lastSettings).HolderProvinces[code]; !wasSigned {
			return fmt.Errorf("api.sharing.holderProvinces lists %s, which is not a member of the federation; correct %s, or import a newer national list with `hutong province join`",
				code, p.path(SettingsFile))
		}
	}

	return nil
}

// holderProvinceWarnings finds the listed provinces that have left the federation, and mistyped types.
func holderProvinceWarnings(nationalList *national.Document, sharing *config.Sharing) (warnings []phrase.Text) {
	for _, code := range holderProvincesOutside(nationalList, sharing) {
		warnings = append(warnings, phrase.New(
			"api.sharing.holderProvinces lists %s, which is no longer a member of the federation. Searches that go there fail until you remove the entry.",
			code))
	}

	for _, code := range slices.Sorted(maps.Keys(sharing.HolderProvinces)) {
		for _, typeCode := range sharing.HolderProvinces[code] {
			if !startsWithCreditCode(typeCode) {
				warnings = append(warnings, phrase.New(
					"api.sharing.holderProvinces lists the type %q for %s, which looks mistyped. Only searches for exactly this type go there.",
					typeCode, code))
			}
		}
	}

	return warnings
}

// startsWithCreditCode reports whether a type code is in upper case and starts with a valid credit
// code, which names the body that defines the type.
func startsWithCreditCode(typeCode string) bool {
	const creditCodeLength = 18
	_, err := identifier.ParseUSCC(typeCode[:min(len(typeCode), creditCodeLength)])
	return err == nil && typeCode == strings.ToUpper(typeCode)
}

// holderProvincesOutside returns, in order, the listed provinces that the national list does not have
// or has withdrawn. It returns none before the province has joined, when nothing can be published.
func holderProvincesOutside(nationalList *national.Document, sharing *config.Sharing) []string {
	if nationalList == nil {
		return nil
	}

	return slices.DeleteFunc(slices.Sorted(maps.Keys(sharing.HolderProvinces)), func(code string) bool {
		entry, isKnown := nationalList.Province(trust.Province(code))
		return isKnown && entry.Status != national.Withdrawn
	})
}

// signedSharingOf returns api.sharing, or the zero value if doc is nil or has no readable section.
func signedSharingOf(doc *settings.SignedDocument) config.Sharing {
	if doc == nil {
		return config.Sharing{}
	}

	shared, err := config.ParseShared([]byte(doc.Shared))
	if err != nil || shared.API.Sharing == nil {
		return config.Sharing{}
	}

	return *shared.API.Sharing
}
