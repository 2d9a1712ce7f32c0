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

// A held is a credential and the truth about it.
type held struct {
	from    *member
	text    string
	subject trust.Subject
	expires trust.Time
	forged  bool
	// Guarded by world.mu. They differ while a change spreads, and either is then right.
	status, next statuslog.Status
}

// results returns the right results for c at the time now of the given day.
func (c *held) results(today int, now trust.Time) (right []verdict.Result) {
	lost := c.from.lostOn > 0 && today-c.from.lostOn >= maxHeadDays
	if lost || c.from.recovering {
		right = append(right, verdict.Indeterminate)
	}

	for _, status := range []statuslog.Status{c.status, c.next} {
		switch {
		case c.forged || now > c.expires || status != statuslog.StatusValid:
			right = append(right, verdict.Invalid)
		case !lost || c.from.recovering || today-c.from.lostOn == maxHeadDays: // the head turns stale during that day
			right = append(right, verdict.Valid)
		}
	}

	return right
}

// verify shows c to a random serving node of a province, if it has one. Any error of that node
// fails the run.
func (w *world) verify(ctx context.Context, c *held, at *member) error {
	w.mu.RLock()
	defer w.mu.RUnlock()

	serving := slices.DeleteFunc(slices.Clone(at.servers), func(s *server) bool { return !s.serving })
	if len(serving) == 0 {
		return nil
	}

	s := pick(serving)
	v, err := s.Client.Verify(ctx, verdict.Request{Credential: c.text})
	if err != nil {
		return fmt.Errorf("verifying at %s: %w", s.Name, err)
	}

	if right := c.results(w.today, w.now()); !slices.Contains(right, v.Result) {
		return fmt.Errorf("node %s calls a credential of %s %s, want one of %v: %+v",
			s.Name, c.from.Code, v.Result, right, v.Reasons)
	}

	w.report.count(w.report.Verdicts, string(v.Result), 1)
	return nil
}

func pick[T any](from []T) T { return from[rand.IntN(len(from))] }

// load verifies random credentials of any age until ctx ends or a verdict is wrong.
func (w *world) load(ctx context.Context) error {
	for tick := time.Tick(time.Second / time.Duration(w.Rate)); ctx.Err() == nil; <-tick {
		w.mu.RLock()
		c := pick(w.pool)
		w.mu.RUnlock()
		if err := w.verify(ctx, c, pick(w.members)); err != nil {
			return err
		}
	}

	return nil
}

func (w *world) verifyEverywhere(ctx context.Context, all []*held) error {
	return localnet.Parallel(w.members, func(at *member) error {
		for _, c := range all {
			if err := w.verify(ctx, c, at); err != nil {
				return err
			}
		}

		return nil
	})
}

func (w *world) verifyAll(ctx context.Context) error { return w.verifyEverywhere(ctx, w.pool) }

// changeStatuses does the authorities' work of a day and verifies each changed credential in each
// province. On days off only the first province writes, so the others must sign heads without a change.
func (w *world) changeStatuses(ctx context.Context) error {
	writers := w.up()
	if !working(w.today) {
		writers = writers[:1]
	}

	if err := localnet.Parallel(writers, func(m *member) error { return w.work(ctx, m) }); err != nil {
		return err
	}

	if err := w.settle(ctx); err != nil {
		return err
	}

	var changed []*held
	w.change(func() {
		for _, c := range w.pool {
			if c.status != c.next {
				c.status = c.next
				changed = append(changed, c)
			}
		}
	})

	return w.verifyEverywhere(ctx, changed)
}

// work issues credentials and sends a batch.
func (w *world) work(ctx context.Context, m *member) error {
	// days
	const (
		short = 3
		long  = 3650
	)
	var fresh []*held
	var events []statuslog.Event
	event := func(c *held) statuslog.Event {
		return statuslog.Event{
			Kind:      statuslog.KindCredential,
			Subject:   c.subject,
			Status:    c.next,
			Effective: w.now(),
			Expires:   c.expires,
		}
	}

	for _, kind := range []struct {
		by     *authority.Authority
		days   time.Duration
		status statuslog.Status
	}{
		{m.authority, long, statuslog.StatusValid},
		{m.authority, 1 + rand.N[time.Duration](60), statuslog.StatusValid},
		{m.forger, long, statuslog.StatusValid},
		{m.authority, long, statuslog.StatusRevoked},
		{m.authority, short, statuslog.StatusRevoked},
		{m.authority, long, statuslog.StatusSuspended},
	} {
		// The extra half day puts the expiry inside a step of the clock, where no verification runs.
		c := &held{
			from:    m,
			expires: w.now().Add(kind.days*day + day/2),
			forged:  kind.by == m.forger,
			status:  statuslog.StatusValid,
			next:    kind.status,
		}
		text, handle, err := kind.by.Issue(authority.Claims{Type: credentialType, IssuedAt: w.now(), ExpiresAt: c.expires})
		if err != nil {
			return err
		}

		c.text = text
		c.subject = statuslog.HandleSubject(handle[:])
		fresh = append(fresh, c)
		if kind.status != statuslog.StatusValid {
			events = append(events, event(c))
		}
	}

	for range w.Events {
		handle := authority.NewHandle()
		events = append(events, event(&held{
			subject: statuslog.HandleSubject(handle[:]),
			next:    statuslog.StatusRevoked,
			expires: w.now().Add(short * day),
		}))
	}

	w.change(func() {
		w.pool = append(w.pool, fresh...)
		if m.suspended = append(m.suspended, fresh[len(fresh)-1]); len(m.suspended) > short {
			m.suspended[0].next = statuslog.StatusValid
			events = append(events, event(m.suspended[0]))
			m.suspended = m.suspended[1:]
		}
	})

	return w.push(ctx, m, events)
}

// push sends a batch to any node, and repeats it while the cluster is unavailable.
func (w *world) push(ctx context.Context, m *member, events []statuslog.Event) error {
	err := w.retry(ctx, "a leader in "+string(m.Code), func(ctx context.Context) error {
		_, err := m.cluster().Leader(ctx)
		return err
	})
	if err != nil {
		return err
	}

	_, err = m.authority.Push(events, w.now(), func(signed []byte) error {
		return authority.ToSendError(w.retry(ctx, "a receipt of "+string(m.Code), func(ctx context.Context) error {
			receipt, err := pick(m.awake()).Client.PushBatch(ctx, m.token, signed)
			p, ok := errors.AsType[*client.ProblemError](err)
			if ok && p.Status < http.StatusInternalServerError && !client.IsBusy(err) {
				return localnet.Permanent(err)
			}

			m.written = receipt.Index
			return err
		}))
	})

	w.report.count(w.report.Done, doneEvents, len(events))
	return err
}
