package validate

import (
	"errors"

	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry"
)

// HomeOf returns the province whose trust list names the issuer of a credential. Any province can
// list any authority, so if several do, the region in the issuer's code decides. HomeOf fails if
// this does not yield exactly one province.
func HomeOf(view *registry.View, id string) (trust.Province, error) {
	licence, err := identifier.ParseName(id)
	if err != nil {
		return "", refusal.ErrBadIdentifier
	}

	listsIssuer := func(p *registry.Province) bool { return p.HasUsableList() && p.HasAuthority(licence.Issuer) }
	regionProvince, _ := identifier.HomeProvince(licence.Issuer)
	region := view.Provinces[regionProvince]
	if listsIssuer(region) {
		return regionProvince, nil
	}

	isRegionListMissing := region != nil && region.Entry != nil && !region.HasUsableList()
	if view.National == nil || isRegionListMissing {
		return "", refusal.ErrUnavailable
	}

	var homes []trust.Province
	for province, p := range view.Provinces {
		if listsIssuer(p) {
			homes = append(homes, province)
		}
	}

	if len(homes) != 1 {
		return "", refusal.ErrHomeUnknown
	}

	return homes[0], nil
}

// IsTemporary reports whether an error from HomeOf means "try later".
func IsTemporary(err error) bool { return errors.Is(err, refusal.ErrUnavailable) }

// BelongsElsewhere reports whether the credential's issuer is listed by another province but not by
// this one.
func BelongsElsewhere(v *registry.View, id string, province trust.Province) bool {
	licence, _ := identifier.ParseName(id)
	if p := v.Provinces[province]; p != nil && p.HasAuthority(licence.Issuer) {
		return false
	}

	_, err := HomeOf(v, id)
	return err == nil
}

// IsAuthoritative reports whether a province may answer for an authority's licences of a type. Most
// authorities are not in any trust list, so the region in the authority's code decides. An
// authority whose code has no region needs a trust list entry or a grant.
func IsAuthoritative(v *registry.View, home trust.Province, credentialType, authority string) bool {
	p := v.Provinces[home]
	if !p.HasUsableList() || !p.Entry.MayGrantType(credentialType) || !p.Entry.MayListAuthority(authority) {
		return false
	}

	_, hasRegion := identifier.HomeProvince(authority)
	return hasRegion || p.Entry.HasAuthorityGrant(authority) || p.HasAuthority(authority)
}
