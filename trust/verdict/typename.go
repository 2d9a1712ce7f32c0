package verdict

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust/credential"
)

// Names of face claims, in lower case: the Chinese, English and short names of GB/T 36903, and common variants.
var (
	typeClaims   = []string{"证照类型名称", "certificatetypename", "zzlxmc", "证照名称", "certificatename", "zzmc"} // best first
	holderClaims = []string{"持证主体", "持证主体名称", "certificateholdername", "czzt", "持证人", "姓名", "name"}
)

const maxTypeName = 40 // characters

// TypeName returns the name of the credential's type from its face, or "". A verdict shows it without disclose, so TypeName skips a
// title that contains the holder's name or any digit.
func TypeName(face []credential.Claim) string {
	for _, name := range typeClaims {
		for _, c := range face {
			namesHolder := func(h credential.Claim) bool {
				return h.Value != "" && strings.Contains(c.Value, h.Value) && slices.Contains(holderClaims, strings.ToLower(h.Name))
			}
			if !strings.EqualFold(c.Name, name) {
				continue
			}
			if n := utf8.RuneCountInString(c.Value); n > 0 && n <= maxTypeName && !strings.ContainsAny(c.Value, "0123456789") && !slices.ContainsFunc(face, namesHolder) {
				return c.Value
			}
			break
		}
	}
	return ""
}

// nameType sets the type's name if a listed issuer vouches for the face. It must run after steps 3 and 6.
func (v *Verdict) nameType(face []credential.Claim) {
	if v.Outcome(StepChain) == Passed && !v.Outcome(StepFormat).worseThan(Passed) {
		v.Credential.TypeName = TypeName(face)
	}
}
