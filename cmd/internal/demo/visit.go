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
	purpose  = "办理公积金贷款"
	impostor = "李某某"
)

// A sequence of steps stops at its first error: later steps do nothing.
type sequence struct {
	*story
	err error
}

type visitStory struct {
	sequence
	asked []string // numbers of the queries for a copy of the title that is later revoked
}

// visited follows a citizen from 广东 to a counter in 上海. 浙江 later judges the archived copies.
func (s *story) visited(ctx context.Context) error {
	s.heading("A citizen from Guangdong at a counter in Shanghai")
	v := &s.visit
	t := visitStory{sequence: sequence{story: s}}
	t.step(phrase.New("Guangdong's licence store runs"), v.home, expect{}, func() (expect, error) {
		if err := s.fillStore(ctx); err != nil {
			return expect{}, err
		}

		return expect{}, v.startStore(ctx)
	})

	t.checkIdentity(ctx, phrase.New("identity check"), holder, query.Same)
	t.checkIdentity(ctx, phrase.New("with another name"), impostor, query.Different)

	q := api.Query{Operation: query.Copy, Identifier: v.revoked, Purpose: purpose}
	t.ask(ctx, phrase.New("copy without consent"), q, expect{"not-allowed", "code-needed"})
	archive := map[string]issued{}
	formats := []string{"ofd", "pdf"}
	for _, q.Format = range formats {
		q.HolderCode = t.consent(ctx)
		a := t.ask(ctx, phrase.New("%s copy archived", q.Format), q, expect{"answered", ""})
		archive[q.Format] = issued{from: v.home, text: string(a.File)}
	}

	t.ask(ctx, phrase.New("code used again"), q, expect{"not-allowed", "code-used"})
	for _, format := range formats {
		t.do(func() error {
			return s.judge(
				ctx,
				phrase.New("archived %s → Zhejiang", format),
				archive[format],
				s.members[1],
				expect{"valid", "annotated-copy"},
			)
		})

		t.do(func() error { return s.keepCopy(ctx, format) })
	}

	t.step(phrase.New("holder sees the uses"), v.home, expect{"complete", ""}, func() (expect, error) {
		return expect{"complete", ""}, s.retry(ctx, "the holder's records of use", recordsWithin, t.checkUses)
	})

	t.step(phrase.New("Guangdong revokes the title"), v.home, expect{}, func() (expect, error) {
		a := v.home.sealer
		events := api.Events{
			Authority: a.Request.Authority,
			Events:    []api.Event{{Identifier: v.revoked, Status: "revoked"}},
		}
		_, err := v.home.counter(ctx).PushEvents(a.signing(ctx), a.token, events)
		return expect{}, err
	})

	worthless := expect{"invalid", "credential-revoked"}
	for _, at := range s.members {
		for _, format := range formats {
			t.step(phrase.New("  %s copy → %s", format, at.short), at, worthless, func() (expect, error) {
				line, err := s.await(ctx, archive[format], at, worthless)
				return expect{line.Verdict, line.Reason}, err
			})
		}
	}

	return t.err
}

func (t *sequence) do(action func() error) {
	if t.err == nil {
		t.err = action()
	}
}

// step reports the result of action as a line.
func (t *sequence) step(name phrase.Text, at *member, want expect, action func() (expect, error)) {
	t.do(func() error {
		start := time.Now()
		got, err := action()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}

		t.add(Line{
			Step:           name,
			From:           string(t.visit.home.Code),
			At:             string(at.Code),
			Verdict:        got.verdict,
			Reason:         got.reason,
			Expected:       want.verdict,
			ExpectedReason: want.reason,
			MS:             ms(time.Since(start)),
		})
		return nil
	})
}

func resultOf(a api.Answer) expect {
	if a.Consent != nil {
		return expect{a.Consent.State, ""}
	}

	return expect{cmp.Or(string(a.Match), string(a.Outcome)), a.Reason}
}

func (t *visitStory) checkIdentity(ctx context.Context, step phrase.Text, name string, want query.Match) {
	v := &t.visit
	t.step(step, v.away, expect{string(want), ""}, func() (expect, error) {
		check := api.IdentityCheck{Province: v.home.Code, Name: name, Number: holderNumber, Purpose: purpose}
		a, err := v.away.counter(ctx).CheckIdentity(v.clerk.signing(ctx), v.clerk.token, check)
		return resultOf(a), err
	})
}

func (t *visitStory) ask(ctx context.Context, step phrase.Text, q api.Query, want expect) (a api.Answer) {
	v := &t.visit
	t.step(step, v.away, want, func() (_ expect, err error) {
		a, err = v.away.counter(ctx).Query(v.clerk.signing(ctx), v.clerk.token, q)
		return resultOf(a), err
	})

	if q.Operation == query.Copy {
		t.asked = append(t.asked, a.ID)
	}

	return a
}

// consent asks the holder, confirms as the home platform, and returns the holder's code.
func (t *visitStory) consent(ctx context.Context) (code string) {
	v := &t.visit
	q := api.Query{Operation: query.Consent, Province: v.home.Code, Identifier: v.revoked, Purpose: purpose}
	begun := t.ask(ctx, phrase.New("ask the holder"), q, expect{query.ConsentPending, ""})
	if begun.Consent == nil {
		return ""
	}

	q.Consent.ID = begun.Consent.ID
	t.do(func() error { return app{v}.Decide(ctx, q.Consent.ID, true) })
	t.step(
		phrase.New("confirmed on the phone"),
		v.away,
		expect{query.ConsentGranted, ""},
		func() (got expect, err error) {
			err = t.retry(ctx, "the holder's code", spreadWithin, func(ctx context.Context) error {
				a, err := v.away.counter(ctx).Query(v.clerk.signing(ctx), v.clerk.token, q)
				got = resultOf(a)
				if err != nil {
					return err
				}

				if a.Consent == nil || len(a.Consent.Grants) == 0 {
					return fmt.Errorf("the answer is %v", got)
				}

				code = a.Consent.Grants[0].HolderCode
				return nil
			})

			return got, err
		},
	)

	return code
}

// checkUses returns an error unless the holder sees every request for a copy, and the verification
// in 浙江.
func (t *visitStory) checkUses(ctx context.Context) error {
	v := &t.visit
	seen, err := v.home.counter(ctx).Uses(ctx, v.holdersToken, api.UsesRequest{Identifier: v.revoked})
	if err != nil {
		return err
	}

	for _, id := range t.asked {
		if !slices.ContainsFunc(seen.Uses, func(u api.Use) bool {
			return u.Query == id && u.Requester == string(v.hall)
		}) {
			return fmt.Errorf("no record of query %s", id)
		}
	}

	third := t.members[1]
	if !slices.ContainsFunc(seen.Uses, func(u api.Use) bool { return u.Province == third.Code }) {
		return fmt.Errorf("no record from %s", third.short)
	}

	return nil
}

// keepCopy saves a copy of the title that stays valid. The police needs no code for it.
func (s *story) keepCopy(ctx context.Context, format string) error {
	v := &s.visit
	q := api.Query{Operation: query.Copy, Identifier: v.kept, Purpose: "办理居住登记", Format: format}
	a, err := v.away.counter(ctx).Query(v.away.authority.signing(ctx), v.away.authority.token, q)
	if err != nil {
		return err
	}

	if a.Outcome != query.Answered {
		return fmt.Errorf("asking for a copy by law: %s", a.EN)
	}

	return s.keepDocument("copy."+format, string(a.File))
}
