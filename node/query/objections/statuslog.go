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

// endOfTime is used in place of the current time, so as to include events from a leader whose clock
// was ahead.
const endOfTime trust.Time = math.MaxInt64

var errNoSubjectKey = trust.Refuse(trust.NotReady,
	"the trust list has no subject key, or this node is missing one of the subject keys")

// credentialSubjects returns the subjects of a credential, starting with the subject to use for its
// first event.
func (s *Service) credentialSubjects(credentialID string) ([]trust.Subject, error) {
	localProvince := s.cfg.Registry.View().Provinces[s.cfg.LocalProvince]
	if localProvince == nil || localProvince.List == nil {
		return nil, errNoSubjectKey
	}

	subjects, missingKeys := localProvince.Subjects(s.cfg.SubjectKeys, credentialID)
	if missingKeys != 0 || len(subjects) == 0 {
		return nil, errNoSubjectKey
	}

	return subjects, nil
}

// syncDisputeFlag brings the status log into line with the objections to one credential. A
// concurrent decision leaves FlagPending set, because it changes the record's revision.
//
// A restore may have lost later decisions on an objection, or whole objections, even though their
// flags were recovered. An objection that predates the last recovery therefore does not change any
// flag until an officer acts on it.
func (s *Service) syncDisputeFlag(ctx context.Context, records []*record) error {
	lossReport := s.cfg.Registry.View().LossReport
	reliableRecords := slices.DeleteFunc(slices.Clone(records), func(r *record) bool {
		return lossReport != nil && r.ChangedAt < lossReport.Finished
	})

	isDisputingRecord := func(r *record) bool { return marksCredentialDisputed(r.state()) }
	isDisputed := slices.ContainsFunc(records, isDisputingRecord)
	events, err := s.missingDisputeEvents(records[0].Filing.Claim.Identifier, isDisputed)
	isUnreliable := len(reliableRecords) == 0 ||
		(isDisputed && !slices.ContainsFunc(reliableRecords, isDisputingRecord))
	if len(events) > 0 && isUnreliable {
		return nil
	}

	if err == nil && len(events) > 0 {
		// Appending the same flag twice has no effect.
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

// missingDisputeEvents returns the events needed to make the status log match isDisputed. A dispute
// is settled under the subject that carries the flag, which may be derived from an earlier subject
// key.
func (s *Service) missingDisputeEvents(credentialID string, isDisputed bool) (events []statuslog.Event, _ error) {
	subjects, err := s.credentialSubjects(credentialID)
	if err != nil {
		return nil, err
	}

	err = s.readLocalLog(func(log *registry.Log) error {
		for _, subject := range subjects {
			if disputedAt, err := log.DisputedSince([]trust.Subject{subject}, endOfTime); err != nil {
				return err
			} else if !disputedAt.IsZero() {
				events = append(events, statuslog.DisputeEvent(subject, false))
			}
		}

		return nil
	})

	switch {
	case err != nil || (isDisputed && len(events) > 0):
		return nil, err
	case isDisputed:
		return []statuslog.Event{statuslog.DisputeEvent(subjects[0], true)}, nil
	}

	return events, nil
}

// ensureSuperseded ensures that the status log names decision.Successor as the credential's
// successor. If decision.Supersede is set, it appends the missing event.
func (s *Service) ensureSuperseded(ctx context.Context, r *record, decision api.Decision) error {
	credentialID := r.Filing.Claim.Identifier
	if decision.Successor == credentialID {
		return trust.BadField("successor", "must be a different credential")
	}

	oldSubjects, entries, err := s.credentialHistory(r.Issuer, credentialID)
	if err != nil {
		return err
	}

	successorSubjects, _, err := s.credentialHistory(r.Issuer, decision.Successor)
	if err != nil {
		return err
	}

	currentState := statuslog.Fold(entries, endOfTime)
	switch successorLink := currentState.Successor; {
	case successorLink != nil &&
		successorLink.Province == s.cfg.LocalProvince &&
		slices.Contains(successorSubjects, successorLink.Subject):
		return nil
	case successorLink == nil &&
		currentState.Status == statuslog.StatusSuperseded &&
		slices.Contains(statement.LowerVersions(decision.Successor), identifier.Canonical(credentialID)):
		return nil // a statement about the successor has already superseded the credential
	case currentState.IsFinal:
		return trust.Refuse(state.Conflict, "the credential is already %s and does not have this successor",
			currentState.Status)
	case !decision.Supersede:
		return trust.Refuse(state.Conflict,
			"the credential is not superseded yet; set supersede, or first log the status superseded with the successor's subject %s",
			successorSubjects[0])
	}

	events, _, err := statement.Expand([]statement.Statement{{
		Identifier: credentialID,
		Event: statuslog.Event{
			Kind:      statuslog.KindCredential,
			Subject:   oldSubjects[0],
			Status:    statuslog.StatusSuperseded,
			Successor: &statuslog.Link{Province: s.cfg.LocalProvince, Subject: successorSubjects[0]},
		},
	}}, statementLog{s, r.Issuer}, s.cfg.Now())
	if err != nil {
		return err
	}

	_, err = s.cfg.StatusLog.AppendEventsOnce(ctx, r.Issuer, r.id.String(), events)
	return err
}

// statementLog implements statement.Log for statements about identifiers.
type statementLog struct {
	*Service
	issuer string
}

// Lookup implements statement.Log.
func (l statementLog) Lookup(name string) (trust.Subject, statuslog.State, error) {
	subjects, entries, err := l.credentialHistory(l.issuer, name)
	if err != nil {
		return trust.Subject{}, statuslog.State{}, err
	}

	return subjects[0], statuslog.Fold(entries, endOfTime), nil
}

// State implements statement.Log. It is needed only for statements about files.
func (statementLog) State(trust.Subject) (statuslog.State, error) {
	return statuslog.State{}, errors.ErrUnsupported
}

// credentialHistory returns the subjects and events of a credential. The first subject is the one
// to use for new events.
func (s *Service) credentialHistory(
	issuer, credentialID string,
) (subjects []trust.Subject, entries []statuslog.Entry, err error) {
	if subjects, err = s.credentialSubjects(credentialID); err != nil {
		return nil, nil, err
	}

	err = s.readLocalLog(func(log *registry.Log) (err error) {
		entries, err = log.Events(issuer, statuslog.KindCredential, subjects...)
		return err
	})

	if len(entries) > 0 {
		subjects = slices.Insert(subjects, 0, entries[len(entries)-1].Subject)
	}

	return subjects, entries, err
}

// readLocalLog calls f with the local status log, provided that the log is complete.
func (s *Service) readLocalLog(f func(*registry.Log) error) (err error) {
	s.cfg.Registry.Read(func(v *registry.View, store registry.StatusReader) {
		var log registry.Log
		if log, err = v.OpenLog(store, s.cfg.LocalProvince, s.cfg.Now(), nil); err == nil {
			err = f(&log)
		}
	})

	return err
}
