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
	visitPurpose = "办理公积金贷款"
	impostorName = "李某某"
)

// A stepRunner runs steps until one returns an error. Later steps do nothing.
type stepRunner struct {
	*story
	err error
}

type visitStory struct {
	stepRunner
	copyQueryIDs []string // the queries for a copy of the title deed that is later revoked
}

// playVisit follows a citizen from 广东 to a counter in 上海. 浙江 later judges the archived copies.
func (s *story) playVisit(ctx context.Context) error {
	s.printHeading("A citizen from Guangdong at a counter in Shanghai")
	v := &s.visit
	t := visitStory{stepRunner: stepRunner{story: s}}
	t.runStep(phrase.New("Guangdong's licence store runs"), v.home, outcome{}, func() (outcome, error) {
		if err := s.fillStore(ctx); err != nil {
			return outcome{}, err
		}

		return outcome{}, v.startStore(ctx)
	})

	t.checkIdentity(ctx, phrase.New("identity check"), holderName, query.Same)
	t.checkIdentity(ctx, phrase.New("with a different name"), impostorName, query.Different)

	q := api.Query{Operation: query.OpCopy, Identifier: v.revokedDeedID, Purpose: visitPurpose}
	t.sendQuery(ctx, phrase.New("copy without consent"), q, outcome{"not-allowed", "code-needed"})
	copiesByFormat := map[string]issuedCredential{}
	formats := []string{"ofd", "pdf"}
	for _, q.Format = range formats {
		q.HolderCode = t.obtainConsent(ctx)
		answer := t.sendQuery(ctx, phrase.New("%s copy archived", q.Format), q, outcome{"answered", ""})
		copiesByFormat[q.Format] = issuedCredential{home: v.home, text: string(answer.File)}
	}

	t.sendQuery(ctx, phrase.New("code used again"), q, outcome{"not-allowed", "code-used"})
	for _, format := range formats {
		t.do(func() error {
			return s.judge(
				ctx,
				phrase.New("archived %s → Zhejiang", format),
				copiesByFormat[format],
				s.members[1],
				outcome{"valid", "annotated-copy"},
			)
		})

		t.do(func() error { return s.saveCopy(ctx, format) })
	}

	t.runStep(phrase.New("holder sees usage records"), v.home, outcome{"complete", ""}, func() (outcome, error) {
		return outcome{
				"complete",
				"",
			}, s.retry(
				ctx,
				"the holder's usage records",
				usageRecordTimeout,
				t.checkUsageRecords,
			)
	})

	t.runStep(phrase.New("Guangdong revokes the deed"), v.home, outcome{}, func() (outcome, error) {
		sealer := v.home.sealer
		events := api.Events{
			Authority: sealer.Request.Authority,
			Events:    []api.Event{{Identifier: v.revokedDeedID, Status: "revoked"}},
		}
		_, err := v.home.counterClient(ctx).PushEvents(sealer.withSigner(ctx), sealer.token, events)
		return outcome{}, err
	})

	wantRevoked := outcome{"invalid", "credential-revoked"}
	for _, verifier := range s.members {
		for _, format := range formats {
			t.runStep(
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

	return t.err
}

func (r *stepRunner) do(action func() error) {
	if r.err == nil {
		r.err = action()
	}
}

// runStep runs action and reports its result as a line.
func (r *stepRunner) runStep(name phrase.Text, location *member, want outcome, action func() (outcome, error)) {
	r.do(func() error {
		start := time.Now()
		got, err := action()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}

		r.addLine(Line{
			Step:           name,
			From:           string(r.visit.home.Code),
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

func outcomeOf(a api.Answer) outcome {
	if a.Consent != nil {
		return outcome{a.Consent.State, ""}
	}

	return outcome{cmp.Or(string(a.Match), string(a.Outcome)), a.Reason}
}

func (s *visitStory) checkIdentity(ctx context.Context, step phrase.Text, name string, want query.Match) {
	v := &s.visit
	s.runStep(step, v.destination, outcome{string(want), ""}, func() (outcome, error) {
		check := api.IdentityCheck{Province: v.home.Code, Name: name, Number: holderNumber, Purpose: visitPurpose}
		a, err := v.destination.counterClient(ctx).CheckIdentity(v.clerk.withSigner(ctx), v.clerk.token, check)
		return outcomeOf(a), err
	})
}

func (s *visitStory) sendQuery(ctx context.Context, step phrase.Text, q api.Query, want outcome) (answer api.Answer) {
	v := &s.visit
	s.runStep(step, v.destination, want, func() (_ outcome, err error) {
		answer, err = v.destination.counterClient(ctx).Query(v.clerk.withSigner(ctx), v.clerk.token, q)
		return outcomeOf(answer), err
	})

	if q.Operation == query.OpCopy {
		s.copyQueryIDs = append(s.copyQueryIDs, answer.ID)
	}

	return answer
}

// obtainConsent asks for the holder's consent, grants it through the home province's platform, and
// returns the holder's code.
func (s *visitStory) obtainConsent(ctx context.Context) (code string) {
	v := &s.visit
	q := api.Query{Operation: query.OpConsent, Province: v.home.Code, Identifier: v.revokedDeedID, Purpose: visitPurpose}
	firstAnswer := s.sendQuery(ctx, phrase.New("ask the holder"), q, outcome{query.ConsentPending, ""})
	if firstAnswer.Consent == nil {
		return ""
	}

	q.Consent.ID = firstAnswer.Consent.ID
	s.do(func() error { return holderApp{v}.Decide(ctx, q.Consent.ID, true) })
	s.runStep(
		phrase.New("confirmed on the phone"),
		v.destination,
		outcome{query.ConsentGranted, ""},
		func() (got outcome, err error) {
			err = s.retry(ctx, "the holder's code", propagationTimeout, func(ctx context.Context) error {
				answer, err := v.destination.counterClient(ctx).Query(v.clerk.withSigner(ctx), v.clerk.token, q)
				got = outcomeOf(answer)
				if err != nil {
					return err
				}

				if answer.Consent == nil || len(answer.Consent.Grants) == 0 {
					return fmt.Errorf("unexpected response: %v", got)
				}

				code = answer.Consent.Grants[0].HolderCode
				return nil
			})

			return got, err
		},
	)

	return code
}

// checkUsageRecords returns an error unless the holder sees every request for a copy, and the
// verification in 浙江.
func (s *visitStory) checkUsageRecords(ctx context.Context) error {
	v := &s.visit
	response, err := v.home.counterClient(ctx).UsageRecords(ctx, v.holdersToken, api.UsageRequest{Identifier: v.revokedDeedID})
	if err != nil {
		return err
	}

	for _, id := range s.copyQueryIDs {
		if !slices.ContainsFunc(response.Uses, func(u api.UsageRecord) bool {
			return u.Query == id && u.Requester == string(v.hallCode)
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
	v := &s.visit
	q := api.Query{Operation: query.OpCopy, Identifier: v.validDeedID, Purpose: "办理居住登记", Format: format}
	answer, err := v.destination.counterClient(ctx).
		Query(v.destination.authority.withSigner(ctx), v.destination.authority.token, q)
	if err != nil {
		return err
	}

	if answer.Outcome != query.Answered {
		return fmt.Errorf("requesting a copy under a statutory right: %s", answer.EN)
	}

	return s.saveDocument("copy."+format, string(answer.File))
}
