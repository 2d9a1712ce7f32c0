package province_test

import (
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/settings"
)

func TestMistypedHolderTypeIsAWarning(t *testing.T) {
	for typeCode, wantCount := range map[string]int{
		"11100000000013338W011": 0,
		"11100000000013338w011": 1,
		"11100000000013339W011": 1,
	} {
		draft := settings.Document{Shared: `api: {sharing: {holderProvinces: {"330000": [` + typeCode + `]}}}`}
		if got := province.SettingsWarnings(nil, draft, nil); len(got) != wantCount {
			t.Errorf("SettingsWarnings(type %s) = %v, want %d", typeCode, got, wantCount)
		}
	}
}
