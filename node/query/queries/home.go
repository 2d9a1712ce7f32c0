package queries

import (
	"cmp"
	"context"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
	"github.com/hutong-project/hutong/trust/query"
)

// maxFiles bounds the copies that a Home fetches or checks at once. Each may have 7 MiB, and a
// store may be faster than the check.
const maxFiles = 32

// A Home answers queries about the credentials of one province. It is safe for concurrent use.
type Home struct {
	cfg      Config
	stores   []*limitedStore
	guesses  guesses
	copies   copyChecker
	files    *semaphore.Weighted // of maxFiles
	cipher   *sm4.Cipher
	answered *prometheus.CounterVec
}

// NewHome returns a Home.
func NewHome(cfg Config) *Home {
	key := cfg.digest("note-encryption")
	return &Home{
		cfg:     cfg,
		guesses: guesses{cfg: &cfg, open: map[state.NoteKey]int{}},
		copies:  newCopyChecker(&cfg),
		cipher:  sm4.New([16]byte(key[:])),
		files:   semaphore.NewWeighted(maxFiles),
		stores:  limited(cfg.Stores),
		answered: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "hutong_services_answers_total",
			Help: "Answers about this province's credentials, by requesting province, operation and outcome.",
		}, []string{"province", "operation", "outcome"}),
	}
}

// Collector returns the metrics.
func (h *Home) Collector() prometheus.Collector { return h.answered }

// Ask answers a query. The caller must have authenticated q.From.
func (h *Home) Ask(ctx context.Context, q query.Query) query.Answer {
	err := Normalize(&q)
	if err == nil {
		err = checkQuery(&q)
	}

	if err != nil {
		return h.cfg.conclude(&q, query.Answer{}, err)
	}

	a, err := h.dispatch(ctx, q)
	a = h.cfg.conclude(&q, a, err)
	h.answered.WithLabelValues(string(q.From), string(q.Operation), outcomeOf(&a)).Inc()
	return a
}

// outcomeOf returns the match of a comparison, or else the outcome.
func outcomeOf(a *query.Answer) string { return cmp.Or(string(a.Match), string(a.Outcome)) }

// dispatch runs the operation of a checked query. Objections and requests for consent have their
// own handlers. Every other answer must leave a record of use, so none is given if records are off,
// and an error in storing the record replaces the answer.
func (h *Home) dispatch(ctx context.Context, q query.Query) (query.Answer, error) {
	switch {
	case q.Home != h.cfg.Own:
		return query.Answer{}, errWrongHome
	case q.Operation == query.Objection && h.cfg.Objections != nil:
		return h.cfg.Objections.Ask(ctx, q), nil
	case q.Operation == query.Objection, h.cfg.Records == nil:
		return query.Answer{}, errNotOffered
	case q.Operation == query.Consent:
		return h.consent(ctx, &q)
	}

	in := inquiry{home: h, cfg: &h.cfg, q: q}
	a, err := in.answer(ctx)
	a = h.cfg.conclude(&q, a, err)
	return a, in.record(&a)
}

// An inquiry is the work on one query.
type inquiry struct {
	home *Home
	cfg  *Config
	q    query.Query
	name identifier.Name // q.Identifier

	concerns   []loggedCredential // each gets a record of use
	legalBasis string
}

func (in *inquiry) answer(ctx context.Context) (query.Answer, error) {
	in.name, _ = identifier.ParseName(in.q.Identifier) // checked, or absent
	if in.name.Issuer != "" {                          // otherwise the store tells which credential is meant
		if err := in.concern(ctx, in.q.Identifier); err != nil {
			return query.Answer{}, err
		}
	}

	run := in.status
	switch in.q.Operation {
	case query.Code:
		return in.code(ctx)
	case query.Info:
		return in.authorized(ctx, in.info)
	case query.Copy:
		return in.authorized(ctx, in.copy)
	case query.Search:
		run = in.search
	case query.Compare:
		run = in.compare
	case query.Identity:
		run = in.identity
		if in.cfg.Settings().IdentityType == "" {
			return query.Answer{}, errNotOffered
		}
	}

	if err := in.checkRight(); err != nil {
		return query.Answer{}, err
	}

	a, err := in.home.guesses.limit(ctx, &in.q, run)
	return explainMiss(&in.q, a, err)
}

// A step produces the answer to one operation.
type step func(context.Context) (query.Answer, error)

// authorized runs fetch if the holder's code or a right allows it. It spends the code last, so that
// a failing store does not waste it.
func (in *inquiry) authorized(ctx context.Context, fetch step) (a query.Answer, err error) {
	if in.q.HolderCode == "" {
		if !in.allowedByLaw(in.name.Type, in.q.Operation) {
			return a, errNeedsCode
		}

		in.limitExpiry(maxCopyDays)
		return fetch(ctx)
	}

	code, err := in.home.openCode(&in.q, in.q.Operation)
	if err != nil {
		return a, err
	}

	in.legalBasis = basisCode
	in.limitExpiry(code.copyDays)
	if a, err = fetch(ctx); err != nil {
		return a, err
	}

	return a, in.home.spend(ctx, code)
}

func (in *inquiry) limitExpiry(days int) {
	const day = 24 * 3600
	now := min(in.cfg.Now(), in.q.Time) // the requesting node checks the copy by its own clock
	in.q.Until = min(cmp.Or(in.q.Until, now+defaultCopyDays*day), now+trust.Time(days)*day)
}
