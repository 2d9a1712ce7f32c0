package home

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// The table maps the granted rights to the queries that they allow; "open" means that the type is
// open to everyone. Any other query is refused before it reaches the store.
func TestRightsFollowWhatAnAnswerReveals(t *testing.T) {
	f := newFixture(t)
	byHolder := f.newMatchingQuery(query.OpCompare)
	byHolder.Identifier = ""
	queries := map[string]query.Query{
		"status":    f.newMatchingQuery(query.OpStatus),
		"compare":   f.newMatchingQuery(query.OpCompare),
		"by-holder": byHolder,
		"identity":  f.newMatchingQuery(query.OpIdentity),
	}
	for granted, want := range map[string]string{
		"":               "",
		"search":         "",
		"open":           "status compare",
		"status":         "status",
		"compare":        "status compare",
		"info":           "status compare",
		"copy":           "status compare",
		"identity":       "identity",
		"open search":    "status compare by-holder",
		"compare search": "status compare by-holder",
	} {
		*f.cfg.Settings() = config.Services{
			IdentityType: cardType,
			Rights:       []config.QueryPermission{rightTo(strings.Fields(granted)...)},
		}
		if strings.Contains(granted, "open") {
			f.cfg.Settings().OpenTypes = []string{cardType}
		}

		f.restartHome()
		for name, q := range queries {
			asked := false
			f.store = func(q query.Query) query.Answer {
				asked = true
				return f.answerHonestly(q)
			}

			allowed := slices.Contains(strings.Fields(want), name)
			if a := f.home.Ask(t.Context(), q); asked != allowed || (a.Reason == "right-needed") == allowed {
				t.Errorf("with %q, %s = %s and asks the store: %t, want allowed: %t",
					granted, name, summarize(a), asked, allowed)
			}
		}
	}
}

// No office has a right to query. A holder's single-use code for reading the licence also allows a
// status query, which does not use it up. Without a code, the holder platform gets the status only
// if it asks from the licence's own province, Guangdong.
func TestTheHolderOpensAClosedType(t *testing.T) {
	f := newFixture(t)
	*f.cfg.Settings() = config.Services{}
	f.restartHome()
	info := f.newQueryWithHolderCode(query.OpInfo)
	status := info
	status.Operation = query.OpStatus
	f.assertAnswerAndNoLeak(status, "answered active")
	f.assertAnswerAndNoLeak(info, "answered active")
	f.assertAnswerAndNoLeak(status, "code-used")

	status.HolderCode = ""
	status.Authority = HolderPlatform
	f.assertAnswerAndNoLeak(status, "right-needed")
	status.From = guangdong
	f.assertAnswerAndNoLeak(status, "answered active")
}

// typeFlags says whether the national catalogue marks a credential type as sensitive, and whether
// the home's trust list opens it.
type typeFlags struct{ sensitive, opened bool }

func (f *fixture) setTypeFlags(credentialType string, flags typeFlags) {
	f.view.National.Catalogue = national.Catalogue{{Code: credentialType, NameZH: "示例证", Sensitive: flags.sensitive}}
	rest := f.view.Provinces[guangdong].List.WithoutAnchors()
	rest.OpenedTypes = nil
	if flags.opened {
		rest.OpenedTypes = []string{credentialType}
	}
}

// If the national catalogue marks a type as sensitive, general settings no longer allow queries
// about it, unless the home's trust list opens it. A right that names the type and a holder code
// still work.
func TestOnlyTheHomeOpensASensitiveType(t *testing.T) {
	f := newFixture(t)
	operations := []query.Operation{
		query.OpStatus,
		query.OpCompare,
		query.OpSearch,
		query.OpInfo,
		query.OpCopy,
		query.OpIdentity,
	}
	const all = "status compare search info copy identity"
	toAll := rightTo(strings.Fields(all)...)
	named := rightTo(strings.Fields(all)...)
	named.Types = []string{cardType}
	for name, r := range map[string]struct {
		settings                     config.Services
		wantAllowed, wantIfSensitive string // the allowed operations without the mark, and with it
	}{
		"no setting":            {config.Services{}, "", ""},
		"an open type":          {config.Services{OpenTypes: []string{cardType}}, "status compare", ""},
		"a right to all types":  {config.Services{Rights: []config.QueryPermission{toAll}}, all, "identity"},
		"a right that names it": {config.Services{Rights: []config.QueryPermission{named}}, all, all},
	} {
		*f.cfg.Settings() = r.settings
		f.cfg.Settings().IdentityType = cardType
		f.restartHome()
		for _, flags := range []typeFlags{{}, {sensitive: true}, {sensitive: true, opened: true}, {opened: true}} {
			f.setTypeFlags(cardType, flags)
			var allowed []string
			for _, op := range operations {
				q := f.newMatchingQuery(op)
				asked := false
				if op == query.OpSearch {
					q.Identifier = ""
					q.Fields = nil
				}

				f.store = func(q query.Query) query.Answer {
					asked = true
					return f.answerHonestly(q)
				}

				if a := f.home.Ask(t.Context(), q); asked || a.Outcome != query.NotAllowed {
					allowed = append(allowed, string(op))
				}
			}

			want := r.wantAllowed
			if flags.sensitive && !flags.opened {
				want = r.wantIfSensitive
			}

			if got := strings.Join(allowed, " "); got != want {
				t.Errorf("%s, %+v: allowed %q, want %q", name, flags, got, want)
			}
		}
	}

	*f.cfg.Settings() = config.Services{}
	f.restartHome()
	f.setTypeFlags(cardType, typeFlags{sensitive: true})
	f.assertAnswerAndNoLeak(f.newQueryWithHolderCode(query.OpInfo), "answered active")
}
