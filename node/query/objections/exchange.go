package objections

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/characters"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A filing is the body of a query (docs/formats/objection.md).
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
	if len(body) > query.MaxBodyBytes || strictjson.Unmarshal(body, &p) != nil || len(p.Steps) == 0 {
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

// newRecord checks a filing. The ID covers the province and the filer, so nobody can read or occupy
// another's objection.
func (s *Service) newRecord(from trust.Province, filer string, f filing) (*record, error) {
	if filer != Holders &&
		(filer == "" || !characters.ConsistsOf(filer, characters.Digits+characters.Upper, statuslog.MaxAuthorityBytes)) {
		return nil, trust.BadField("authority", "want the code of an authority")
	}

	issuer, err := checkComplaint(f.Claim)
	now := s.cfg.Now()
	return &record{
		id:       sm3.Sum([]byte("hutong/v1/objection/"+string(from)+"/"+filer+"/"), f.Nonce[:]),
		from:     from,
		filer:    filer,
		envelope: envelope{Home: s.cfg.Own, Issuer: issuer, Created: now, Changed: now},
		content:  content{Filing: f, Steps: []api.ObjectionStep{{State: api.ObjectionSending, Time: now}}},
	}, err
}

// Ask stores another province's objection unless it is known, and answers with its progress. The
// caller must have authenticated q.From.
func (s *Service) Ask(ctx context.Context, q query.Query) query.Answer {
	var f filing
	if q.From == s.cfg.Own || strictjson.Unmarshal(q.Body, &f) != nil {
		return query.Answer{Outcome: query.Malformed}
	}

	incoming, err := s.newRecord(q.From, string(q.Authority), f)
	if err != nil {
		return query.Answer{Outcome: query.Malformed}
	}

	r, err := s.storage.load(ctx, incoming.id)
	if errors.Is(err, ErrNotFound) {
		if a := s.admit(ctx, incoming); a.Outcome != query.Answered {
			return a
		}

		incoming.Steps[0].State = api.ObjectionFiled
		r, err = s.storage.create(ctx, incoming)
	}

	switch {
	case refusedAs(err, state.QuotaUsed):
		return query.Answer{Outcome: query.Limited}
	case err != nil:
		return query.Answer{Outcome: query.TryLater}
	case r.Filing != f:
		return query.Answer{Outcome: query.Malformed}
	}

	body, err := strictjson.Marshal(progress{r.Steps, s.due(r), s.holidaysUnknown(r)})
	if err != nil {
		return query.Answer{Outcome: query.TryLater}
	}

	return query.Answer{Outcome: query.Answered, Body: body}
}

// admit checks that the credential exists. It asks for the status in the filer's name, so the
// limits on guesses apply and the holder sees a record of use. Without a usable store or the right
// to that status, the issuing authority has to check.
func (s *Service) admit(ctx context.Context, r *record) query.Answer {
	if own := s.cfg.Registry.View().Provinces[s.cfg.Own]; !own.HasUsableList() {
		return query.Answer{Outcome: query.TryLater}
	} else if !own.HasAuthority(r.Issuer) {
		return query.Answer{Outcome: query.NotProvided, Reason: "wrong-home"}
	}

	a := s.cfg.AskOwn(ctx, query.Query{
		ID:         query.NewID(),
		Time:       s.cfg.Now(),
		From:       r.from,
		Home:       s.cfg.Own,
		Operation:  query.Status,
		Authority:  identifier.USCC(r.filer),
		Identifier: r.Filing.Claim.Identifier,
	})
	if a.Outcome == query.Answered || a.Outcome == query.NotProvided || a.Outcome == query.NotAllowed {
		return query.Answer{Outcome: query.Answered}
	}

	return query.Answer{Outcome: a.Outcome, Reason: a.Reason}
}

// awaitsHome reports whether r is undelivered, or the copy of an open objection.
func (s *Service) awaitsHome(r *record) bool {
	return r.state() == api.ObjectionSending || (r.Home != s.cfg.Own && isOpen(r.state()))
}

// exchange sends r home and stores the result. It returns the outcome of the query.
func (s *Service) exchange(ctx context.Context, r *record) query.Outcome {
	p, a := s.send(ctx, r)
	var reason string
	if a.Outcome != query.Answered {
		p = progress{r.Steps, r.Due, r.HolidaysUnknown}
		reason = cmp.Or(a.Reason, string(a.Outcome))
		if r.state() == api.ObjectionSending &&
			(a.Outcome == query.NotFound ||
				a.Outcome == query.Malformed ||
				reason == "not-offered" ||
				reason == "wrong-home") {
			p.Steps = []api.ObjectionStep{r.Steps[0], {State: api.ObjectionRefused, Time: s.cfg.Now()}}
		}
	}

	if !slices.Equal(p.Steps, r.Steps) {
		r.Changed = s.cfg.Now()
	} else if p.Due == r.Due && p.HolidaysUnknown == r.HolidaysUnknown && reason == r.Reason {
		return a.Outcome
	}

	r.Steps = p.Steps
	r.Due = p.Due
	r.HolidaysUnknown = p.HolidaysUnknown
	r.Reason = reason
	s.report("storing the progress of an objection", s.storage.save(ctx, r))
	return a.Outcome
}

func (s *Service) send(ctx context.Context, r *record) (none progress, _ query.Answer) {
	if r.Home == s.cfg.Own {
		return progress{Steps: []api.ObjectionStep{{State: api.ObjectionFiled, Time: s.cfg.Now()}}}, s.admit(ctx, r)
	}

	body, err := strictjson.Marshal(r.Filing)
	if err != nil {
		return none, query.Answer{Outcome: query.Malformed}
	}

	a := s.cfg.Send(ctx, query.Query{
		Home:      r.Home,
		Operation: query.Objection,
		Authority: identifier.USCC(r.filer),
		Body:      body,
	})
	p, ok := readProgress(a.Body)
	if a.Outcome == query.Answered && !ok {
		return none, query.Answer{Outcome: query.NotProvided, Reason: "answer-unusable"}
	}

	return p, a
}
