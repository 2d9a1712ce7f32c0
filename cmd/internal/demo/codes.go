package demo

import (
	"context"

	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The shapes of the story's live codes are made up. 浙江 uses the bare one too.
var (
	appCode  = liveCode("app", "演示码", "https://app.gd.example/")
	bareCode = liveCode("bare", "演示证照码", "")
)

func liveCode(id, name, start string) pattern.Pattern {
	n := len(start) + licencestore.CodeDigits
	return pattern.Pattern{
		ID:        id,
		Name:      name,
		Start:     start,
		MinLength: n,
		MaxLength: n,
		Alphabet:  pattern.Hex,
		Kind:      pattern.Live,
	}
}

// patternsOf returns the shapes of a province's own codes.
func (w *world) patternsOf(m *member) []pattern.Pattern {
	switch m {
	case w.visit.home:
		return []pattern.Pattern{appCode, bareCode}
	case w.visit.away:
		return nil
	}

	return []pattern.Pattern{bareCode}
}

// scanned follows the citizen's live codes from the counter in 上海 to 广东.
func (s *story) scanned(ctx context.Context) error {
	s.heading("The holder shows the code of Guangdong's own app")
	v := &s.visit
	t := visitStory{sequence: sequence{story: s}}
	q := t.show(ctx, appCode, v.kept)
	t.scan(ctx, phrase.New("scanned, not signed in"), "", q, expect{"indeterminate", "code-needs-home"})
	t.scan(ctx, phrase.New("scanned by the clerk"), v.clerk.token, q, expect{"valid", "home-confirmed"})
	t.scan(ctx, phrase.New("scanned again"), v.clerk.token, q, expect{"indeterminate", "code-needs-refresh"})
	t.scan(
		ctx,
		phrase.New("code of the revoked title"),
		v.clerk.token,
		t.show(ctx, appCode, v.revoked),
		expect{"invalid", "credential-revoked"},
	)
	q = t.show(ctx, bareCode, v.kept)
	t.scan(ctx, phrase.New("a bare number: whose?"), v.clerk.token, q, expect{"indeterminate", "code-ambiguous"})
	q.Province = string(v.home.Code)
	t.scan(ctx, phrase.New("the clerk picks Guangdong"), v.clerk.token, q, expect{"valid", "home-confirmed"})
	return t.err
}

// show plays the holder's app, and returns the request that a scan of its code makes.
func (t *visitStory) show(ctx context.Context, p pattern.Pattern, identifier string) verdict.Request {
	q := verdict.Request{Purpose: purpose}
	t.do(func() (err error) {
		q.Credential, err = t.visit.liveCode(ctx, p, identifier)
		return err
	})

	return q
}

func (t *visitStory) scan(ctx context.Context, step phrase.Text, token string, q verdict.Request, want expect) {
	t.step(step, t.visit.away, want, func() (expect, error) {
		judged, err := t.visit.away.counter(ctx).VerifyAs(ctx, token, q)
		var line Line
		line.setVerdict(judged)
		return expect{line.Verdict, line.Reason}, err
	})
}
