package authority_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
)

// A key directory remembers the oldest subject key of its province's trust list, and refuses a list
// without that key. The steps run in order, and list the newest key first.
func TestBindSubjectKeys(t *testing.T) {
	a, _ := newAuthority(t)
	for _, step := range []struct {
		name    string
		listed  []trust.Digest
		refused bool
	}{
		{"no trust list yet", nil, false},
		{"the first use", []trust.Digest{{2}, {1}}, false},
		{"a rotation", []trust.Digest{{3}, {2}, {1}}, false},
		{"a new founding", []trust.Digest{{4}}, true},
		{"a second attempt", []trust.Digest{{4}}, true},
		{"a restored older list", []trust.Digest{{1}}, false},
	} {
		if err := a.BindSubjectKeys(step.listed); (err != nil) != step.refused {
			t.Errorf("%s: BindSubjectKeys() = %v, want a refusal: %t", step.name, err, step.refused)
		}
	}
}
