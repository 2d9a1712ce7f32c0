package ownlists

import (
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func TestSignOnceKeepsOnlySuccess(t *testing.T) {
	calls := 0
	sign := signOnce(func() ([]byte, error) {
		if calls++; calls != 2 {
			return nil, sm2sig.ErrUnavailable
		}
		return nil, nil
	})
	for i, want := range []error{sm2sig.ErrUnavailable, nil, nil} {
		if _, err := sign(); err != want {
			t.Errorf("call %d = %v, want %v", i, err, want)
		}
	}
}
