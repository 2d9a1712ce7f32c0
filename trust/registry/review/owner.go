package review

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// An Owner is the organization that a certificate names.
type Owner struct {
	Code string // a 统一社会信用代码, an older 组织机构代码 of 9 characters, or ""
	// IsCertified is true if Code comes from a dedicated certificate extension. Otherwise it comes
	// from the subject name, which the applicant may have chosen.
	IsCertified bool
}

// OwnerOf returns the organization that c names. An extension takes precedence over the subject name.
func OwnerOf(c *certs.Certificate) Owner {
	extensionCodes, nameCodes := c.CandidateOwnerCodes()
	if i := slices.IndexFunc(extensionCodes, IsCreditCode); i >= 0 {
		return Owner{extensionCodes[i], true}
	}

	for _, code := range extensionCodes {
		if code = strings.ReplaceAll(code, "-", ""); isOrganizationCode(code) {
			return Owner{code, true}
		}
	}

	for _, code := range nameCodes {
		// One citizen number in 31 also passes as a credit code.
		if IsCreditCode(code) && !identifier.CheckCitizenNumber(code).OK() {
			return Owner{Code: code}
		}
	}

	return Owner{}
}

// IsCreditCode reports whether code is a 统一社会信用代码. Some CAs write zeros when there is no code.
func IsCreditCode(code string) bool {
	_, err := identifier.ParseUSCC(code)
	return err == nil && strings.Trim(code, "0") != ""
}

func isOrganizationCode(code string) bool {
	if len(code) != 9 || code == "000000000" {
		return false
	}

	creditCode, err := identifier.MakeUSCC("11", "000000", code[:8])
	return err == nil && creditCode.OrganizationCode() == code
}

// MatchesAuthority reports whether the owner is the authority with this code.
func (o Owner) MatchesAuthority(authority string) bool {
	return IsCreditCode(authority) && (o.Code == authority || o.Code == identifier.USCC(authority).OrganizationCode())
}
