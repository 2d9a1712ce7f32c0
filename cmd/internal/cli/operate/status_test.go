//go:build integration

package operate

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
)

func TestStatusFitsTheScreen(t *testing.T) {
	var b bytes.Buffer
	printNode(i18n.EN.NewPrinter(&b), nodeStatus{
		Address: "http://127.0.0.1:8101",
		State: &api.NodeState{
			Node:      "150000-1",
			Province:  "150000",
			Leader:    "150000-2",
			Connected: 99,
			National:  &api.NationalState{Sequence: 12345, Freshness: "stale", NextUpdate: 1_800_000_000},
			Provinces: []api.ProvinceState{
				{
					Province:   "150000",
					NameZH:     "内蒙古自治区",
					Status:     "admitted",
					Freshness:  "unavailable",
					Sequence:   999_999,
					AgeSeconds: 359_999,
					TrustList:  9999,
					Anchors:    9999,
					Log:        api.LogState{Size: 999_999},
					Source:     strings.Repeat("x", 52),
					LastError:  strings.Repeat("错误", 60),
					RefusedAnchors: []api.RefusedAnchor{{
						ID:     strings.Repeat("a", 64),
						Code:   string(trust.OverClaim),
						Detail: strings.Repeat("why ", 40),
					}},
					Equivocation: strings.Repeat("two heads ", 20),
				},
				{Province: "820000", NameZH: strings.Repeat("奥", 100), Status: "withdrawn"},
			},
		},
	})
	clitest.AssertFitsScreen(t, b.String())
	for _, want := range []string{
		"led by 150000-2",
		"99h59m",
		"withdrawn",
		"rejected: over-claim",
		"contradicts itself",
		"last error",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("the table is missing %q:\n%s", want, b.String())
		}
	}
}
