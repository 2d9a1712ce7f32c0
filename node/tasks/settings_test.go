package tasks

import (
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

func TestSettingsTasks(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*api.SettingsState)
		want   string // the check of the only problem
	}{
		"all equal":        {func(*api.SettingsState) {}, ""},
		"a missed removal": {func(s *api.SettingsState) { s.InForce.Removals = trust.Digest{2} }, "settings"},
		"a mirror that follows": {func(s *api.SettingsState) {
			s.Peers[0].Has = api.SettingsStamp{}
			s.Peers[0].Following = true
		}, ""},
		"not replicated":      {func(s *api.SettingsState) { s.Replicated = false }, "settings"},
		"restored":            {func(s *api.SettingsState) { s.Restored = 1 }, "access"},
		"a peer must restart": {func(s *api.SettingsState) { s.Peers[0].Has.Restart = []string{"stores"} }, "restart"},
		"a restart would stop a peer for good": {
			func(s *api.SettingsState) { s.Peers[0].Has.Restart = []string{api.UnusableSettingsPlaceholder} },
			"settings",
		},
	} {
		stamp := api.SettingsStamp{Number: 1, Digest: trust.Digest{1}}
		s := &api.SettingsState{
			InForce:    stamp,
			Replicated: true,
			Peers:      []api.SettingsPeer{{Name: "node-2", LastContact: 1, Has: stamp}},
		}
		test.change(s)
		var r report
		r.checkNodeState(&api.NodeState{Node: "node-1", Settings: s}, 1)
		got := ""
		for _, task := range r.tasks {
			if task.Level == LevelProblem {
				got += task.Check
			}
		}

		if got != test.want {
			t.Errorf("%s: problems %q, want %q", name, got, test.want)
		}
	}
}
