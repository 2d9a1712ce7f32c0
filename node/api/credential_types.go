package api

import (
	"github.com/hutong-project/hutong/trust"
)

// CredentialTypes is the response of GET /v1/credential-types: the national catalogue, and which
// members issue each type. It needs no token. With ?issuers=false it has only the catalogue's own
// fields, in Types. Names are plain text.
type CredentialTypes struct {
	// the sequence number of the national list that contains the catalogue
	NationalList uint64 `json:"nationalList"`
	// all members that are not withdrawn, sorted by code
	Members []TypeMember `json:"members"`
	// the ten kinds of credential listed in 国办发〔2022〕3号, in the order of that document
	Nationwide []NationwideKind `json:"nationwide"`
	// the types in the catalogue, sorted by code
	Types []CredentialType `json:"types"`
	// the types that are granted to an anchor but are not in the catalogue, sorted by code; only
	// `code` and `issuedIn` are set
	Uncatalogued []CredentialType `json:"uncatalogued"`
	// MoreUncatalogued counts what Uncatalogued omits: the types of each member beyond its first 256.
	MoreUncatalogued int `json:"moreUncatalogued,omitzero"`
}

// A TypeMember is a member of the federation.
type TypeMember struct {
	Code   trust.Province `json:"code"`
	NameZH string         `json:"nameZh"`
	NameEN string         `json:"nameEn"`
	// false if this node has no trust list of the member that counts, in which case the member's
	// types are unknown
	Known bool `json:"known"`
}

// A NationwideKind is one of the ten kinds of credential that all provinces should recognize.
type NationwideKind struct {
	Name Sentence `json:"name"`
	// the codes of the matching entries in CredentialTypes.Types; empty if the kind is not in the
	// catalogue
	Types    []string         `json:"types"`
	IssuedIn []trust.Province `json:"issuedIn"` // the members that issue any of these types, sorted by code
}

// A CredentialType is a type with its issuers.
type CredentialType struct {
	Code       string `json:"code"`
	NameZH     string `json:"nameZh,omitzero"`
	NameEN     string `json:"nameEn,omitzero"` // the English name; if it is absent, show NameZH
	DefinedBy  string `json:"definedBy,omitzero"`
	Sensitive  bool   `json:"sensitive,omitzero"`
	Nationwide string `json:"nationwide,omitzero"` // the Chinese name of its NationwideKind
	// IssuedIn lists the members whose trust list has a granted issuer of the type, sorted by code.
	IssuedIn []trust.Province `json:"issuedIn,omitzero"`
	// OpenedIn lists the members that have opened this sensitive type, sorted by code.
	OpenedIn []trust.Province `json:"openedIn,omitzero"`
}
