package objections

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// endOfTime includes the events of a leader whose clock was ahead.
const endOfTime trust.Time = math.MaxInt64

var errNoSubject = trust.Refuse(trust.NotReady, "the trust list names no subject key, or this node lacks one")

// subjects returns the subjects of a credential, starting with the one for its first event.
func (s *Service) subjects(id string) ([]trust.Subject, error) {
	if own := s.cfg.Registry.View().Provinces[s.cfg.Own]; own != nil && own.List != nil {
		if all, missing := own.Subjects(s.cfg.SubjectKeys, id); missing == 0 && len(all) > 0 {
			return all, nil
		}
	}

	return nil, errNoSubject
}

// flag makes the status log agree with the objections to one credential. A decision in the meantime
// keeps FlagPending set, because it changes the revision.
//
// A restore may have lost the later decisions on an objection, and whole objections, while their
// flags came back. So an objection from before the last recovery changes no flag until an officer
// takes a step on it.
func (s *Service) flag(ctx context.Context, records []*record) error {
	loss := s.cfg.Registry.View().LossReport
	sure := slices.DeleteFunc(slices.Clone(records), func(r *record) bool {
		return loss != nil && r.Changed < loss.Finished
	})

	disputing := func(r *record) bool { return disputes(r.state()) }
	disputed := slices.ContainsFunc(records, disputing)
	events, err := s.missingFlags(records[0].Filing.Claim.Identifier, disputed)
	if len(events) > 0 && (len(sure) == 0 || (disputed && !slices.ContainsFunc(sure, disputing))) {
		return nil
	}

	if err == nil && len(events) > 0 {
		// a repeated flag has no effect
		_, err = s.cfg.StatusLog.AppendEventsOnce(ctx, statuslog.DisputeAuthority, "", events)
	}

	for _, r := range records {
		if err == nil && r.FlagPending {
			r.FlagPending = false
			err = s.storage.save(ctx, r)
		}
	}

	return err
}

// missingFlags settles a dispute under the subject that has it, which may belong to an earlier
// subject key.
func (s *Service) missingFlags(id string, disputed bool) (events []statuslog.Event, _ error) {
	subjects, err := s.subjects(id)
	if err != nil {
		return nil, err
	}

	err = s.read(func(log *registry.Log) error {
		for _, subject := range subjects {
			if since, err := log.DisputedSince([]trust.Subject{subject}, endOfTime); err != nil {
				return err
			} else if !since.IsZero() {
				events = append(events, statuslog.DisputeEvent(subject, false))
			}
		}

		return nil
	})

	switch {
	case err != nil || (disputed && len(events) > 0):
		return nil, err
	case disputed:
		return []statuslog.Event{statuslog.DisputeEvent(subjects[0], true)}, nil
	}

	return events, nil
}

// correct ensures that the status log names d.Successor as the credential's successor. With
// d.Supersede it appends the missing event.
func (s *Service) correct(ctx context.Context, r *record, d api.Decision) error {
	id := r.Filing.Claim.Identifier
	if d.Successor == id {
		return trust.BadField("successor", "want another credential")
	}

	old, entries, err := s.history(r.Issuer, id)
	if err != nil {
		return err
	}

	successors, _, err := s.history(r.Issuer, d.Successor)
	if err != nil {
		return err
	}

	now := statuslog.Fold(entries, endOfTime)
	switch link := now.Successor; {
	case link != nil && link.Province == s.cfg.Own && slices.Contains(successors, link.Subject):
		return nil
	case link == nil &&
		now.Status == statuslog.StatusSuperseded &&
		slices.Contains(statement.LowerVersions(d.Successor), identifier.Canonical(id)):
		return nil // stating the successor has superseded it
	case now.Final:
		return trust.Refuse(state.Conflict, "the credential is already %s, without this successor", now.Status)
	case !d.Supersede:
		return trust.Refuse(
			state.Conflict,
			"set supersede, or first log the status superseded with the successor's subject %s",
			successors[0],
		)
	}

	events, _, err := statement.Expand([]statement.Statement{{
		Identifier: id,
		Event: statuslog.Event{
			Kind:      statuslog.KindCredential,
			Subject:   old[0],
			Status:    statuslog.StatusSuperseded,
			Successor: &statuslog.Link{Province: s.cfg.Own, Subject: successors[0]},
		},
	}}, namedStates{s, r.Issuer}, s.cfg.Now())
	if err == nil {
		_, err = s.cfg.StatusLog.AppendEventsOnce(ctx, r.Issuer, r.id.String(), events)
	}

	return err
}

// namedStates implements statement.Log for statements about identifiers.
type namedStates struct {
	*Service
	issuer string
}

// Named implements statement.Log.
func (n namedStates) Lookup(name string) (trust.Subject, statuslog.State, error) {
	subjects, entries, err := n.history(n.issuer, name)
	if err != nil {
		return trust.Subject{}, statuslog.State{}, err
	}

	return subjects[0], statuslog.Fold(entries, endOfTime), nil
}

// State implements statement.Log. Only a file needs it.
func (namedStates) State(trust.Subject) (statuslog.State, error) {
	return statuslog.State{}, errors.ErrUnsupported
}

// history returns the events of a credential and its subjects, starting with the one for further
// events.
func (s *Service) history(issuer, id string) (subjects []trust.Subject, entries []statuslog.Entry, err error) {
	if subjects, err = s.subjects(id); err != nil {
		return nil, nil, err
	}

	err = s.read(func(log *registry.Log) (err error) {
		entries, err = log.Events(issuer, statuslog.KindCredential, subjects...)
		return err
	})

	if len(entries) > 0 {
		subjects = slices.Insert(subjects, 0, entries[len(entries)-1].Subject)
	}

	return subjects, entries, err
}

// read calls f with the own status log, if it is complete.
func (s *Service) read(f func(*registry.Log) error) (err error) {
	s.cfg.Registry.Read(func(v *registry.View, store registry.StatusReader) {
		var log registry.Log
		if log, err = v.OpenLog(store, s.cfg.Own, s.cfg.Now(), nil); err == nil {
			err = f(&log)
		}
	})

	return err
}
