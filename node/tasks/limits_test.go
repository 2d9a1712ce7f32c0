package tasks

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func TestWarnsNearLimits(t *testing.T) {
	for name, test := range map[string]struct {
		list     api.TrustListSize
		settings api.SettingsState
		want     string // part of the only warning
	}{
		"just below all": {
			list:     api.TrustListSize{Anchors: 79_999, Bytes: 153 << 20, CompressedBytes: 24<<20 - 1},
			settings: api.SettingsState{Entries: 39_999, Bytes: 12 << 20},
		},
		"anchors":        {list: api.TrustListSize{Anchors: 80_000}, want: "the limit is 100000"},
		"list bytes":     {list: api.TrustListSize{Bytes: 154 << 20}, want: "the limit is 192 MiB"},
		"compressed":     {list: api.TrustListSize{CompressedBytes: 24 << 20}, want: "the limit is 30 MiB"},
		"signatures":     {list: api.TrustListSize{SignatureChecks: 160_000}, want: "the limit is 200000"},
		"entries":        {settings: api.SettingsState{Entries: 40_000}, want: "the limit is 50000"},
		"settings bytes": {settings: api.SettingsState{Bytes: 13 << 20}, want: "the limit is 16 MiB"},
	} {
		var r report
		r.checkNodeState(&api.NodeState{
			Settings:  &test.settings,
			Provinces: []api.ProvinceState{{Status: string(national.Admitted), Local: true, TrustListSize: &test.list}},
		}, 1)

		var symptoms []string
		for _, task := range r.tasks {
			if task.Check == "limit" && task.Level == LevelWarning {
				symptoms = append(symptoms, task.Symptom)
			}
		}

		if len(symptoms) != min(len(test.want), 1) || !strings.Contains(strings.Join(symptoms, ""), test.want) {
			t.Errorf("%s: warnings = %q, want %q", name, symptoms, test.want)
		}
	}
}
