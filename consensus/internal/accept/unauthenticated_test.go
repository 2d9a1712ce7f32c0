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

// The quota refills at quotaRefillRate.
func TestUnauthenticatedQuota(t *testing.T) {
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
		{foreign, 1, 1000, trust.UnauthenticatedLeaves},
		{local, 1, 1000, ""},
		{foreign, 10*quotaRefillRate + 1, 1010, trust.UnauthenticatedLeaves},
		{foreign, 10 * quotaRefillRate, 1010, ""},
		{foreign, 1, 1009, trust.UnauthenticatedLeaves}, // a clock that went back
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
