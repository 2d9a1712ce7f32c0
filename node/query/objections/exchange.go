package objections

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A filing is the body of a question (docs/formats/objection.md).
type filing struct {
	Nonce trust.Digest  `json:"nonce"`
	Claim api.Complaint `json:"claim"`
}

// A progress is the body of an answer.
type progress struct {
	Steps           []api.ObjectionStep `json:"steps"`
	Due             trust.Time          `json:"due,omitzero"`
	HolidaysUnknown bool                `json:"holidaysUnknown,omitzero"`
}

// readProgress accepts only a history that the states allow.
func readProgress(body []byte) (p progress, ok bool) {
	if len(body) > ask.MaxBody || strictjson.Unmarshal(body, &p) != nil || len(p.Steps) == 0 {
		return p, false
	}
	last := api.ObjectionSending
	for _, step := range p.Steps {
		if !leadsTo(last, step.State) || checkDecision(decisionOf(step)) != nil || step.Time <= 0 {
			return p, false
		}
		last = step.State
	}
	return p, isOpen(last) != p.Due.IsZero()
}

// newRecord checks a filing. The ID covers the province and the filer, so nobody can read or occupy another's objection.
func (s *Service) newRecord(from trust.Province, filer string, f filing) (*record, error) {
	if filer != Holders && (filer == "" || !characters.Only(filer, characters.Digits+characters.Upper, statuslog.MaxAuthorityBytes)) {
		return nil, trust.BadField("authority", "want the code of an authority")
	}
	issuer, err := checkComplaint(f.Claim)
	now := s.cfg.Now()
	return &record{
		id: sm3.Sum([]byte("hutong/v1/objection/"+string(from)+"/"+filer+"/"), f.Nonce[:]), from: from, filer: filer,
		envelope: envelope{Home: s.cfg.Own, Issuer: issuer, Created: now, Changed: now},
		content:  content{Filing: f, Steps: []api.ObjectionStep{{State: api.ObjectionSending, Time: now}}},
	}, err
}

// Ask stores another province's objection unless it is known, and answers with its progress. The caller must have authenticated q.From.
func (s *Service) Ask(ctx context.Context, q ask.Question) ask.Answer {
	var f filing
	if q.From == s.cfg.Own || strictjson.Unmarshal(q.Body, &f) != nil {
		return ask.Answer{Outcome: ask.Malformed}
	}
	incoming, err := s.newRecord(q.From, string(q.Authority), f)
	if err != nil {
		return ask.Answer{Outcome: ask.Malformed}
	}
	r, err := s.storage.load(ctx, incoming.id)
	if errors.Is(err, ErrNotFound) {
		if a := s.admit(ctx, incoming); a.Outcome != ask.Answered {
			return a
		}
		incoming.Steps[0].State = api.ObjectionFiled
		r, err = s.storage.create(ctx, incoming)
	}
	switch {
	case refusedAs(err, state.QuotaUsed):
		return ask.Answer{Outcome: ask.Limited}
	case err != nil:
		return ask.Answer{Outcome: ask.TryLater}
	case r.Filing != f:
		return ask.Answer{Outcome: ask.Malformed}
	}
	body, err := strictjson.Marshal(progress{r.Steps, s.due(r), s.holidaysUnknown(r)})
	if err != nil {
		return ask.Answer{Outcome: ask.TryLater}
	}
	return ask.Answer{Outcome: ask.Answered, Body: body}
}

// admit checks that the credential exists. It asks for the status in the filer's name, so the limits on guesses apply and the holder
// sees a record of use. Without a usable store or the right to that status, the issuing authority has to check.
func (s *Service) admit(ctx context.Context, r *record) ask.Answer {
	if own := s.cfg.Registry.View().Provinces[s.cfg.Own]; !own.Counts() {
		return ask.Answer{Outcome: ask.TryLater}
	} else if !own.HasAuthority(r.Issuer) {
		return ask.Answer{Outcome: ask.NotProvided, Reason: "wrong-home"}
	}
	a := s.cfg.AskOwn(ctx, ask.Question{
		ID: ask.NewID(), Time: s.cfg.Now(), From: r.from, Home: s.cfg.Own, Operation: ask.Status,
		Authority: identifier.USCC(r.filer), Identifier: r.Filing.Claim.Identifier,
	})
	if a.Outcome == ask.Answered || a.Outcome == ask.NotProvided || a.Outcome == ask.NotAllowed {
		return ask.Answer{Outcome: ask.Answered}
	}
	return ask.Answer{Outcome: a.Outcome, Reason: a.Reason}
}

// awaitsHome reports whether r is undelivered, or the copy of an open objection.
func (s *Service) awaitsHome(r *record) bool {
	return r.state() == api.ObjectionSending || r.Home != s.cfg.Own && isOpen(r.state())
}

// exchange sends r home and stores the result. It returns the outcome of the question.
func (s *Service) exchange(ctx context.Context, r *record) ask.Outcome {
	p, a := s.send(ctx, r)
	var reason string
	if a.Outcome != ask.Answered {
		p, reason = progress{r.Steps, r.Due, r.HolidaysUnknown}, cmp.Or(a.Reason, string(a.Outcome))
		if r.state() == api.ObjectionSending && (a.Outcome == ask.NotFound || a.Outcome == ask.Malformed || reason == "not-offered" || reason == "wrong-home") {
			p.Steps = []api.ObjectionStep{r.Steps[0], {State: api.ObjectionRefused, Time: s.cfg.Now()}}
		}
	}
	if !slices.Equal(p.Steps, r.Steps) {
		r.Changed = s.cfg.Now()
	} else if p.Due == r.Due && p.HolidaysUnknown == r.HolidaysUnknown && reason == r.Reason {
		return a.Outcome
	}
	r.Steps, r.Due, r.HolidaysUnknown, r.Reason = p.Steps, p.Due, p.HolidaysUnknown, reason
	s.report("storing the progress of an objection", s.storage.save(ctx, r))
	return a.Outcome
}

func (s *Service) send(ctx context.Context, r *record) (none progress, _ ask.Answer) {
	if r.Home == s.cfg.Own {
		return progress{Steps: []api.ObjectionStep{{State: api.ObjectionFiled, Time: s.cfg.Now()}}}, s.admit(ctx, r)
	}
	body, err := strictjson.Marshal(r.Filing)
	if err != nil {
		return none, ask.Answer{Outcome: ask.Malformed}
	}
	a := s.cfg.Send(ctx, ask.Question{Home: r.Home, Operation: ask.Objection, Authority: identifier.USCC(r.filer), Body: body})
	p, ok := readProgress(a.Body)
	if a.Outcome == ask.Answered && !ok {
		return none, ask.Answer{Outcome: ask.NotProvided, Reason: "answer-unusable"}
	}
	return p, a
}
