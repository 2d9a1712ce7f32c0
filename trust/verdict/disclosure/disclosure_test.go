package disclosure

import (
	"errors"
	"testing"

	"github.com/hutong-project/hutong/trust"
)

func TestIsTooLarge(t *testing.T) {
	for err, want := range map[error]bool{
		trust.Refuse(trust.TooLarge, "large page"):   true,
		trust.Refuse(trust.Malformed, "broken page"): false,
		errors.New("not a refusal"):                  false,
	} {
		if got := isTooLarge(err); got != want {
			t.Errorf("isTooLarge(%v) = %t, want %t", err, got, want)
		}
	}
}
