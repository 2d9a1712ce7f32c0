package queries

import (
	"cmp"
	"context"
	"slices"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/adapter"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// codeOf returns the body of a Code query and its pattern, if the lists say that q.Home may be sent
// this code. Both ends call it.
func codeOf(v *registry.View, q *query.Query) (r query.CodeRequest, _ pattern.Pattern, _ error) {
	if strictjson.Unmarshal(q.Body, &r) != nil {
		return r, pattern.Pattern{}, errForm
	}

	home, ok := v.CodePatterns().Recognize(string(r.Code)).Home(q.Home, r.Pattern)
	if !ok || !home.MaySend || home.Province != q.Home || home.Pattern.ID != r.Pattern {
		return r, pattern.Pattern{}, errNotItsCode
	}

	return r, home.Pattern, nil
}

// speaksFor reports whether a province's word counts for an authority's licences of a type. Most
// authorities are in no trust list, so the region in the code decides. A code without a region
// needs an entry or a grant.
func speaksFor(v *registry.View, home trust.Province, credentialType, authority string) bool {
	p := v.Provinces[home]
	if !p.HasUsableList() || !p.Entry.MayGrantType(credentialType) || !p.Entry.MayListAuthority(authority) {
		return false
	}

	_, placed := identifier.HomeProvince(authority)
	return placed || p.Entry.HasAuthorityGrant(authority) || p.HasAuthority(authority)
}

// sendCode sends a Code query to another province, once, and refuses an answer that goes beyond
// that province's grants.
func (s *Sender) sendCode(ctx context.Context, q query.Query) (query.Answer, error) {
	v := s.cfg.Registry.View()
	if _, _, err := codeOf(v, &q); err != nil {
		return query.Answer{}, err
	}

	a := s.remote.Ask(ctx, q)
	shown, err := a.ShownLicences()
	if err != nil ||
		slices.ContainsFunc(shown, func(l query.Shown) bool { return !speaksFor(v, q.Home, l.Type, l.Authority) }) {
		s.cfg.Logger.Warn("refused the answer about a code", "home", q.Home)
		return query.Answer{}, errOverreach
	}

	if len(shown) > 0 {
		limitPhotos(shown)
		a.Body, err = strictjson.Marshal(query.CodeAnswer{Licences: shown})
		if err != nil {
			return query.Answer{}, errOverreach // err may quote the content
		}
	}

	return query.Answer{Outcome: a.Outcome, Reason: a.Reason, Match: a.Match, Body: a.Body}, nil
}

// A codeQuery is the work on one Code query.
type codeQuery struct {
	*inquiry
	request query.CodeRequest
	live    bool
	release config.CodeRelease
}

// code answers a Code query. Whatever can be refused without the resolver is refused first, because
// the resolver may spend the code.
func (in *inquiry) code(ctx context.Context) (query.Answer, error) {
	r, p, err := codeOf(in.cfg.Registry.View(), &in.q)
	if err != nil {
		return query.Answer{}, err
	}

	s := codeQuery{inquiry: in, request: r, live: p.Kind == pattern.Live}
	codes := in.cfg.Settings().Codes
	if i := slices.IndexFunc(codes, func(c config.CodeRelease) bool { return c.Pattern == p.ID }); i >= 0 {
		s.release = codes[i]
	}

	if in.q.Type != "" && !s.open(in.q.Type) {
		return query.Answer{}, errNeedsRight
	}

	// No counter is about a person: one office could lock a name out for all. A printed code lasts,
	// so its holder needs one all the same.
	counted := query.Query{Operation: query.Code, From: in.q.From, Authority: in.q.Authority}
	if !s.live {
		counted.Holder.Number = string(in.q.Authority) + string(r.Code)
	}

	var ofType query.Match // is no miss: most people lack most types, and the requester could have seen them all
	a, err := in.home.guesses.limit(ctx, &counted, func(ctx context.Context) (query.Answer, error) {
		a, err := s.resolve(ctx)
		if in.q.Holder.Name+in.q.Holder.Number == "" {
			ofType = a.Match
			a.Match = ""
		}

		return a, err
	})

	a.Match = cmp.Or(a.Match, ofType)
	return a, err
}

// open reports whether the requester may learn that the code shows a licence of this type.
func (s *codeQuery) open(credentialType string) bool {
	return s.mayCheck(credentialType) ||
		s.allowedByLaw(credentialType, query.Status) ||
		s.opens(s.release.Types, credentialType)
}

var errOfState = map[adapter.CodeState]error{
	adapter.CodeExpired: errCodeEnded,
	adapter.CodeUsed:    errCodeSpent,
	adapter.CodeUnknown: errNotFound,
}

func (s *codeQuery) resolve(ctx context.Context) (a query.Answer, err error) {
	state, err := s.resolveCode(ctx, s.request.Pattern, s.request.Code)
	if err != nil {
		return a, err
	}

	if err := errOfState[state]; err != nil {
		return a, err
	}

	v := s.cfg.Registry.View()
	named := identifier.Canonical(dialect.IdentifierIn(string(s.request.Code)))
	s.concerns = slices.DeleteFunc(s.concerns, func(c loggedCredential) bool {
		return !speaksFor(v, s.cfg.Own, c.Type, c.Issuer) ||
			(named != "" && c.record.Identifier != "" && c.Text() != named)
	})
	if len(s.concerns) == 0 {
		return a, errStoreAnswer
	}

	open := slices.DeleteFunc(slices.Clone(s.concerns), func(c loggedCredential) bool { return !s.open(c.Type) })
	// anybody can compute the code, so any other answer would tell who has such a licence
	if len(open) == 0 && !s.live {
		return a, errNotFound
	} else if len(open) == 0 && s.q.Type == "" {
		return a, errNeedsRight
	}

	if s.live {
		s.legalBasis = cmp.Or(s.legalBasis, basisCode)
	}

	var body query.CodeAnswer
	a.Outcome = query.Answered
	s.concerns = open
	if a.Match, open = s.matching(open); len(open) > query.MaxShownLicences {
		return a, errManyShown
	} else if len(open) > 0 {
		s.concerns = open
	}

	for _, c := range open {
		body.Licences = append(body.Licences, s.released(c))
	}

	limitPhotos(body.Licences)
	if a.Body, err = strictjson.Marshal(body); err != nil {
		return a, errStoreAnswer // err may quote the content
	}

	if _, err := a.ShownLicences(); err != nil {
		return a, errStoreAnswer
	}

	return a, nil
}

// matching returns the licences that have the type and the holder of the query. The match is empty
// if it states neither.
func (s *codeQuery) matching(all []loggedCredential) (match query.Match, same []loggedCredential) {
	if s.q.Type+s.q.Holder.Name+s.q.Holder.Number == "" {
		return "", all
	}

	match = query.Different
	for _, c := range all {
		switch held := c.record.HeldBy(s.q.Holder); {
		case s.q.Type != "" && s.q.Type != c.Type:
		case held == query.Same:
			match = held
			same = append(same, c)
		case held == query.CannotTell && match != query.Same:
			match = held
		}
	}

	return match, same
}
