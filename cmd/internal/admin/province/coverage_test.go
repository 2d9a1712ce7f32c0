package province_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// addAnchor lists a request of the world's only authority.
func (w *world) addAnchor(id string, at trust.Time, roles ...list.Role) {
	request, _ := w.newIssuerRequest(id)
	grant := province.AnchorGrant{Types: []string{licence}, Roles: roles}
	trusttest.Must(w.province.TrustList.AddAnchor(request, grant, protector, at))
}

func (w *world) coverageOf(id string) *list.Coverage {
	anchors := w.province.TrustList.Draft.Anchors
	return &anchors[slices.IndexFunc(anchors, func(a list.Anchor) bool { return a.ID == id })].StatusCoverage
}

func assertPositiveSince(t *testing.T, w *world, id string, want trust.Time) {
	t.Helper()
	if got := w.coverageOf(id); got.Kind != list.CoverageLog || got.PositiveSince != want {
		t.Errorf("coverage of %s = %s with listing from %s, want log and %s", id, got.Kind, got.PositiveSince, want)
	}
}

func TestEveryNewIssuerListsItsLicences(t *testing.T) {
	w := newWorld(t, province.Options{}, licence)
	w.joinFederation()
	w.addAnchor("seals", now, list.RoleSealMaker)
	w.addAnchor("copies", now, list.RoleCopyMaker)
	w.addAnchor("police", now+1)
	w.addAnchor("police-renewed", now+2)

	assertPositiveSince(t, w, "police", now+1)
	assertPositiveSince(t, w, "police-renewed", now+1)
	for _, id := range []string{"seals", "copies"} {
		if got := *w.coverageOf(id); got != (list.Coverage{Kind: list.CoverageNone}) {
			t.Errorf("coverage of %s = %+v, want none", id, got)
		}
	}
}

// An authority that was enrolled without positive coverage gets 32 days to list its licences. A new
// certificate does not shorten that time.
func TestScheduleListing(t *testing.T) {
	startsAt := now + 10 + 32*trusttest.Day
	for _, oldCoverage := range []list.Coverage{{Kind: list.CoverageLog, Since: now}, {Kind: list.CoverageNone}} {
		w := newWorld(t, province.Options{}, licence)
		w.joinFederation()
		w.addAnchor("police", now)
		*w.coverageOf("police") = oldCoverage
		w.publishTrustList(now)

		trustList := w.province.TrustList
		w.addAnchor("police-renewed", now+1)
		trustList.ScheduleListing(now + 10)
		assertPositiveSince(t, w, "police-renewed", startsAt)

		preview := trusttest.Must(trustList.Preview(now+10, signing.DefaultLifetimeDays))
		warnings := strings.Join(trusttest.English(preview.Warnings), "\n")
		if want := "must now list their licences: 1; from " + startsAt.String(); !strings.Contains(warnings, want) {
			t.Errorf("Preview() warns %q, want %q", warnings, want)
		}

		if oldCoverage.Kind == list.CoverageNone {
			change := province.AnchorTermsChange{HeartbeatInterval: new(uint32(0))}
			if _, _, err := trustList.ChangeAnchorTerms("police", change, now+20); err != nil {
				t.Fatal(err)
			}
		}

		trustList.ScheduleListing(now + 30)
		assertPositiveSince(t, w, "police", startsAt)
	}
}
