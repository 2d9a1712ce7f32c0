package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A trackedCredential is a credential together with its true state.
type trackedCredential struct {
	home      *member
	text      string
	subject   trust.Subject
	expiresAt trust.Time
	isForged  bool
	// status and nextStatus are guarded by world.mu. They differ while a change propagates, and
	// either is then correct. status is zero until the credential's first event has propagated.
	status, nextStatus statuslog.Status
}

// allowedResults returns the results that are correct for the credential at time now on the given
// day.
func (c *trackedCredential) allowedResults(today int, now trust.Time) (results []verdict.Result) {
	isHeadStale := c.home.lostOnDay > 0 && today-c.home.lostOnDay >= maxHeadAgeDays
	if isHeadStale || c.home.isRecovering {
		results = append(results, verdict.Indeterminate)
	}

	for _, status := range []statuslog.Status{c.status, c.nextStatus} {
		switch {
		case status == 0 && !c.isForged:
			results = append(results, verdict.Indeterminate) // not listed
		case c.isForged || now > c.expiresAt || status != statuslog.StatusValid:
			results = append(results, verdict.Invalid)
		case !isHeadStale || c.home.isRecovering || today-c.home.lostOnDay == maxHeadAgeDays:
			// The head turns stale during that day.
			results = append(results, verdict.Valid)
		}
	}

	return results
}

// verify presents credential to a random serving node of verifier, if there is one. Any error from
// that node fails the run.
func (w *world) verify(ctx context.Context, credential *trackedCredential, verifier *member) error {
	w.mu.RLock()
	defer w.mu.RUnlock()

	candidates := slices.DeleteFunc(slices.Clone(verifier.servers), func(s *server) bool { return !s.isServing })
	if len(candidates) == 0 {
		return nil
	}

	s := pickRandom(candidates)
	v, err := s.Client.Verify(ctx, verdict.Request{Credential: credential.text})
	if err != nil {
		return fmt.Errorf("verifying at %s: %w", s.Name, err)
	}

	if allowedResults := credential.allowedResults(w.today, w.now()); !slices.Contains(allowedResults, v.Result) {
		return fmt.Errorf("node %s judged a credential of %s as %s, expected one of %v: %+v",
			s.Name, credential.home.Code, v.Result, allowedResults, v.Reasons)
	}

	w.report.addCount(w.report.Verdicts, string(v.Result), 1)
	return nil
}

func pickRandom[T any](items []T) T { return items[rand.IntN(len(items))] }

// runLoad verifies random credentials of any age until ctx is done or a verdict is wrong.
func (w *world) runLoad(ctx context.Context) error {
	for tick := time.Tick(time.Second / time.Duration(w.VerifyRate)); ctx.Err() == nil; <-tick {
		w.mu.RLock()
		c := pickRandom(w.credentials)
		w.mu.RUnlock()
		if err := w.verify(ctx, c, pickRandom(w.members)); err != nil {
			return err
		}
	}

	return nil
}

func (w *world) verifyEverywhere(ctx context.Context, credentials []*trackedCredential) error {
	return localnet.Parallel(w.members, func(verifier *member) error {
		for _, c := range credentials {
			if err := w.verify(ctx, c, verifier); err != nil {
				return err
			}
		}

		return nil
	})
}

func (w *world) verifyAll(ctx context.Context) error { return w.verifyEverywhere(ctx, w.credentials) }

// changeStatuses does the authorities' work of a day and verifies each changed credential in each
// province. On days off only the first province writes, so the others must sign heads without a change.
func (w *world) changeStatuses(ctx context.Context) error {
	writers := w.liveMembers()
	if !isWorkingDay(w.today) {
		writers = writers[:1]
	}

	if err := localnet.Parallel(writers, func(m *member) error { return w.issueAndPush(ctx, m) }); err != nil {
		return err
	}

	if err := w.waitForAgreement(ctx); err != nil {
		return err
	}

	var changedCredentials []*trackedCredential
	w.withLock(func() {
		for _, c := range w.credentials {
			if c.status != c.nextStatus {
				c.status = c.nextStatus
				changedCredentials = append(changedCredentials, c)
			}
		}
	})

	return w.verifyEverywhere(ctx, changedCredentials)
}

// issueAndPush issues credentials and sends a batch.
func (w *world) issueAndPush(ctx context.Context, m *member) error {
	// Lifetimes of credentials.
	const (
		shortDays = 3
		longDays  = 3650
	)
	var newCredentials []*trackedCredential
	var events []statuslog.Event
	newEvent := func(c *trackedCredential) statuslog.Event {
		return statuslog.Event{
			Kind:      statuslog.KindCredential,
			Subject:   c.subject,
			Status:    c.nextStatus,
			Effective: w.now(),
			Expires:   c.expiresAt,
		}
	}

	for _, kind := range []struct {
		issuer *authority.Authority
		days   time.Duration
		status statuslog.Status
	}{
		{m.authority, longDays, statuslog.StatusValid},
		{m.authority, 1 + rand.N[time.Duration](60), statuslog.StatusValid},
		{m.forger, longDays, statuslog.StatusValid},
		{m.authority, longDays, statuslog.StatusRevoked},
		{m.authority, shortDays, statuslog.StatusRevoked},
		{m.authority, longDays, statuslog.StatusSuspended},
	} {
		// The extra half day puts the expiry inside a step of the clock, where no verification runs.
		credential := &trackedCredential{
			home:       m,
			expiresAt:  w.now().Add(kind.days*day + day/2),
			isForged:   kind.issuer == m.forger,
			nextStatus: kind.status,
		}
		text, handle, err := kind.issuer.Issue(
			authority.Claims{Type: credentialType, IssuedAt: w.now(), ExpiresAt: credential.expiresAt},
		)
		if err != nil {
			return err
		}

		credential.text = text
		credential.subject = statuslog.HandleSubject(handle[:])
		newCredentials = append(newCredentials, credential)
		if kind.status != statuslog.StatusValid {
			events = append(events, newEvent(credential))
		} else if !credential.isForged {
			listing := newEvent(credential)
			listing.Effective = statuslog.MinEffectiveTime
			events = append(events, listing)
		}
	}

	for range w.EventsPerDay {
		handle := authority.NewHandle()
		events = append(events, newEvent(&trackedCredential{
			subject:    statuslog.HandleSubject(handle[:]),
			nextStatus: statuslog.StatusRevoked,
			expiresAt:  w.now().Add(shortDays * day),
		}))
	}

	w.withLock(func() {
		w.credentials = append(w.credentials, newCredentials...)
		m.suspendedCredentials = append(m.suspendedCredentials, newCredentials[len(newCredentials)-1])
		if len(m.suspendedCredentials) > shortDays {
			m.suspendedCredentials[0].nextStatus = statuslog.StatusValid
			events = append(events, newEvent(m.suspendedCredentials[0]))
			m.suspendedCredentials = m.suspendedCredentials[1:]
		}
	})

	return w.pushBatch(ctx, m, events)
}

// pushBatch sends a batch to a random node, and retries while the cluster is unavailable.
func (w *world) pushBatch(ctx context.Context, m *member, events []statuslog.Event) error {
	err := w.retry(ctx, "a leader in "+string(m.Code), func(ctx context.Context) error {
		_, err := m.cluster().Leader(ctx)
		return err
	})
	if err != nil {
		return err
	}

	_, err = m.authority.Push(events, w.now(), func(signedBatch []byte) error {
		return authority.ToSendError(w.retry(ctx, "a receipt from "+string(m.Code), func(ctx context.Context) error {
			receipt, err := pickRandom(m.liveServers()).Client.PushBatch(ctx, m.authorityToken, signedBatch)
			problem, ok := errors.AsType[*client.ProblemError](err)
			if ok && problem.Status < http.StatusInternalServerError && !client.IsBusy(err) {
				return localnet.Permanent(err)
			}

			m.lastReceiptIndex = receipt.Index
			return err
		}))
	})

	w.report.addCount(w.report.Done, statusEventsRow, len(events))
	return err
}
