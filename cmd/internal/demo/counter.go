package demo

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	queryPurpose = "办理公积金贷款"
	impostorName = "李某某"
)

// A stepRunner runs steps until one returns an error. Later steps do nothing.
type stepRunner struct {
	*story
	err error
}

type counterSteps struct {
	stepRunner
	copyQueryIDs []string // the queries for a copy of the title deed that is later revoked
}

// playCounterScenario follows a citizen from 广东 to a counter in 上海. 浙江 later judges the archived
// copies.
func (s *story) playCounterScenario(ctx context.Context) error {
	s.printHeading("A citizen from Guangdong at a counter in Shanghai")
	scenario := &s.scenario
	steps := counterSteps{stepRunner: stepRunner{story: s}}
	steps.runStep(
		phrase.New("Guangdong's licence store runs"),
		scenario.homeProvince,
		outcome{},
		func() (outcome, error) {
			if err := s.fillStore(ctx); err != nil {
				return outcome{}, err
			}

			return outcome{}, scenario.startStore(ctx)
		},
	)

	steps.checkIdentity(ctx, phrase.New("identity check"), holderName, query.Same)
	steps.checkIdentity(ctx, phrase.New("with a different name"), impostorName, query.Different)

	copyQuery := api.Query{Operation: query.OpCopy, Identifier: scenario.revokedDeedID, Purpose: queryPurpose}
	steps.sendQuery(ctx, phrase.New("copy without consent"), copyQuery, outcome{"not-allowed", "code-needed"})
	copiesByFormat := map[string]issuedCredential{}
	formats := []string{"ofd", "pdf"}
	for _, copyQuery.Format = range formats {
		copyQuery.HolderCode = steps.obtainConsent(ctx)
		response := steps.sendQuery(
			ctx,
			phrase.New("%s copy archived", copyQuery.Format),
			copyQuery,
			outcome{"answered", ""},
		)
		copiesByFormat[copyQuery.Format] = issuedCredential{
			homeProvince: scenario.homeProvince,
			text:         string(response.File),
		}
	}

	steps.sendQuery(ctx, phrase.New("code used again"), copyQuery, outcome{"not-allowed", "code-used"})
	for _, format := range formats {
		steps.runUnlessFailed(func() error {
			return s.judgeAndReport(
				ctx,
				phrase.New("archived %s → Zhejiang", format),
				copiesByFormat[format],
				s.members[1],
				outcome{"valid", "annotated-copy"},
			)
		})

		steps.runUnlessFailed(func() error { return s.saveCopy(ctx, format) })
	}

	steps.runStep(
		phrase.New("holder sees usage records"),
		scenario.homeProvince,
		outcome{"complete", ""},
		func() (outcome, error) {
			return outcome{
				"complete",
				"",
			}, s.retry(ctx, "the holder's usage records", usageRecordTimeout, steps.checkUsageRecords)
		},
	)

	steps.runStep(phrase.New("Guangdong revokes the deed"), scenario.homeProvince, outcome{}, func() (outcome, error) {
		sealer := scenario.homeProvince.sealer
		events := api.Events{
			Authority: sealer.Request.Authority,
			Events:    []api.Event{{Identifier: scenario.revokedDeedID, Status: "revoked"}},
		}
		_, err := scenario.homeProvince.counterClient(ctx).PushEvents(sealer.withSigner(ctx), sealer.token, events)
		return outcome{}, err
	})

	wantRevoked := outcome{"invalid", "credential-revoked"}
	for _, verifier := range s.members {
		for _, format := range formats {
			steps.runStep(
				phrase.New("  %s copy → %s", format, verifier.displayName),
				verifier,
				wantRevoked,
				func() (outcome, error) {
					line, err := s.awaitVerdict(ctx, copiesByFormat[format], verifier, wantRevoked)
					return outcome{line.Verdict, line.Reason}, err
				},
			)
		}
	}

	return steps.err
}

func (r *stepRunner) runUnlessFailed(action func() error) {
	if r.err == nil {
		r.err = action()
	}
}

// runStep runs action and reports its result as a line.
func (r *stepRunner) runStep(name phrase.Text, location *member, want outcome, action func() (outcome, error)) {
	r.runUnlessFailed(func() error {
		start := time.Now()
		got, err := action()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}

		r.addLine(StepLine{
			Step:           name,
			From:           string(r.scenario.homeProvince.Code),
			At:             string(location.Code),
			Verdict:        got.verdict,
			Reason:         got.reason,
			Expected:       want.verdict,
			ExpectedReason: want.reason,
			MS:             milliseconds(time.Since(start)),
		})
		return nil
	})
}

func outcomeOf(response api.Answer) outcome {
	if response.Consent != nil {
		return outcome{response.Consent.State, ""}
	}

	return outcome{cmp.Or(string(response.Match), string(response.Outcome)), response.Reason}
}

func (s *counterSteps) checkIdentity(ctx context.Context, step phrase.Text, name string, want query.Match) {
	scenario := &s.scenario
	s.runStep(step, scenario.counterProvince, outcome{string(want), ""}, func() (outcome, error) {
		check := api.IdentityCheck{
			Province: scenario.homeProvince.Code,
			Name:     name,
			Number:   holderNumber,
			Purpose:  queryPurpose,
		}
		response, err := scenario.counterProvince.counterClient(ctx).
			CheckIdentity(scenario.clerk.withSigner(ctx), scenario.clerk.token, check)
		return outcomeOf(response), err
	})
}

func (s *counterSteps) sendQuery(
	ctx context.Context,
	step phrase.Text,
	q api.Query,
	want outcome,
) (response api.Answer) {
	scenario := &s.scenario
	s.runStep(step, scenario.counterProvince, want, func() (_ outcome, err error) {
		response, err = scenario.counterProvince.counterClient(ctx).
			Query(scenario.clerk.withSigner(ctx), scenario.clerk.token, q)
		return outcomeOf(response), err
	})

	if q.Operation == query.OpCopy {
		s.copyQueryIDs = append(s.copyQueryIDs, response.ID)
	}

	return response
}

// obtainConsent asks for the holder's consent, grants it through the home province's platform, and
// returns the holder's code.
func (s *counterSteps) obtainConsent(ctx context.Context) (code string) {
	scenario := &s.scenario
	consentQuery := api.Query{
		Operation:  query.OpConsent,
		Province:   scenario.homeProvince.Code,
		Identifier: scenario.revokedDeedID,
		Purpose:    queryPurpose,
	}
	firstResponse := s.sendQuery(ctx, phrase.New("ask the holder"), consentQuery, outcome{query.ConsentPending, ""})
	if firstResponse.Consent == nil {
		return ""
	}

	consentQuery.Consent.ID = firstResponse.Consent.ID
	s.runUnlessFailed(func() error { return holderApp{scenario}.DecideConsent(ctx, consentQuery.Consent.ID, true) })
	s.runStep(
		phrase.New("confirmed on the phone"),
		scenario.counterProvince,
		outcome{query.ConsentGranted, ""},
		func() (got outcome, err error) {
			err = s.retry(ctx, "the holder's code", propagationTimeout, func(ctx context.Context) error {
				response, err := scenario.counterProvince.counterClient(ctx).
					Query(scenario.clerk.withSigner(ctx), scenario.clerk.token, consentQuery)
				got = outcomeOf(response)
				if err != nil {
					return err
				}

				if response.Consent == nil || len(response.Consent.Grants) == 0 {
					return fmt.Errorf("unexpected response: %v", got)
				}

				code = response.Consent.Grants[0].HolderCode
				return nil
			})

			return got, err
		},
	)

	return code
}

// checkUsageRecords returns an error unless the holder sees every request for a copy, and the
// verification in 浙江.
func (s *counterSteps) checkUsageRecords(ctx context.Context) error {
	scenario := &s.scenario
	response, err := scenario.homeProvince.counterClient(ctx).
		UsageRecords(ctx, scenario.holderPlatformToken, api.UsageRequest{Identifier: scenario.revokedDeedID})
	if err != nil {
		return err
	}

	for _, id := range s.copyQueryIDs {
		if !slices.ContainsFunc(response.Uses, func(u api.UsageRecord) bool {
			return u.Query == id && u.Requester == string(scenario.hallCreditCode)
		}) {
			return fmt.Errorf("no usage record for query %s", id)
		}
	}

	zhejiang := s.members[1]
	if !slices.ContainsFunc(response.Uses, func(u api.UsageRecord) bool { return u.Province == zhejiang.Code }) {
		return fmt.Errorf("no usage record from %s", zhejiang.displayName)
	}

	return nil
}

// saveCopy saves a copy of the title deed that stays valid. The police do not need a one-time code
// to obtain it.
func (s *story) saveCopy(ctx context.Context, format string) error {
	scenario := &s.scenario
	q := api.Query{Operation: query.OpCopy, Identifier: scenario.validDeedID, Purpose: "办理居住登记", Format: format}
	response, err := scenario.counterProvince.counterClient(ctx).
		Query(scenario.counterProvince.mainIssuer.withSigner(ctx), scenario.counterProvince.mainIssuer.token, q)
	if err != nil {
		return err
	}

	if response.Outcome != query.Answered {
		return fmt.Errorf("requesting a copy under a statutory right: %s", response.EN)
	}

	return s.saveDocument("copy."+format, string(response.File))
}
