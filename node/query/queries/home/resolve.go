package home

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/node/query/queries/validate"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// A codeResponder holds the state of one Code query while it is being answered.
type codeResponder struct {
	*responder
	request       query.CodeRequest
	isLiveCode    bool
	releasePolicy config.CodeDisclosurePolicy
}

// answerScannedCode answers a Code query. Whatever can be refused without the resolver is refused
// first, because the resolver may spend the code.
func (r *responder) answerScannedCode(ctx context.Context) (query.Answer, error) {
	request, codePattern, err := validate.ParseCodeRequest(r.cfg.Registry.View(), &r.query)
	if err != nil {
		return query.Answer{}, err
	}

	cr := codeResponder{responder: r, request: request, isLiveCode: codePattern.Kind == pattern.Live}
	policies := r.cfg.Settings().Codes
	matchesPattern := func(c config.CodeDisclosurePolicy) bool { return c.Pattern == codePattern.ID }
	if i := slices.IndexFunc(policies, matchesPattern); i >= 0 {
		cr.releasePolicy = policies[i]
	}

	if r.query.Type != "" && !cr.canRevealType(r.query.Type) {
		return query.Answer{}, refusal.ErrNotAuthorized
	}

	// Misses are not counted per person, because one office could then lock a name out for
	// everyone. A printed code is long-lived, however, so its holder does need such a counter.
	limiterQuery := query.Query{Operation: query.OpCode, From: r.query.From, Authority: r.query.Authority}
	if !cr.isLiveCode {
		limiterQuery.Holder.Number = string(r.query.Authority) + string(request.Code)
	}

	// A type mismatch is not a miss: most people do not hold most types, and the requester could
	// have seen all the types anyway.
	var typeMatch query.Match
	a, err := r.home.guessLimiter.run(ctx, &limiterQuery, func(ctx context.Context) (query.Answer, error) {
		a, err := cr.resolveAndAnswer(ctx)
		if r.query.Holder.Name+r.query.Holder.Number == "" {
			typeMatch = a.Match
			a.Match = ""
		}

		return a, err
	})

	a.Match = cmp.Or(a.Match, typeMatch)
	return a, err
}

// canRevealType reports whether the requester may learn that the code shows a licence of this type.
func (r *codeResponder) canRevealType(credentialType string) bool {
	return r.authorizeStatusOrCompare(credentialType) ||
		r.authorizeByLaw(credentialType, query.OpStatus) ||
		r.isOpenType(r.releasePolicy.Types, credentialType)
}

var errsByCodeState = map[adapter.CodeState]error{
	adapter.CodeExpired: refusal.ErrScannedCodeExpired,
	adapter.CodeUsed:    refusal.ErrScannedCodeUsed,
	adapter.CodeUnknown: refusal.ErrNotFound,
}

func (r *codeResponder) resolveAndAnswer(ctx context.Context) (answer query.Answer, err error) {
	creds, err := r.resolveCode(ctx, r.request.Pattern, r.request.Code)
	if err != nil {
		return answer, err
	}

	v := r.cfg.Registry.View()
	embeddedID := identifier.Canonical(dialect.FindIdentifier(string(r.request.Code)))
	creds = slices.DeleteFunc(creds, func(c credentialWithStatus) bool {
		contradictsCode := embeddedID != "" && c.storeRecord.Identifier != "" && c.Text() != embeddedID
		return contradictsCode || !validate.IsAuthoritative(v, r.cfg.LocalProvince, c.Type, c.Issuer)
	})

	r.recordUsageOf(creds...)
	resolver := r.home.storeForPattern(r.request.Pattern)
	if len(creds) == 0 {
		return answer, r.rejectAnswer(resolver, "the code shows a different licence, or one of another province")
	}

	visibleCreds := slices.DeleteFunc(
		slices.Clone(creds),
		func(c credentialWithStatus) bool { return !r.canRevealType(c.Type) },
	)
	// Anyone can compute a printed code, so any other answer would reveal who has such a licence.
	if len(visibleCreds) == 0 && !r.isLiveCode {
		return answer, refusal.ErrNotFound
	} else if len(visibleCreds) == 0 && r.query.Type == "" {
		return answer, refusal.ErrNotAuthorized
	}

	if r.isLiveCode {
		r.legalBasis = cmp.Or(r.legalBasis, legalBasisHolderCode)
	}

	var body query.CodeAnswer
	answer.Outcome = query.Answered
	r.recordUsageOf(visibleCreds...)
	if answer.Match, visibleCreds = r.filterMatching(visibleCreds); len(visibleCreds) > query.MaxShownLicences {
		return answer, refusal.ErrTooManyLicences
	} else if len(visibleCreds) > 0 {
		r.recordUsageOf(visibleCreds...)
	}

	for _, c := range visibleCreds {
		body.Licences = append(body.Licences, r.discloseLicence(c))
	}

	validate.LimitPhotos(body.Licences)
	if answer.Body, err = strictjson.Marshal(body); err == nil {
		_, err = answer.ShownLicences()
	}

	if err != nil { // err may quote the content
		return answer, r.rejectAnswer(resolver, "a field that the code shows is malformed or too long")
	}

	return answer, nil
}

// filterMatching returns the licences that match the type and the holder in the query. The match is
// empty if the query specifies neither.
func (r *codeResponder) filterMatching(
	creds []credentialWithStatus,
) (match query.Match, matchingCreds []credentialWithStatus) {
	if r.query.Type+r.query.Holder.Name+r.query.Holder.Number == "" {
		return "", creds
	}

	match = query.Different
	for _, c := range creds {
		switch holderMatch := c.storeRecord.MatchHolder(r.query.Holder); {
		case r.query.Type != "" && r.query.Type != c.Type:
		case holderMatch == query.Same:
			match = holderMatch
			matchingCreds = append(matchingCreds, c)
		case holderMatch == query.CannotTell && match != query.Same:
			match = holderMatch
		}
	}

	return match, matchingCreds
}

// resolveCode asks the store that serves a pattern what a code shows, and does not retry. It
// refuses a code that is not good. Each returned credential c has a store record,
// and its status is c.MergeStoreStatus(c.storeRecord.Status).
func (r *responder) resolveCode(ctx context.Context, patternID string, code []byte) ([]credentialWithStatus, error) {
	store := r.home.storeForPattern(patternID)
	if store == nil {
		return nil, refusal.ErrNoResolver
	}

	var resolution adapter.Resolution
	err := r.callStore(ctx, store, resolveCall, func() (err error) {
		resolution, err = store.Adapter.Resolve(
			ctx,
			adapter.ResolveRequest{Usage: adapter.UsageOf(&r.query), Pattern: patternID, Code: code},
		)
		if err != nil {
			return err
		}

		if err := resolution.Check(); err != nil {
			return err
		}

		return adapter.CheckLocalNumbers(resolution.Licences, store.Settings.LocalNumbers)
	})
	if err != nil {
		return nil, err
	}

	creds := make([]credentialWithStatus, len(resolution.Licences))
	for i := range resolution.Licences {
		if creds[i], err = r.lookupResolvedLicence(ctx, store, &resolution.Licences[i]); err != nil {
			return nil, err
		}
	}

	return creds, errsByCodeState[resolution.State]
}

// lookupResolvedLicence looks up a licence that a resolver returned. If the licence belongs to
// another store, only that store knows its status and all its names.
func (r *responder) lookupResolvedLicence(
	ctx context.Context,
	resolver *limitedStore,
	licence *adapter.Licence,
) (cred credentialWithStatus, err error) {
	if owner := r.home.storeForLicence(licence.Type, licence.Authority); owner != nil && owner != resolver {
		if licence, err = r.clientOf(owner).confirm(ctx, licence); err != nil {
			return cred, err
		}

		if licence == nil {
			return cred, r.rejectAnswer(resolver, "the licence's own store does not confirm it")
		}
	}

	cred, err = r.lookupRecordStatus(ctx, licence)
	if errors.Is(err, refusal.ErrWrongHome) {
		err = r.rejectAnswer(resolver, "the code shows a different licence, or one of another province")
	}

	return cred, err
}
