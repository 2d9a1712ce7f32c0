//go:build integration

package doctor

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/tasks"
)

func TestMissingProtections(t *testing.T) {
	keys := config.Keys{StorageFiles: []string{"s"}, AuditFile: "a", EncryptionFiles: []string{"e"}}
	for i, c := range []struct {
		cfg  config.Config
		want []string
	}{
		{
			config.Config{API: config.API{Listen: "10.0.0.1:8100"}},
			[]string{"plain-http", "storage-key", "audit-key", "encryption-key"},
		},
		{config.Config{API: config.API{Listen: "10.0.0.1:8100", TLS: new(config.HTTPS)}, Keys: keys}, nil},
		{config.Config{API: config.API{Listen: "127.0.0.1:8100"}, Mirror: new(config.Mirror)}, nil},
	} {
		var r Report
		var got []string
		r.checkProtections(&c.cfg)
		for _, f := range r.Findings {
			got = append(got, f.Check)
		}

		if !slices.Equal(got, c.want) {
			t.Errorf("case %d: checks = %q, want %q", i, got, c.want)
		}

		if r.Count(tasks.LevelProblem) > 0 {
			t.Errorf("case %d: findings = %+v, want only warnings", i, r.Findings)
		}
	}
}

func TestCommonFindingIsReportedOnce(t *testing.T) {
	// Nothing listens on these ports.
	r := ExamineAll(t.Context(), []Options{
		{ConfigFile: "absent.yaml", NodeAddress: "http://127.0.0.1:1"},
		{ConfigFile: "absent.yaml", NodeAddress: "http://127.0.0.1:2"},
		{ConfigFile: "other.yaml", NodeAddress: "http://127.0.0.1:3"},
	})

	var nodeCounts []int
	for _, f := range r.Findings {
		if f.Check == "configuration" {
			nodeCounts = append(nodeCounts, len(f.At))
		}
	}

	if !slices.Equal(nodeCounts, []int{2, 1}) {
		t.Errorf("findings = %+v, want one of two nodes and one of the third", r.Findings)
	}
}
