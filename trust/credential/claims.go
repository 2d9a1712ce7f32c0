package credential

import "github.com/hutong-project/hutong/trust/credential/fields"

// FieldValue returns the value that the claims state for a field, or "". It skips placeholders. ok
// is false if they state different values.
func FieldValue(claims []Claim, field fields.Field) (value string, ok bool) {
	for _, claim := range claims {
		if fields.Lookup(claim.Name) == field && !fields.IsEmpty(claim.Value) {
			if value != "" && value != claim.Value {
				return "", false
			}

			value = claim.Value
		}
	}

	return value, true
}
