package verify_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A countingSender counts its queries, and answers none.
type countingSender struct{ sent int }

func (s *countingSender) Ask(context.Context, query.Query) query.Answer {
	s.sent++
	return query.Answer{}
}

// viewWithCodes returns the view of w as if its province served these patterns.
func viewWithCodes(w *apitest.World, patterns ...pattern.Pattern) *registry.View {
	current := w.Registry.View()
	doc := trusttest.Must(national.Read(current.National.Raw))
	entry, _ := doc.Province(sample.Code)
	for _, p := range patterns {
		entry.CodeStarts = append(entry.CodeStarts, pattern.Grant{Start: p.Start, Kind: p.Kind})
	}

	raw := w.SignList(1, trust.Digest{}, func(l *list.List) { l.Codes = patterns })
	local := *current.Provinces[sample.Code]
	local.Entry = entry
	local.List = list.Evaluate(trusttest.Must(list.Read(raw)), entry, doc.Roots).ToIndexed()
	return registry.NewView(registry.View{
		LocalProvince: sample.Code,
		National:      doc,
		Provinces:     map[trust.Province]*registry.Province{sample.Code: &local},
	})
}

// A scanner types into whichever field has the focus, and those fields are kept in logs. A request
// with a live code in such a field is therefore refused before any query is sent.
func TestLiveCodeInAParameterIsNotSent(t *testing.T) {
	const (
		start   = "https://app.example/"
		address = start + "5eC7e7a0b1c2d3e4"
		live    = "904417260538"
		printed = "90441726053812"
	)
	newPattern := func(id, start, code string, a pattern.Alphabet, kind pattern.Kind) pattern.Pattern {
		n := len(code)
		return pattern.Pattern{ID: id, Name: id, Start: start, MinLength: n, MaxLength: n, Alphabet: a, Kind: kind}
	}

	w := apitest.SharedWorld(t)
	view := viewWithCodes(w,
		newPattern("app", start, address, pattern.Hex, pattern.Live),
		newPattern("number", "", live, pattern.Digits, pattern.Live),
		newPattern("paper", "", printed, pattern.Digits, pattern.Printed))
	sender := new(countingSender)
	server := w.NewServerWith(t, func(c *apitest.Config) {
		c.RegistryReader = apitest.FixedView{View: view}
		c.VerifyConfig.QuerySender = sender
	})

	const stray = "live code"
	for name, c := range map[string]struct {
		in      verdict.Request
		refusal string // a part of it; empty: the code is sent
	}{
		"no stray scan":              {verdict.Request{Credential: live, Case: "1"}, ""},
		"a printed code as the case": {verdict.Request{Credential: printed, Case: printed}, ""},
		"the same code as the case":  {verdict.Request{Credential: live, Case: "1" + live}, stray},
		"another as the clerk":       {verdict.Request{Credential: live, Clerk: address}, stray},
		"another as the matter":      {verdict.Request{Credential: live, MatterName: address}, stray},
		"another as the holder":      {verdict.Request{Credential: live, HolderName: new(address)}, stray},
		"an earlier time":            {verdict.Request{Credential: live, ValidAt: 1_577_836_800}, "validAt"},
	} {
		sender.sent = 0
		c.in.Province = string(sample.Code)
		c.in.Purpose = "办理业务"
		_, err := server.VerifyHandler.JudgeForRequester(
			httptest.NewRequest(http.MethodPost, "/", nil),
			nil, // no audit recorder
			w.SigningIssuer.Code,
			c.in,
			nil, // no parse error
		)
		asWanted := err == nil && sender.sent == 1
		if c.refusal != "" {
			asWanted = err != nil && strings.Contains(err.Error(), c.refusal) && sender.sent == 0
		}

		if !asWanted {
			t.Errorf("%s: JudgeForRequester() = %v after %d queries, want the refusal %q",
				name, err, sender.sent, c.refusal)
		}
	}
}
