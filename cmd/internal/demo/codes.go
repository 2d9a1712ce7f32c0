package demo

import (
	"context"

	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The patterns of the story's live codes are made up. 浙江 also uses the bare pattern.
var (
	appPattern  = newLivePattern("app", "演示码", "https://app.gd.example/")
	barePattern = newLivePattern("bare", "演示证照码", "")
)

func newLivePattern(id, name, prefix string) pattern.Pattern {
	length := len(prefix) + licencestore.CodeDigits
	return pattern.Pattern{
		ID:        id,
		Name:      name,
		Start:     prefix,
		MinLength: length,
		MaxLength: length,
		Alphabet:  pattern.Hex,
		Kind:      pattern.Live,
	}
}

// patternsOf returns the patterns of a province's own codes.
func (w *world) patternsOf(m *member) []pattern.Pattern {
	switch m {
	case w.visit.home:
		return []pattern.Pattern{appPattern, barePattern}
	case w.visit.destination:
		return nil
	}

	return []pattern.Pattern{barePattern}
}

// playLiveCodes follows the citizen's live codes from the counter in 上海 to 广东.
func (s *story) playLiveCodes(ctx context.Context) error {
	s.printHeading("The holder shows a code from Guangdong's own app")
	v := &s.visit
	t := visitStory{stepRunner: stepRunner{story: s}}
	request := t.showCode(ctx, appPattern, v.validDeedID)
	t.scanCode(ctx, phrase.New("scanned, not signed in"), "", request, outcome{"indeterminate", "code-needs-home"})
	t.scanCode(ctx, phrase.New("scanned by the clerk"), v.clerk.token, request, outcome{"valid", "home-confirmed"})
	t.scanCode(ctx, phrase.New("scanned again"), v.clerk.token, request, outcome{"indeterminate", "code-needs-refresh"})
	t.scanCode(
		ctx,
		phrase.New("code of the revoked deed"),
		v.clerk.token,
		t.showCode(ctx, appPattern, v.revokedDeedID),
		outcome{"invalid", "credential-revoked"},
	)
	request = t.showCode(ctx, barePattern, v.validDeedID)
	t.scanCode(
		ctx,
		phrase.New("bare number, province unknown"),
		v.clerk.token,
		request,
		outcome{"indeterminate", "code-ambiguous"},
	)
	request.Province = string(v.home.Code)
	t.scanCode(ctx, phrase.New("the clerk picks Guangdong"), v.clerk.token, request, outcome{"valid", "home-confirmed"})
	return t.err
}

// showCode simulates the holder's app, and returns the request that results from scanning its code.
func (s *visitStory) showCode(ctx context.Context, p pattern.Pattern, identifier string) verdict.Request {
	request := verdict.Request{Purpose: visitPurpose}
	s.do(func() (err error) {
		request.Credential, err = s.visit.requestLiveCode(ctx, p, identifier)
		return err
	})

	return request
}

func (s *visitStory) scanCode(
	ctx context.Context,
	step phrase.Text,
	token string,
	request verdict.Request,
	want outcome,
) {
	s.runStep(step, s.visit.destination, want, func() (outcome, error) {
		result, err := s.visit.destination.counterClient(ctx).VerifyAs(ctx, token, request)
		var line Line
		line.setVerdict(result)
		return outcome{line.Verdict, line.Reason}, err
	})
}
