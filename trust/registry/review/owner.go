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
	// Certified reports that Code is in an extension for it. Otherwise it is part of the subject
	// name, which the applicant may have chosen.
	Certified bool
}

// OwnerOf returns the organization that c names. An extension takes precedence over the subject name.
func OwnerOf(c *certs.Certificate) Owner {
	inExtensions, inName := c.CandidateOwnerCodes()
	if i := slices.IndexFunc(inExtensions, IsCreditCode); i >= 0 {
		return Owner{inExtensions[i], true}
	}

	for _, code := range inExtensions {
		if code = strings.ReplaceAll(code, "-", ""); isOrganizationCode(code) {
			return Owner{code, true}
		}
	}

	for _, code := range inName {
		// one citizen number in 31 passes as a credit code
		if IsCreditCode(code) && !identifier.CheckCitizen(code).OK() {
			return Owner{Code: code}
		}
	}

	return Owner{}
}

// IsCreditCode reports whether code is a 统一社会信用代码. Some CAs write zeros for none.
func IsCreditCode(code string) bool {
	_, err := identifier.ParseUSCC(code)
	return err == nil && strings.Trim(code, "0") != ""
}

func isOrganizationCode(code string) bool {
	if len(code) != 9 || code == "000000000" {
		return false
	}

	whole, err := identifier.MakeUSCC("11", "000000", code[:8])
	return err == nil && whole.OrganizationCode() == code
}

// Is reports whether the owner is the authority with this code.
func (o Owner) Is(authority string) bool {
	return IsCreditCode(authority) && (o.Code == authority || o.Code == identifier.USCC(authority).OrganizationCode())
}
