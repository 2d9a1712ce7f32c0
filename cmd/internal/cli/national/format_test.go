//go:build integration

package national

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// Raising the format version requires naming every province that is behind.
func TestBehindFormat(t *testing.T) {
	state := &api.FederationState{Provinces: []api.FederationProvince{
		{Province: "310000", Status: "admitted", FormatVersion: 2},
		{Province: "330000", Status: "admitted", FormatVersion: 1},
		{Province: "440000", Status: "suspended"},
		{Province: "500000", Status: "withdrawn"},
	}}
	behind, err := provincesBehindFormat(state, 1, []string{"440000"})
	if err != nil || !slices.Equal(behind, []trust.Province{"440000"}) {
		t.Errorf("provincesBehindFormat(1) = %v, %v, want 440000, which has not said", behind, err)
	}

	if behind, err := provincesBehindFormat(state, 2, []string{"330000", "440000"}); err != nil || len(behind) != 2 {
		t.Errorf("provincesBehindFormat(2) with both named = %v, %v, want both", behind, err)
	}

	_, err = provincesBehindFormat(state, 2, []string{"440000"})
	if err == nil || !strings.Contains(err.Error(), "330000 reads 1") || strings.Contains(err.Error(), "440000") {
		t.Errorf("provincesBehindFormat(2) = %v, want a refusal that names 330000 alone", err)
	}
}
