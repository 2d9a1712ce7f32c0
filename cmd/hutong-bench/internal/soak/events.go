package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const (
	faultEvery = 9 // days
	faultLasts = 2 // days
	lossLasts  = maxHeadDays + 3
)

// nextFormat is the format version that the soak puts in force. It has the rules of the newest real
// one.
const nextFormat = national.NewestFormat + 1

// A fault is a node that is dead or frozen.
type fault struct {
	until int // day
	mend  func() error
}

// injectFault kills or freezes a node of each province in turn. Two of three victims are leaders.
func (w *world) injectFault(ctx context.Context) error {
	if f := w.fault; f != nil && w.today >= f.until {
		w.fault = nil
		return f.mend()
	}

	if w.today%faultEvery != faultEvery-1 {
		return nil
	}

	w.faults++
	m := w.up()[w.faults%len(w.up())]
	leader, err := m.cluster().WaitForLeader(ctx)
	if err != nil {
		return err
	}

	role := "leader"
	i := slices.Index(m.cluster().Nodes, leader)
	if w.faults%3 == 0 {
		role = "follower"
		i = (i + 1) % len(m.servers)
	}

	s := m.servers[i]
	w.withdraw(s)
	if m == w.members[0] || w.faults%4 == 0 {
		w.fault = &fault{w.today + faultLasts, s.thaw}
		w.report.count(w.report.Done, "fault: "+role+" frozen", 1)
		return s.freeze()
	}

	w.fault = &fault{w.today + faultLasts, s.start}
	w.report.count(w.report.Done, "fault: "+role+" killed", 1)
	return s.Kill()
}

// A project runs on the first working day without a fault, from its day on.
type project struct {
	day  int
	name string
	run  func(context.Context) error
}

func (w *world) projects() []project {
	at := func(percent int) int { return w.Days * percent / 100 }
	return []project{
		{at(5), "upgrade of one node in three", func(ctx context.Context) error { return w.upgrade(ctx, 0) }},
		{at(5) + 7, "upgrade of the other nodes", func(ctx context.Context) error { return w.upgrade(ctx, 1, 2) }},
		{at(20), "new format version", w.raiseFormat},
		{at(40), "new epoch of a province", w.newEpoch},
		{at(50), "loss of a cluster with its disks", w.lose},
		{0, "restore from the last backup", w.restore}, // lose sets the day
	}
}

func (w *world) runProject(ctx context.Context) error {
	if len(w.plan) == 0 || w.today < w.plan[0].day || !working(w.today) || w.fault != nil {
		return nil
	}

	p := w.plan[0]
	w.plan = w.plan[1:]
	w.Progress(fmt.Sprintf("day %d: %s", w.today, p.name))
	if err := each(ctx, p.run, w.settle); err != nil {
		return fmt.Errorf("%s: %w", p.name, err)
	}

	w.change(func() {
		for _, m := range w.up() {
			m.lostOn = 0
			m.recovering = false
		}
	})

	w.report.count(w.report.Done, p.name, 1)
	return nil
}

// upgrade restarts the given nodes of each old cluster with support for nextFormat, one at a time.
func (w *world) upgrade(ctx context.Context, nodes ...int) error {
	for _, i := range nodes {
		err := localnet.Parallel(w.members[1:], func(m *member) error {
			s := m.servers[i]
			w.withdraw(s)
			s.old = false
			return errors.Join(s.Stop(), s.start())
		})
		if err != nil {
			return err
		}

		if err := w.settle(ctx); err != nil {
			return err
		}
	}

	return nil
}

func (w *world) raiseFormat(ctx context.Context) error {
	if err := w.coordinator.RaiseFormatVersion(nextFormat, nil, w.now()); err != nil {
		return err
	}

	return w.publishNational(ctx)
}

func (w *world) newEpoch(ctx context.Context) error {
	m := w.members[1]
	log := m.servers[0].province(m.Code).Log
	_, err := w.coordinator.StartEpoch(m.Code, national.LogState{Size: log.Size, Root: log.Root}, w.now())
	if err != nil {
		return err
	}

	w.change(func() { m.recovering = true })
	if err := w.publishNational(ctx); err != nil {
		return err
	}

	if err := m.cluster().PublishNational(ctx, w.coordinator.LastPublished().Raw); err != nil {
		return err
	}

	return w.publishList(ctx, m)
}

// lose destroys a cluster. It first publishes a trust list, which the backup lacks and which
// outlasts the loss.
func (w *world) lose(ctx context.Context) error {
	m := w.members[2]
	if err := errors.Join(w.publishList(ctx, m), w.settle(ctx)); err != nil {
		return err
	}

	w.change(func() { m.lostOn = w.today })
	w.plan[0].day = w.today + lossLasts
	return localnet.Parallel(m.servers, func(s *server) error {
		w.withdraw(s)
		return errors.Join(s.Kill(), os.RemoveAll(s.DataDir()))
	})
}

func (w *world) restore(context.Context) error {
	m := w.members[2]
	w.change(func() {
		m.recovering = true
		m.written = 0
	})

	return localnet.Parallel(m.servers, func(s *server) error {
		cfg, err := config.Load(s.ConfigFile)
		if err != nil {
			return err
		}

		cfg.Keys.Passphrase = s.Config.Keys.Passphrase
		_, err = node.Restore(cfg, bytes.NewReader(m.backup), repair.RestoreOptions{}, slog.New(slog.DiscardHandler))
		if err != nil {
			return err
		}

		return s.start()
	})
}
