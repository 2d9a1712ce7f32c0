package queries

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func TestRightsFollowWhatAnAnswerReveals(t *testing.T) {
	f := newFixture(t)
	byHolder := f.query(query.OpCompare)
	byHolder.Identifier = ""
	queries := map[string]query.Query{
		"status":    f.query(query.OpStatus),
		"compare":   f.query(query.OpCompare),
		"by-holder": byHolder,
		"identity":  f.query(query.OpIdentity),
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

		f.restart()
		for name, q := range queries {
			asked := false
			f.store = func(q query.Query) query.Answer {
				asked = true
				return f.honest(q)
			}

			allowed := slices.Contains(strings.Fields(want), name)
			if a := f.home.Ask(t.Context(), q); asked != allowed || (a.Reason == "right-needed") == allowed {
				t.Errorf("with %q, %s = %s and asks the store: %t, want allowed: %t",
					granted, name, summary(a), asked, allowed)
			}
		}
	}
}

func TestTheHolderOpensAClosedType(t *testing.T) {
	f := newFixture(t)
	*f.cfg.Settings() = config.Services{}
	f.restart()
	info := f.withCode(query.OpInfo)
	status := info
	status.Operation = query.OpStatus
	f.want(status, "answered active")
	f.want(info, "answered active")
	f.want(status, "code-used")

	status.HolderCode = ""
	status.Authority = HolderPlatform
	f.want(status, "right-needed")
	status.From = guangdong
	f.want(status, "answered active")
}

// mark puts a type into the catalogue, and into the opened types of the home's trust list if opened
// is set.
func (f *fixture) mark(credentialType string, sensitive, opened bool) {
	f.view.National.Catalogue = national.Catalogue{{Code: credentialType, NameZH: "示例证", Sensitive: sensitive}}
	rest := f.view.Provinces[guangdong].List.WithoutAnchors()
	rest.OpenedTypes = nil
	if opened {
		rest.OpenedTypes = []string{credentialType}
	}
}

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
		settings     config.Services
		usual, close string // the allowed operations without the mark, and with it
	}{
		"no setting":            {config.Services{}, "", ""},
		"an open type":          {config.Services{OpenTypes: []string{cardType}}, "status compare", ""},
		"a right to all types":  {config.Services{Rights: []config.QueryPermission{toAll}}, all, "identity"},
		"a right that names it": {config.Services{Rights: []config.QueryPermission{named}}, all, all},
	} {
		*f.cfg.Settings() = r.settings
		f.cfg.Settings().IdentityType = cardType
		f.restart()
		for _, state := range [][2]bool{{false, false}, {true, false}, {true, true}, {false, true}} {
			f.mark(cardType, state[0], state[1])
			var allowed []string
			for _, op := range operations {
				q := f.query(op)
				asked := false
				if op == query.OpSearch {
					q.Identifier = ""
					q.Fields = nil
				}

				f.store = func(q query.Query) query.Answer {
					asked = true
					return f.honest(q)
				}

				if a := f.home.Ask(t.Context(), q); asked || a.Outcome != query.NotAllowed {
					allowed = append(allowed, string(op))
				}
			}

			want := r.usual
			if state == [2]bool{true, false} {
				want = r.close
			}

			if got := strings.Join(allowed, " "); got != want {
				t.Errorf("%s, sensitive and opened %v: allowed %q, want %q", name, state, got, want)
			}
		}
	}

	*f.cfg.Settings() = config.Services{}
	f.restart()
	f.mark(cardType, true, false)
	f.want(f.withCode(query.OpInfo), "answered active")
}
