// Package soak finds problems that appear only with time: an expiry that nobody was warned of, or
// memory and disk that grow without bound. It runs a federation of real processes under load and
// advances their clocks day by day, with faults, restarts and renewals on the way. It checks every
// verdict, every warning and the nodes' use of resources. TestSoak runs it, and
// docs/evidence/tests.md describes it.
package soak

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/base/expiry"
)

// Options configure a run.
type Options struct {
	// Binary is a program that calls Serve if its first argument is NodeCommand.
	Binary string
	// Dir receives keys, data, logs and profiles.
	Dir string
	// Provinces is the number of provinces, from 3 to 5. Each has three nodes.
	Provinces int
	// Days is the number of simulated days, from 40 to 700.
	Days int
	// MinDayDuration is the minimum real time that a simulated day takes.
	MinDayDuration time.Duration
	// VerifyRate is the number of verifications per real second.
	VerifyRate int
	// EventsPerDay is the number of additional revocations in a province each day. Their
	// credentials expire soon and are never presented.
	EventsPerDay int
	Progress     func(string)
}

func (o Options) validate() error {
	for _, option := range []struct {
		name            string
		value, min, max int
	}{
		{"provinces", o.Provinces, 3, len(provinceCodes)},
		{"days", o.Days, 40, 700},
		{"verifications per second", o.VerifyRate, 1, 10_000},
		{"events per day", o.EventsPerDay, 0, 4000},
	} {
		if option.value < option.min || option.value > option.max {
			return fmt.Errorf("the number of %s is %d, must be between %d and %d",
				option.name, option.value, option.min, option.max)
		}
	}

	return nil
}

// Run runs the soak. It returns an error at the first wrong verdict, missed deadline or failed
// operation. Report.Err judges the growth.
func Run(ctx context.Context, opts Options) (_ *Report, err error) {
	if err := opts.validate(); err != nil {
		return nil, err
	}

	startedAt := time.Now()
	w := &world{Options: opts, daysDue: map[expiringItem]int{}, report: newReport(opts)}
	if w.clock, err = openClock(opts.Dir); err != nil {
		return nil, err
	}

	defer w.clock.Close()
	defer func() { err = errors.Join(err, w.close()) }()

	if err := w.createFederation(ctx); err != nil {
		return nil, fmt.Errorf("founding the federation: %w", err)
	}

	ctx, stop := context.WithCancelCause(ctx)
	var loadGroup sync.WaitGroup
	defer loadGroup.Wait()
	defer stop(nil)

	loadGroup.Go(func() { stop(w.runLoad(ctx)) })
	w.plannedEvents = w.planEvents()
	for today := 1; today <= opts.Days; today++ {
		if err := w.runDay(ctx, today); err != nil {
			if cause := context.Cause(ctx); cause != nil {
				err = cause
			}

			return nil, fmt.Errorf("day %d: %w", today, err)
		}
	}

	if len(w.plannedEvents) > 0 {
		return nil, fmt.Errorf("no working day was left for %s", w.plannedEvents[0].name)
	}

	// createFederation has backdated these items.
	for _, kind := range []expiry.Kind{expiry.KindAnchor, expiry.KindClusterCertificate} {
		if w.report.Done["renewal: "+string(kind)] == 0 {
			return nil, fmt.Errorf("no %s became due, so its renewal was not tested", kind)
		}
	}

	if err := w.verifyAll(ctx); err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}

		return nil, fmt.Errorf("after the last day: %w", err)
	}

	w.report.finish(time.Since(startedAt))
	return w.report, nil
}

// runDay runs one day. The day lasts until all running nodes agree, so a slow machine makes the run
// longer and changes no result.
func (w *world) runDay(ctx context.Context, today int) (err error) {
	dayEndsAt := time.Now().Add(w.MinDayDuration)
	w.withLock(func() {
		w.today = today
		err = w.clock.setBack(w.Days - today)
	})
	if err != nil {
		return err
	}

	err = runSteps(
		ctx,
		w.injectFault,
		w.changeStatuses,
		w.renewDueItems,
		w.runPlannedEvent,
		w.runNightlyJobs,
		w.sampleResources,
	)
	if err != nil {
		return err
	}

	return delay.Sleep(ctx, time.Until(dayEndsAt))
}

// runSteps runs the steps in order until one fails.
func runSteps(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}

	return nil
}
