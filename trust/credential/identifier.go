package credential

import "strings"

// IdentifierNames lists the names of the field with the 证照标识 (GB/T 36903). Readers ignore their case.
var IdentifierNames = []string{"证照标识", "电子证照标识", "CertificateIdentifier", "ZZBS"}

// NamesIdentifier reports whether name is among IdentifierNames.
func NamesIdentifier(name string) bool {
	for _, known := range IdentifierNames {
		if len(name) == len(known) && strings.EqualFold(name, known) {
			return true
		}
	}
	return false
}

// IdentifierIn returns the 证照标识 that the claims state, or "". ok is false if they state different ones.
func IdentifierIn(face []Claim) (id string, ok bool) {
	for _, claim := range face {
		if NamesIdentifier(claim.Name) {
			if id != "" && id != claim.Value {
				return "", false
			}
			id = claim.Value
		}
	}
	return id, true
}
