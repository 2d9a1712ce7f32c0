package operate

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

func TestLogShrunkIsShown(t *testing.T) {
	dropping := func(of, left uint64) *registry.Province {
		return &registry.Province{Compaction: &compaction.Document{Statement: compaction.Statement{
			Old: national.LogState{Size: of}, New: national.LogState{Generation: 1, Size: left},
		}}}
	}
	for _, test := range []struct {
		name  string
		share float64
		p     *registry.Province
		want  string
	}{
		{"never compacted", 0, &registry.Province{}, ""},
		{"half", 0, dropping(10, 5), ""},
		{"more than half", 0, dropping(10, 4), "dropped 6 of 10 batches, more than 50 %"},
		{"less than is allowed here", 0.9, dropping(10, 4), ""},
		{"more than is allowed here", 0.1, dropping(10, 8), "dropped 2 of 10 batches, more than 10 %"},
	} {
		if got := logShrunk(test.p, test.share); (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: logShrunk() = %q, want %q", test.name, got, test.want)
		}
	}
}
