// Package soak finds faults that appear only with time: an expiry that nobody was warned of, or
// memory and disk that grow without bound. It runs a federation of real processes under load and
// advances their clocks day by day, with faults, upgrades and renewals on the way. It checks every
// verdict, every warning and the nodes' use of resources. docs/evidence/faults.md has the results.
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
	// a program whose command soak-node calls Serve
	Binary string
	// receives keys, data, logs and profiles
	Dir string
	// 3 to 5, of three nodes each
	Provinces int
	// 40 to 700
	Days int
	// least real time for a day
	Day time.Duration
	// verifications per real second
	Rate int
	// further revocations in a province each day; their credentials expire soon and are never shown
	Events   int
	Progress func(string)
}

func (o Options) check() error {
	if o.Provinces < 3 || o.Provinces > len(codes) || o.Days < 40 || o.Days > 700 || o.Rate < 1 || o.Rate > 10_000 {
		return fmt.Errorf("--provinces %d, --days %d and --rate %d, want 3 to 5, 40 to 700 and 1 to 10000",
			o.Provinces, o.Days, o.Rate)
	}

	if o.Events < 0 || o.Events > 4000 {
		return fmt.Errorf("--events %d, want 0 to 4000", o.Events)
	}

	return nil
}

// Run runs the soak. It returns an error at the first wrong verdict, missed deadline or failed
// operation. Report.Err judges the growth.
func Run(ctx context.Context, o Options) (_ *Report, err error) {
	if err := o.check(); err != nil {
		return nil, err
	}

	started := time.Now()
	w := &world{Options: o, due: map[item]int{}, report: newReport(o)}
	if w.clock, err = openClock(o.Dir); err != nil {
		return nil, err
	}

	defer w.clock.Close()
	defer func() { err = errors.Join(err, w.close()) }()

	if err := w.found(ctx); err != nil {
		return nil, fmt.Errorf("founding the federation: %w", err)
	}

	ctx, stop := context.WithCancelCause(ctx)
	var load sync.WaitGroup
	defer load.Wait()
	defer stop(nil)

	load.Go(func() { stop(w.load(ctx)) })
	w.plan = w.projects()
	for today := 1; today <= o.Days; today++ {
		if err := w.live(ctx, today); err != nil {
			if cause := context.Cause(ctx); cause != nil {
				err = cause
			}

			return nil, fmt.Errorf("day %d: %w", today, err)
		}
	}

	if len(w.plan) > 0 {
		return nil, fmt.Errorf("no working day was left for %s", w.plan[0].name)
	}

	for _, kind := range []expiry.Kind{expiry.Anchor, expiry.ClusterCertificate} { // the founding has dated them back
		if w.report.Done["renewal: "+string(kind)] == 0 {
			return nil, fmt.Errorf("no %s became due, so its renewal was not tried", kind)
		}
	}

	if err := w.verifyAll(ctx); err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}

		return nil, fmt.Errorf("after the last day: %w", err)
	}

	w.report.finish(time.Since(started))
	return w.report, nil
}

// live runs one day. The day lasts until all running nodes agree, so a slow machine makes the run
// longer and changes no result.
func (w *world) live(ctx context.Context, today int) (err error) {
	evening := time.Now().Add(w.Day)
	w.change(func() {
		w.today = today
		err = w.clock.setBack(w.Days - today)
	})
	if err != nil {
		return err
	}

	err = each(ctx, w.injectFault, w.changeStatuses, w.watchDeadlines, w.runProject, w.nightJobs, w.sample)
	if err != nil {
		return err
	}

	return delay.Sleep(ctx, time.Until(evening))
}

// each runs the steps in order until one fails.
func each(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}

	return nil
}
