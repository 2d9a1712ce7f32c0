package objections

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/queries"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// ErrNotFound is returned when an objection does not exist or is hidden from the caller.
var ErrNotFound = route.NotFound("This caller has no such objection")

// A RaftState is the replicated storage. After Linearize, ReadNotes sees every acknowledged write.
type RaftState interface {
	Linearize(context.Context) error
	ReadNotes(func(store.Reader) error) error
	PutObjection(context.Context, *state.PutObjection) error
}

// A StatusLog receives flags, which only the leader appends, and corrections, which need the
// issuer's token in ctx.
type StatusLog interface {
	Leader() (id, address string, self bool)
	AppendEventsOnce(ctx context.Context, authority, key string, events []statuslog.Event) (state.Receipt, error)
}

// Config holds the settings and dependencies of a Service. All are required.
type Config struct {
	Own         trust.Province
	Settings    func() *config.Objections // those in force
	Keys        [][32]byte                // each of them alone decrypts the stored objections
	RaftState   RaftState
	StatusLog   StatusLog
	Registry    queries.Registry
	SubjectKeys registry.SubjectKeys
	Send        func(context.Context, query.Query) query.Answer // queries.Requester.Ask
	AskOwn      func(context.Context, query.Query) query.Answer // queries.Home.Ask
	Now         func() trust.Time
	Logger      *slog.Logger
}

// A Service files, receives and decides the objections of one province. It is safe for concurrent use.
type Service struct {
	cfg     Config
	storage storage
	counts  *prometheus.GaugeVec
}

// New returns a Service. Retries, flags and expiry need Run.
func New(cfg Config) *Service {
	s := new(Service)
	s.open(cfg)
	return s
}

func (s *Service) open(cfg Config) {
	quota := func() int { return cmp.Or(cfg.Settings().Quota, 10_000) }
	*s = Service{cfg: cfg, storage: storage{raftState: cfg.RaftState, quota: quota}}
	for _, key := range cfg.Keys {
		s.storage.keys = append(s.storage.keys, sm4.New([sm4.KeySize]byte(key[:])))
	}

	s.counts = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "hutong_objections",
		Help: "Objections by side and condition. Only the leader counts them.",
	}, []string{"side", "condition"})
	s.publish(nil)
}

// Collector returns the metrics.
func (s *Service) Collector() prometheus.Collector { return s.counts }

// File stores an objection and tries once to deliver it. Run retries. The same caller, non-empty
// key and claim return the same objection. Refusals: Malformed, UnknownAuthority, KeyReused,
// NotReady, state.QuotaUsed.
func (s *Service) File(ctx context.Context, who Caller, key string, claim api.Complaint) (none api.Objection, _ error) {
	if s.cfg.Registry.View().CodePatterns().ContainsLiveCode(claim.Identifier + "\n" + claim.Item + "\n" + claim.Ground) {
		return none, trust.Refuse(trust.Malformed, "the objection contains a live code; remove it")
	}

	claim.Identifier = identifier.Canonical(claim.Identifier)
	r, err := s.newRecord(s.cfg.Own, who.Filer, filing{Nonce: sm3.Sum([]byte(cmp.Or(key, rand.Text()))), Claim: claim})
	if err != nil {
		return none, err
	}

	if r.Home, err = queries.HomeOf(s.cfg.Registry.View(), claim.Identifier); queries.Temporary(err) {
		return none, trust.Refuse(trust.NotReady, "the trust list of the credential's province is unusable now")
	} else if err != nil {
		return none, trust.Refuse(
			trust.UnknownAuthority,
			"the usable trust lists name no single province for the credential's issuer",
		)
	}

	if r, err = s.storage.create(ctx, r); err != nil {
		return none, err
	}

	if r.Filing.Claim != claim {
		return none, trust.Refuse(trust.KeyReused, "the idempotency key belongs to another objection")
	}

	return s.refreshed(ctx, who, r)
}

// Find returns an objection that the caller has filed or must decide. It first asks the home
// province about an open copy.
func (s *Service) Find(ctx context.Context, who Caller, id trust.Digest) (api.Objection, error) {
	r, err := s.storage.load(ctx, id)
	if err != nil {
		return api.Objection{}, err
	}

	if !s.visible(who, r) {
		return api.Objection{}, ErrNotFound
	}

	return s.refreshed(ctx, who, r)
}

func (s *Service) refreshed(ctx context.Context, who Caller, r *record) (_ api.Objection, err error) {
	if s.awaitsHome(r) {
		s.exchange(ctx, r)
		if r, err = s.storage.local(r.id); err != nil {
			return api.Objection{}, err
		}
	}

	return s.show(who, r), nil
}

const pageSize = 100

// List returns the caller's objections that are older than the objection before, which is zero for
// the first page.
func (s *Service) List(ctx context.Context, who Caller, before trust.Digest) (page api.ObjectionPage, _ error) {
	type entry struct {
		created trust.Time
		id      trust.Digest
	}
	var all []entry
	err := s.storage.scan(ctx, func(r *record) {
		if s.visible(who, r) {
			all = append(all, entry{r.Created, r.id})
		}
	})
	if err != nil {
		return page, err
	}

	slices.SortFunc(all, func(a, b entry) int {
		return cmp.Or(cmp.Compare(b.created, a.created), bytes.Compare(a.id[:], b.id[:]))
	})

	start := slices.IndexFunc(all, func(e entry) bool { return e.id == before }) + 1
	if start == 0 && before != (trust.Digest{}) {
		return page, ErrNotFound
	}

	if all = all[start:]; len(all) > pageSize {
		all, page.Next = all[:pageSize], all[pageSize-1].id
	}

	for _, e := range all {
		switch r, err := s.storage.local(e.id); {
		case err == nil:
			page.Objections = append(page.Objections, s.show(who, r))
		case errors.Is(err, errUnreadable):
			page.Unreadable++
		case !errors.Is(err, ErrNotFound):
			return page, err
		}
	}

	return page, nil
}

// Decide stores a step of the issuing authority. Repeating a step has no effect. Refusals:
// Malformed, NotReady, state.Conflict.
func (s *Service) Decide(
	ctx context.Context,
	who Caller,
	id trust.Digest,
	d api.Decision,
) (o api.Objection, err error) {
	d.Successor = identifier.Canonical(d.Successor)
	if err := checkDecision(d); err != nil {
		return o, err
	}

	for range 3 { // the leader may write the same record to note its flag
		if o, err = s.decideOnce(ctx, who, id, d); !refusedAs(err, state.Conflict) {
			break
		}
	}

	return o, err
}

func (s *Service) decideOnce(
	ctx context.Context,
	who Caller,
	id trust.Digest,
	d api.Decision,
) (none api.Objection, _ error) {
	r, err := s.storage.load(ctx, id)
	switch {
	case err != nil:
		return none, err
	case !s.issues(who, r):
		return none, ErrNotFound
	case slices.ContainsFunc(r.Steps[1:], func(step api.ObjectionStep) bool {
		return step == api.ObjectionStep{State: d.State, Time: step.Time, Note: d.Note, Successor: d.Successor}
	}):
		return s.show(who, r), nil
	case d.State == api.ObjectionFiled || !leadsTo(r.state(), d.State):
		return none, trust.Refuse(state.Conflict, "the objection is %s and cannot become %s", r.state(), d.State)
	case d.State == api.ObjectionCorrected:
		if err := s.correct(ctx, r, d); err != nil {
			return none, err
		}
	}

	r.Changed = s.cfg.Now()
	r.FlagPending = r.FlagPending || disputes(r.state()) != disputes(d.State)
	r.Steps = append(r.Steps, api.ObjectionStep{State: d.State, Time: r.Changed, Note: d.Note, Successor: d.Successor})
	if err := s.storage.save(ctx, r); err != nil {
		return none, err
	}

	return s.show(who, r), nil
}

func (s *Service) issues(who Caller, r *record) bool {
	return r.Home == s.cfg.Own && r.Issuer == who.Issuer
}

func (s *Service) visible(who Caller, r *record) bool {
	return s.issues(who, r) || (r.from == s.cfg.Own && r.filer == who.Filer)
}

// due returns the home province's deadline, or the own one for the delivery.
func (s *Service) due(r *record) trust.Time {
	return cmp.Or(r.Due, calendar(*s.cfg.Settings()).due(r.Steps))
}

// holidaysUnknown reports whether due counts days of a year whose holidays are not configured.
func (s *Service) holidaysUnknown(r *record) bool {
	if !r.Due.IsZero() {
		return r.HolidaysUnknown
	}

	return calendar(*s.cfg.Settings()).incomplete(r.Steps)
}

func (s *Service) overdue(r *record) bool { return isOpen(r.state()) && s.cfg.Now() > s.due(r) }

func (s *Service) show(who Caller, r *record) api.Objection {
	current := states[r.state()]
	o := api.Objection{
		ID:              r.id,
		From:            r.from,
		Filer:           r.filer,
		Home:            r.Home,
		Issuer:          r.Issuer,
		Claim:           r.Filing.Claim,
		State:           r.state(),
		ZH:              current.zh,
		EN:              current.en,
		Steps:           r.Steps,
		Due:             s.due(r),
		Overdue:         s.overdue(r),
		Reason:          r.Reason,
		FlagPending:     r.FlagPending,
		HolidaysUnknown: s.holidaysUnknown(r),
	}
	if zh, en := queries.Explain(query.Answer{Reason: r.Reason}); zh != "" {
		o.ZH = o.ZH + "（" + zh + "）"
		o.EN = o.EN + " (" + en + ")"
	}

	if s.issues(who, r) && o.State != api.ObjectionSending {
		o.Next = slices.Clone(current.next)
	}

	return o
}
