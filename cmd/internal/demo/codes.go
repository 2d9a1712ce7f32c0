package demo

import (
	"context"

	"github.com/hutong-project/hutong/node/tools/licencestore"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/pattern"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The patterns of the story's live codes are made up. 浙江 also uses unprefixedCodePattern.
var (
	appCodePattern        = newLivePattern("app", "演示码", "https://app.gd.example/")
	unprefixedCodePattern = newLivePattern("bare", "演示证照码", "")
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

// codePatternsOf returns the patterns of a province's own codes.
func (f *demoFederation) codePatternsOf(m *member) []pattern.Pattern {
	switch m {
	case f.scenario.homeProvince:
		return []pattern.Pattern{appCodePattern, unprefixedCodePattern}
	case f.scenario.counterProvince:
		return nil
	}

	return []pattern.Pattern{unprefixedCodePattern}
}

// playLiveCodes follows the citizen's live codes from the counter in 上海 to 广东.
func (s *story) playLiveCodes(ctx context.Context) error {
	s.printHeading("The holder shows a code from Guangdong's own app")
	scenario := &s.scenario
	steps := counterSteps{stepRunner: stepRunner{story: s}}
	request := steps.showCode(ctx, appCodePattern, scenario.validDeedID)
	steps.scanCode(ctx, phrase.New("scanned, not signed in"), "", request, outcome{"indeterminate", "code-needs-home"})
	steps.scanCode(
		ctx,
		phrase.New("scanned by the clerk"),
		scenario.clerk.token,
		request,
		outcome{"valid", "home-confirmed"},
	)
	steps.scanCode(
		ctx,
		phrase.New("scanned again"),
		scenario.clerk.token,
		request,
		outcome{"indeterminate", "code-needs-refresh"},
	)
	steps.scanCode(
		ctx,
		phrase.New("code of the revoked deed"),
		scenario.clerk.token,
		steps.showCode(ctx, appCodePattern, scenario.revokedDeedID),
		outcome{"invalid", "credential-revoked"},
	)
	request = steps.showCode(ctx, unprefixedCodePattern, scenario.validDeedID)
	steps.scanCode(
		ctx,
		phrase.New("bare number, province unknown"),
		scenario.clerk.token,
		request,
		outcome{"indeterminate", "code-ambiguous"},
	)
	request.Province = string(scenario.homeProvince.Code)
	steps.scanCode(
		ctx,
		phrase.New("the clerk picks Guangdong"),
		scenario.clerk.token,
		request,
		outcome{"valid", "home-confirmed"},
	)
	return steps.err
}

// showCode simulates the holder's app, and returns the request that results from scanning its code.
func (s *counterSteps) showCode(ctx context.Context, p pattern.Pattern, identifier string) verdict.Request {
	request := verdict.Request{Purpose: queryPurpose}
	s.runUnlessFailed(func() (err error) {
		request.Credential, err = s.scenario.requestLiveCode(ctx, p, identifier)
		return err
	})

	return request
}

func (s *counterSteps) scanCode(
	ctx context.Context,
	step phrase.Text,
	token string,
	request verdict.Request,
	want outcome,
) {
	s.runStep(step, s.scenario.counterProvince, want, func() (outcome, error) {
		result, err := s.scenario.counterProvince.counterClient(ctx).VerifyAs(ctx, token, request)
		var line StepLine
		line.setVerdict(result)
		return outcome{line.Verdict, line.Reason}, err
	})
}
