package records

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// FuzzUsesRequest checks that any request is either rejected or yields a page within the limits.
func FuzzUsesRequest(f *testing.F) {
	for _, body := range []string{
		`{}`,
		`{"limit":1024}`,
		`{"limit":1025}`,
		`{"until":"2026-01-01T00:00:00Z","before":"` + strings.Repeat("0a", 24) + `"}`,
		`{"before":"` + strings.Repeat("ff", 24) + `"}`,
		`{"before":"0"}`,
		`{"before":"` + strings.Repeat("zz", 24) + `"}`,
		`{"until":"0001-01-01T00:00:00Z"}`,
	} {
		f.Add([]byte(body))
	}

	f.Fuzz(func(t *testing.T, body []byte) {
		var in api.UsageRequest
		if err := strictjson.Unmarshal(body, &in); err != nil {
			return
		}

		before, limit, err := parsePagination(&in, 1_800_000_000)
		if err != nil {
			if p, log := route.ProblemOf(err); log || p.Status != 400 {
				t.Errorf("page = %v, want a refusal as malformed", err)
			}

			return
		}

		if limit < 1 || limit > wire.MaxUsageRecords {
			t.Errorf("limit = %d, want 1 to %d", limit, wire.MaxUsageRecords)
		}

		if before.Compare(wire.UsagePositionAfter(max(in.Until, 1_800_000_000))) > 0 {
			t.Errorf("position = %x, want none after now or until", before)
		}
	})
}
