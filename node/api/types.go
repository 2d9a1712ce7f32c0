package api

import (
	"github.com/hutong-project/hutong/trust"
)

// CredentialTypes is the response of GET /v1/credential-types: the national catalogue, and which
// members issue each type. It needs no token. With ?issuers=false it has only the catalogue's own
// fields, in Types. Names are plain text.
type CredentialTypes struct {
	// sequence of the list that has the catalogue
	NationalList uint64 `json:"nationalList"`
	// all that are not withdrawn, by code
	Members []TypeMember `json:"members"`
	// the ten of 国办发〔2022〕3号, in its order
	Nationwide []NationwideKind `json:"nationwide"`
	// the catalogue, by code
	Types []CredentialType `json:"types"`
	// granted to an anchor and not in the catalogue; only code and issuedIn, by code
	Uncatalogued []CredentialType `json:"uncatalogued"`
	// MoreUncatalogued counts what Uncatalogued omits: the types of each member beyond its first 256.
	MoreUncatalogued int `json:"moreUncatalogued,omitzero"`
}

// A TypeMember is a member of the federation.
type TypeMember struct {
	Code   trust.Province `json:"code"`
	NameZH string         `json:"nameZh"`
	NameEN string         `json:"nameEn"`
	// false: this node has no trust list of it that counts, so its types are unknown
	Known bool `json:"known"`
}

// A NationwideKind is one of the ten kinds of credential that all provinces should recognize.
type NationwideKind struct {
	Name     Sentence         `json:"name"`
	Types    []string         `json:"types"`    // codes in CredentialTypes.Types; empty: not in the catalogue
	IssuedIn []trust.Province `json:"issuedIn"` // the members that issue any of them, ascending
}

// A CredentialType is a type with its issuers.
type CredentialType struct {
	Code       string `json:"code"`
	NameZH     string `json:"nameZh,omitzero"`
	NameEN     string `json:"nameEn,omitzero"` // absent: show NameZH
	DefinedBy  string `json:"definedBy,omitzero"`
	Sensitive  bool   `json:"sensitive,omitzero"`
	Nationwide string `json:"nationwide,omitzero"` // the Chinese name of its NationwideKind
	// IssuedIn are the members whose trust list has a granted issuer of the type, ascending.
	IssuedIn []trust.Province `json:"issuedIn,omitzero"`
	// OpenedIn are the members that have opened this sensitive type, ascending.
	OpenedIn []trust.Province `json:"openedIn,omitzero"`
}
