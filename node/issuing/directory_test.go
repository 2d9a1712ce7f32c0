package issuing_test

import (
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestTrustListWithoutDownload covers the routes from which commands, connectors and pages learn
// what they need of a trust list.
func TestTrustListWithoutDownload(t *testing.T) {
	t.Parallel()
	const brokenCount = api.MaxAnchorsPerSearch + 1

	w := newIsolatedWorld(t)
	server := w.NewServer(t)
	err := w.PublishList(t.Context(), func(l *list.List) {
		for i := range brokenCount { // these are refused, because their certificates cannot be parsed
			anchor := trusttest.BareAnchor(fmt.Sprintf("zz-%03d", i), []byte{0x30, byte(i)})
			anchor.Name = fmt.Sprintf("第%d区 Bureau", i)
			anchor.CredentialTypes = []string{"permit"}
			anchor.Formats = []string{"OFD"}
			l.Anchors = append(l.Anchors, anchor)
		}
	})
	if err != nil {
		t.Fatal(err)
	}

	getJSON := func(path string, response any) {
		t.Helper()
		apitest.ReadJSON(t, server.Send(apitest.Request{Path: path, Token: w.OperatedIssuerToken}), response)
	}
	trustList := w.Registry.View().Provinces["310000"].List
	anchors := trustList.LoadAll().List.Anchors

	t.Run("an authority gets only its own anchors", func(t *testing.T) {
		var profile api.AuthorityProfile
		getJSON("/v1/authority", &profile)
		want := slices.DeleteFunc(slices.Clone(anchors), func(a list.Anchor) bool {
			return a.Authority != w.OperatedIssuer.Code
		})
		if len(want) == 0 {
			t.Error("the authority has no anchors in the trust list")
		}

		if !reflect.DeepEqual(profile.Anchors, want) {
			t.Errorf("Anchors = %+v, want %+v", profile.Anchors, want)
		}

		if profile.TrustList != trustList.Digest {
			t.Errorf("TrustList = %v, want %v", profile.TrustList, trustList.Digest)
		}
	})

	t.Run("search", func(t *testing.T) {
		for _, c := range []struct {
			text        string
			wantMatches int
			wantFirstID string
		}{
			{"", len(anchors), "zz-000"}, // refused anchors come first
			{"bureau", brokenCount, "zz-000"},
			{"BUREAU  第17区", 1, "zz-017"},
			{"zz-200", 1, "zz-200"},
			{w.OperatedIssuer.Code, 1, w.OperatedIssuer.ID},
			{"bureau nowhere", 0, ""},
		} {
			var got api.AnchorSearch
			getJSON("/v1/trust-lists/310000/anchors?search="+url.QueryEscape(c.text), &got)
			if got.Total != len(anchors) {
				t.Fatalf("searching for %q: Total = %v, want %v", c.text, got.Total, len(anchors))
			}

			if got.Matches != c.wantMatches {
				t.Fatalf("searching for %q: Matches = %v, want %v", c.text, got.Matches, c.wantMatches)
			}

			if len(got.Anchors) != min(c.wantMatches, api.MaxAnchorsPerSearch) {
				t.Fatalf("searching for %q: len(Anchors) = %d, want %d",
					c.text, len(got.Anchors), min(c.wantMatches, api.MaxAnchorsPerSearch))
			}

			if c.wantMatches == 0 {
				continue
			}

			first := got.Anchors[0]
			if first.ID != c.wantFirstID {
				t.Errorf("searching for %q: first anchor = %v, want %v", c.text, first.ID, c.wantFirstID)
			}

			if (first.Refusal != nil) != strings.HasPrefix(first.ID, "zz-") {
				t.Errorf("searching for %q: anchor %s has the refusal %+v, want one only for a broken anchor",
					c.text, first.ID, first.Refusal)
			}
		}

		tooLong := apitest.Request{Path: "/v1/trust-lists/310000/anchors?search=" + strings.Repeat("a+", 9)}
		apitest.AssertProblem(t, server.Send(tooLong).Result(), http.StatusBadRequest, "malformed")
	})

	t.Run("authorities and types", func(t *testing.T) {
		var authorities api.ListedAuthorities
		getJSON("/v1/trust-lists/310000/authorities", &authorities)
		var types api.ListedTypes
		getJSON("/v1/trust-lists/310000/types", &types)
		for _, anchor := range anchors {
			if _, found := slices.BinarySearch(authorities.Authorities, anchor.Authority); !found {
				t.Errorf("the authorities do not include %s", anchor.Authority)
			}

			for _, code := range anchor.CredentialTypes {
				i := slices.IndexFunc(types.Types, func(listed api.ListedType) bool { return listed.Code == code })
				if i < 0 || types.Types[i].IssuedAsCode != anchor.IssuesCodes(code) {
					t.Fatalf("the types are %+v, want %s as anchor %s issues it", types.Types, code, anchor.ID)
				}
			}
		}
	})

	t.Run("polled states count what they omit", func(t *testing.T) {
		var states []api.ProvinceState
		getJSON("/v1/trust-lists", &states)
		got := states[0]
		if len(got.RefusedAnchors) != api.MaxProblemsPerProvince {
			t.Errorf("len(RefusedAnchors) = %d, want %d", len(got.RefusedAnchors), api.MaxProblemsPerProvince)
		}

		if got.RefusedCount != brokenCount {
			t.Errorf("RefusedCount = %v, want %v", got.RefusedCount, brokenCount)
		}
	})
}
