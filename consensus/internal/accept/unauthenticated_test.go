//go:build integration

package accept

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
)

const (
	local   trust.Province = "330000"
	foreign trust.Province = "310000"
)

// The quota limits the bytes of a province's leaves that no authority has signed. One province uses
// it up at time 1000. It refills by quotaRefillRate bytes a second, and other provinces are not
// affected.
func TestUnauthenticatedQuota(t *testing.T) {
	const accepted = ""
	var quota unauthenticatedQuota
	if err := quota.charge(foreign, UnauthenticatedQuotaBytes, 1000); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct {
		code  trust.Province
		bytes int64
		at    trust.Time
		want  trust.RefusalCode
	}{
		{code: foreign, bytes: 1, at: 1000, want: trust.UnauthenticatedLeaves},
		{code: local, bytes: 1, at: 1000, want: accepted},
		{code: foreign, bytes: 10*quotaRefillRate + 1, at: 1010, want: trust.UnauthenticatedLeaves},
		{code: foreign, bytes: 10 * quotaRefillRate, at: 1010, want: accepted},
		{code: foreign, bytes: 1, at: 1009, want: trust.UnauthenticatedLeaves}, // a clock that went back
	} {
		if got := refusalCode(quota.charge(test.code, test.bytes, test.at)); got != test.want {
			t.Errorf("charge(%s, %d) at %d = %q, want %q", test.code, test.bytes, test.at, got, test.want)
		}
	}
}

func refusalCode(err error) trust.RefusalCode {
	if refusal, ok := trust.AsRefusal(err); ok {
		return refusal.Code
	}

	return ""
}
