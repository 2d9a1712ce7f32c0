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

// parseProgress decodes body. It accepts only a history in which every state transition is allowed.
func parseProgress(body []byte) (p progress, ok bool) {
	if len(body) > query.MaxBodyBytes || strictjson.Unmarshal(body, &p) != nil || len(p.Steps) == 0 {
		return p, false
	}

	lastState := api.ObjectionSending
	for _, step := range p.Steps {
		if !canTransition(lastState, step.State) || checkDecision(decisionOf(step)) != nil || step.Time <= 0 {
			return p, false
		}

		lastState = step.State
	}

	return p, isOpen(lastState) != p.Due.IsZero()
}

// newRecord validates a filing and returns its record. The ID is derived in part from the province
// and the filer, so nobody can read another filer's objection or take its ID.
func (s *Service) newRecord(filingProvince trust.Province, filer string, f filing) (*record, error) {
	if filer != HolderPlatformFiler &&
		(filer == "" ||
			!characters.ConsistsOf(filer, characters.Digits+characters.Upper, statuslog.MaxAuthorityBytes)) {
		return nil, trust.BadField("authority", "must be the code of an authority")
	}

	issuer, err := checkComplaint(f.Claim)
	now := s.cfg.Now()
	return &record{
		id:             sm3.Sum([]byte("hutong/v1/objection/"+string(filingProvince)+"/"+filer+"/"), f.Nonce[:]),
		filingProvince: filingProvince,
		filer:          filer,
		envelope:       envelope{Home: s.cfg.LocalProvince, Issuer: issuer, CreatedAt: now, ChangedAt: now},
		content:        content{Filing: f, Steps: []api.ObjectionStep{{State: api.ObjectionSending, Time: now}}},
	}, err
}

// Ask stores an objection from another province, unless it is already stored, and answers with the
// objection's progress. The caller must have authenticated q.From.
func (s *Service) Ask(ctx context.Context, q query.Query) query.Answer {
	var f filing
	if q.From == s.cfg.LocalProvince || strictjson.Unmarshal(q.Body, &f) != nil {
		return query.Answer{Outcome: query.Malformed}
	}

	incoming, err := s.newRecord(q.From, string(q.Authority), f)
	if err != nil {
		return query.Answer{Outcome: query.Malformed}
	}

	r, err := s.storage.loadLatest(ctx, incoming.id)
	if errors.Is(err, ErrNotFound) {
		if a := s.checkCredentialExists(ctx, incoming); a.Outcome != query.Answered {
			return a
		}

		incoming.Steps[0].State = api.ObjectionFiled
		r, err = s.storage.createOrLoad(ctx, incoming)
	}

	switch {
	case hasRefusalCode(err, state.QuotaUsed):
		return query.Answer{Outcome: query.Limited}
	case err != nil:
		return query.Answer{Outcome: query.TryLater}
	case r.Filing != f:
		return query.Answer{Outcome: query.Malformed}
	}

	body, err := strictjson.Marshal(progress{r.Steps, s.deadline(r), s.hasUnknownHolidays(r)})
	if err != nil {
		return query.Answer{Outcome: query.TryLater}
	}

	return query.Answer{Outcome: query.Answered, Body: body}
}

// checkCredentialExists checks that the credential exists. It queries the status on the filer's
// behalf, so the limits on guessing apply and the holder sees a usage record. If there is no usable
// store, or the filer may not query that status, the check is left to the issuing authority.
func (s *Service) checkCredentialExists(ctx context.Context, r *record) query.Answer {
	if localProvince := s.cfg.Registry.View().Provinces[s.cfg.LocalProvince]; !localProvince.HasUsableList() {
		return query.Answer{Outcome: query.TryLater}
	} else if !localProvince.HasAuthority(r.Issuer) {
		return query.Answer{Outcome: query.NotProvided, Reason: "wrong-home"}
	}

	answer := s.cfg.AskLocal(ctx, query.Query{
		ID:         query.NewID(),
		Time:       s.cfg.Now(),
		From:       r.filingProvince,
		Home:       s.cfg.LocalProvince,
		Operation:  query.OpStatus,
		Authority:  identifier.USCC(r.filer),
		Identifier: r.Filing.Claim.Identifier,
	})
	if answer.Outcome == query.Answered || answer.Outcome == query.NotProvided || answer.Outcome == query.NotAllowed {
		return query.Answer{Outcome: query.Answered}
	}

	return query.Answer{Outcome: answer.Outcome, Reason: answer.Reason}
}

// isAwaitingHome reports whether r is undelivered, or is the filing province's copy of an open
// objection.
func (s *Service) isAwaitingHome(r *record) bool {
	return r.state() == api.ObjectionSending || (r.Home != s.cfg.LocalProvince && isOpen(r.state()))
}

// syncWithHome sends r to its home province and stores the result. It returns the outcome of the
// query.
func (s *Service) syncWithHome(ctx context.Context, r *record) query.Outcome {
	newProgress, answer := s.sendFiling(ctx, r)
	var reason string
	if answer.Outcome != query.Answered {
		newProgress = progress{r.Steps, r.Due, r.HolidaysUnknown}
		reason = cmp.Or(answer.Reason, string(answer.Outcome))
		isFinalRefusal := answer.Outcome == query.NotFound || answer.Outcome == query.Malformed ||
			reason == "not-offered" || reason == "wrong-home"
		if r.state() == api.ObjectionSending && isFinalRefusal {
			newProgress.Steps = []api.ObjectionStep{r.Steps[0], {State: api.ObjectionRefused, Time: s.cfg.Now()}}
		}
	}

	if !slices.Equal(newProgress.Steps, r.Steps) {
		r.ChangedAt = s.cfg.Now()
	} else if newProgress.Due == r.Due && newProgress.HolidaysUnknown == r.HolidaysUnknown && reason == r.Reason {
		return answer.Outcome
	}

	r.Steps = newProgress.Steps
	r.Due = newProgress.Due
	r.HolidaysUnknown = newProgress.HolidaysUnknown
	r.Reason = reason
	s.logFailure("storing the progress of an objection", s.storage.save(ctx, r))
	return answer.Outcome
}

func (s *Service) sendFiling(ctx context.Context, r *record) (zero progress, _ query.Answer) {
	if r.Home == s.cfg.LocalProvince {
		filed := progress{Steps: []api.ObjectionStep{{State: api.ObjectionFiled, Time: s.cfg.Now()}}}
		return filed, s.checkCredentialExists(ctx, r)
	}

	body, err := strictjson.Marshal(r.Filing)
	if err != nil {
		return zero, query.Answer{Outcome: query.Malformed}
	}

	answer := s.cfg.SendQuery(ctx, query.Query{
		Home:      r.Home,
		Operation: query.OpObjection,
		Authority: identifier.USCC(r.filer),
		Body:      body,
	})
	p, ok := parseProgress(answer.Body)
	if answer.Outcome == query.Answered && !ok {
		return zero, query.Answer{Outcome: query.NotProvided, Reason: "answer-unusable"}
	}

	return p, answer
}
