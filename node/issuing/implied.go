package issuing

import (
	"math"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A change is a request with the events that it implies.
type change struct {
	in       *api.Events
	key      string            // for idempotency; may be empty
	stated   []statuslog.Event // one for each event of in
	events   []statuslog.Event // to append: see statement.Expand
	warnings []string

	// copyWarnings are left out of previews, which see only one range of a file at a time.
	copyWarnings []string
}

// mayImply reports whether the log decides which events e stands for.
func mayImply(e api.Event) bool {
	if e.File != (trust.Digest{}) {
		return true
	}

	if e.Identifier == "" {
		return false
	}

	return e.Subject != nil || e.Corrects != nil || statement.Version(e.Identifier) > 1
}

// states implements statement.Log for one authority.
type states struct {
	log       *route.OwnLog
	keys      route.Keyring
	names     *route.Resolver
	authority string
	before    uint64 // it ignores the batches from this position on
}

func (h *Handler) statesOf(log *route.OwnLog, authority string) states {
	return states{log, h.Keys, h.Keys.Resolver(log, authority), authority, math.MaxUint64}
}

// Named implements statement.Log.
func (s states) Lookup(name string) (trust.Subject, statuslog.State, error) {
	subject, err := s.names.Identifier(name)
	if err != nil {
		return subject, statuslog.State{}, err
	}

	folded, err := s.State(subject)
	return subject, folded, err
}

// State implements statement.Log.
func (s states) State(subject trust.Subject) (statuslog.State, error) {
	return s.fold(statuslog.KindCredential, subject)
}

// fold ignores the clock, because an event may take effect a few seconds from now, and a repeated
// request must get the same result.
func (s states) fold(kind statuslog.Kind, subjects ...trust.Subject) (statuslog.State, error) {
	entries, err := s.entries(kind, subjects...)
	return statuslog.Fold(entries, math.MaxInt64), err
}

// entries returns the authority's events about subjects, in log order and up to s.before.
func (s states) entries(kind statuslog.Kind, subjects ...trust.Subject) ([]statuslog.Entry, error) {
	entries, err := s.log.Events(s.authority, kind, subjects...)
	if i := slices.IndexFunc(entries, func(e statuslog.Entry) bool { return e.Ref.Position >= s.before }); i >= 0 {
		entries = entries[:i]
	}

	return entries, err
}

// expand sets the events and the warnings of ch.
func (s states) expand(ch *change) (err error) {
	all := make([]statement.Statement, len(ch.stated))
	var ranges []statement.Range
	for i := range all {
		in := &ch.in.Events[i]
		all[i] = statement.Statement{Event: ch.stated[i], Identifier: in.Identifier}
		if err := s.checkCorrection(all[i]); err != nil {
			return faultAt(i, err)
		}

		if in.File == (trust.Digest{}) {
			continue
		}

		r, err := s.resolveFile(in, &all[i])
		if err != nil {
			return faultAt(i, err)
		}

		if all[i].Status == all[0].Status {
			ranges = append(ranges, r)
		}
	}

	// A request does not say which ranges belong to one file, so they are judged together.
	ch.copyWarnings = statement.CopyWarnings(ranges, all[0].Status)

	if len(all) == 1 {
		if err := statement.CheckCurrentVersion(all[0], s); err != nil {
			return err
		}
	}

	ch.events, ch.warnings, err = statement.Expand(all, s, s.log.Now)
	if err != nil {
		return err
	}

	listed := s.log.Province.List
	if listed != nil && slices.ContainsFunc(all, statement.Statement.IsAdverseByIdentifier) {
		anchors := listed.ForAuthority(s.authority).Anchors
		ch.warnings = append(ch.warnings, statement.IdentifierWarnings(anchors, s.authority)...)
	}

	return nil
}

// checkCorrection applies statement.CheckCorrection to a statement that names an identifier.
func (s states) checkCorrection(stated statement.Statement) error {
	if stated.Identifier == "" || stated.Kind != statuslog.KindCredential || stated.Corrects == nil {
		return nil
	}

	history, err := s.log.Events(s.authority, stated.Kind, stated.Subject)
	if err != nil {
		return err
	}

	return statement.CheckCorrection(stated.Event, history)
}

// resolveFile completes a statement whose request names a file by its digest, and returns the
// history of that digest. It refuses a status for a digest that may be wrong.
func (s states) resolveFile(in *api.Event, stated *statement.Statement) (r statement.Range, _ error) {
	subjects, err := s.keys.FileSubjects(s.log.View, s.log.Province.Code, in.File)
	if err != nil {
		return r, err
	}

	if r.FileState, err = s.fold(statuslog.KindFile, subjects...); err != nil {
		return r, err
	}

	affirmations, err := s.entries(statuslog.KindAffirmation, subjects...)
	if err != nil {
		return r, err
	}

	stated.FileState = r.FileState
	r.AffirmedTerms = statement.TermsOf(affirmations)
	if r.AffirmedTerms != nil {
		stated.LinkedLicence = r.AffirmedTerms.Licence
	}

	if stated.Kind == statuslog.KindFile && !in.NeverAffirmed {
		return r, statement.CheckRangesKnown([]statement.Range{r})
	}

	return r, nil
}

// expandBatch is expand for a request that may be a repetition. Its first attempt has changed the
// log, and the cluster accepts a key only with the same events. So it reads the log as it was
// before that attempt.
func (s states) expandBatch(ch *change) error {
	if ch.key != "" {
		prior, err := state.LoadPriorResult(s.log.ReadTx.Store(), s.log.Province, s.authority, ch.key)
		if err != nil {
			return err
		}

		if prior != nil {
			s.before = prior.Receipt.Position
		}
	}

	return s.expand(ch)
}

// expandProposal is expandBatch for a proposal, whose ID depends on its key and its events.
func (s states) expandProposal(ch *change) error {
	all, err := state.Proposals(s.log.ReadTx.Store(), s.authority)
	if err != nil {
		return err
	}

	first := ch.stated[0]
	for _, p := range all {
		if p.Status != state.ProposalRecorded || p.FirstEvent.Subject != first.Subject {
			continue
		}

		earlier := s
		earlier.before = p.Position
		if err := earlier.expand(ch); err != nil {
			continue // the request cannot have led to p
		}

		repeated := state.OpenProposal{Authority: s.authority, IdempotencyKey: ch.key, Events: ch.events}
		if repeated.ID() == p.ID {
			return nil
		}
	}

	return s.expand(ch)
}

// translated puts warnings into the language of the request, in place.
func translated(c *route.Call, warnings []string) []string {
	for i := range warnings {
		route.Translate(c.W, c.R, &warnings[i])
	}

	return warnings
}
