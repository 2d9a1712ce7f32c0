// Package sender is the requester's end of a query. It serves the routes of this province's offices,
// and sends each query to exactly one province, the credential's home, so that no other province sees
// the personal data in it. It checks a returned file before passing it on, and neither stores nor logs
// a query.
package sender

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/queries/refusal"
	"github.com/hutong-project/hutong/node/query/queries/validate"
	"github.com/hutong-project/hutong/node/query/relay"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
)

// checkingTime is the time for checking an answer, in addition to relay.Timeout. The sum is shorter
// than the 8 s within which existing clients expect an answer or, for a file, than a mirror's 27 s.
const checkingTime = 500 * time.Millisecond

const creditCodeLength = 18

// An Answerer answers queries. It reports failures as outcomes.
type Answerer interface {
	Ask(context.Context, query.Query) query.Answer
}

// Config configures a Sender.
type Config struct {
	LocalProvince trust.Province
	Registry      validate.Registry
	SubjectKeys   registry.SubjectKeys
	Now           func() trust.Time
	Logger        *slog.Logger
	Settings      func() *config.Services // returns the settings in force
}

// A Sender sends the queries of this province's authorities. It is safe for concurrent use.
type Sender struct {
	cfg           Config
	local, remote Answerer
	fileChecker   validate.FileChecker
}

// New returns a Sender that uses local for this province and remote for all other provinces.
func New(cfg Config, local, remote Answerer) *Sender {
	return &Sender{cfg, local, remote, validate.NewFileChecker(cfg.Registry, cfg.SubjectKeys, cfg.Now)}
}

// Ask sets ID, Time, From and AuthorityName, and sends q to a single province. That province is
// q.Home if set, otherwise the identifier's Destination, or the local province if there is no
// identifier. The caller must have authenticated q.Authority.
func (s *Sender) Ask(ctx context.Context, q query.Query) query.Answer {
	ctx, cancel := context.WithTimeout(ctx, relay.Timeout(q.Operation)+checkingTime)
	defer cancel()

	q.ID = query.NewID()
	q.Time = s.cfg.Now()
	q.From = s.cfg.LocalProvince
	q.AuthorityName = ""
	if q.Operation == query.OpCopy {
		q.AuthorityName = s.cfg.Settings().OfficeName(s.cfg.Registry.View(), q.From, string(q.Authority))
	}

	a, err := s.send(ctx, q)
	return refusal.ToAnswer(s.cfg.Logger, &q, a, err)
}

// send finds the home province of q and has it answered there: by the local Home directly, or by
// another province through the relay.
//
// A query contains personal data, so it is checked before it leaves the province. It must be
// complete, must not carry a holder's secret code in a member that the home province would record,
// and must not go to a province that does not list the issuer while another does. The answer is not
// fully trusted either: a copy is verified against this node's own registry, and a file is dropped
// from any other answer.
func (s *Sender) send(ctx context.Context, q query.Query) (answer query.Answer, err error) {
	if err := validate.Normalize(&q); err != nil {
		return answer, err
	}

	if containsStrayLiveCode(s.cfg.Registry.View(), q) {
		return answer, refusal.ErrStrayLiveCode
	}

	if q.Home == "" && q.Identifier != "" {
		if q.Home, err = s.Destination(q.Identifier); err != nil {
			return answer, err
		}
	}

	if q.Home = cmp.Or(q.Home, s.cfg.LocalProvince); q.Home == s.cfg.LocalProvince {
		return s.local.Ask(ctx, q), nil
	}

	if err := validate.Query(&q); err != nil {
		return answer, err
	}

	if q.Operation == query.OpCode {
		return s.sendCodeQuery(ctx, q)
	}

	if validate.BelongsElsewhere(s.cfg.Registry.View(), q.Identifier, q.Home) {
		return answer, refusal.ErrWrongHome // a dishonest province would answer anyway
	}

	if answer = s.remote.Ask(ctx, q); q.Operation == query.OpCopy && answer.Outcome == query.Answered {
		if _, err = s.fileChecker.Check(ctx, q, &answer); err != nil {
			s.cfg.Logger.Warn("refused a file", "home", q.Home, "query", q.ID, "error", err)
		}

		return answer, err
	}

	answer.File = nil
	return answer, nil
}

// containsStrayLiveCode reports whether a live code, the short-lived secret that a holder's app
// shows, is in a member of q that is not meant for it. That happens when a scanner types into the
// wrong input field. The home province would read the code and write it into a usage record.
func containsStrayLiveCode(v *registry.View, q query.Query) bool {
	q.ID = ""
	if q.Operation == query.OpCode {
		q.Body = nil
	}

	queryJSON, err := strictjson.Marshal(q) // validate.Query refuses what cannot be encoded
	patterns := v.CodePatterns()
	return (err == nil && patterns.ContainsLiveCode(string(queryJSON))) || patterns.IsLiveNumber(q.Purpose)
}

// Destination is like validate.HomeOf, but also finds a province for two kinds of unlisted issuer, because
// existing clients cannot specify a province. A region code in place of the issuer maps to that
// region's province. An office of the local province maps to the local store.
func (s *Sender) Destination(id string) (trust.Province, error) {
	view := s.cfg.Registry.View()
	id = identifier.Canonical(id)
	home, err := validate.HomeOf(view, id)
	if !errors.Is(err, refusal.ErrHomeUnknown) {
		return home, err
	}

	licence, _ := identifier.ParseName(id)
	if licence.Issuer == "" {
		return "", err
	}

	regionProvince, _ := identifier.HomeProvince(licence.Issuer)
	if view.Provinces[regionProvince].HasUsableList() &&
		(len(licence.Issuer) != creditCodeLength || regionProvince == s.cfg.LocalProvince) {
		return regionProvince, nil
	}

	return "", err
}

// sendCodeQuery sends a Code query to another province, once, and refuses an answer that goes
// beyond that province's grants.
func (s *Sender) sendCodeQuery(ctx context.Context, q query.Query) (query.Answer, error) {
	v := s.cfg.Registry.View()
	if _, _, err := validate.ParseCodeRequest(v, &q); err != nil {
		return query.Answer{}, err
	}

	answer := s.remote.Ask(ctx, q)
	licences, err := answer.ShownLicences()
	if err != nil ||
		slices.ContainsFunc(
			licences,
			func(l query.DisclosedLicence) bool { return !validate.IsAuthoritative(v, q.Home, l.Type, l.Authority) },
		) {
		s.cfg.Logger.Warn("refused the home province's answer to a code query", "home", q.Home)
		return query.Answer{}, refusal.ErrBadHomeAnswer
	}

	if len(licences) > 0 {
		validate.LimitPhotos(licences)
		answer.Body, err = strictjson.Marshal(query.CodeAnswer{Licences: licences})
		if err != nil {
			return query.Answer{}, refusal.ErrBadHomeAnswer // err may quote the content
		}
	}

	return query.Answer{Outcome: answer.Outcome, Reason: answer.Reason, Match: answer.Match, Body: answer.Body}, nil
}
