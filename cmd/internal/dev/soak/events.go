package soak

import (
	"bytes"
	"context"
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
	faultIntervalDays = 9
	faultDurationDays = 2
	lossDurationDays  = maxHeadAgeDays + 3
)

// A fault is a node that is dead or frozen.
type fault struct {
	endDay int
	revert func() error
}

// injectFault kills or freezes a node of each province in turn. Two of three victims are leaders.
func (w *world) injectFault(ctx context.Context) error {
	if f := w.activeFault; f != nil && w.today >= f.endDay {
		w.activeFault = nil
		return f.revert()
	}

	if w.today%faultIntervalDays != faultIntervalDays-1 {
		return nil
	}

	w.faultCount++
	target := w.liveMembers()[w.faultCount%len(w.liveMembers())]
	leader, err := target.cluster().WaitForLeader(ctx)
	if err != nil {
		return err
	}

	role := "leader"
	i := slices.Index(target.cluster().Nodes, leader)
	if w.faultCount%3 == 0 {
		role = "follower"
		i = (i + 1) % len(target.servers)
	}

	victim := target.servers[i]
	w.drain(victim)
	if target == w.members[0] || w.faultCount%4 == 0 {
		w.activeFault = &fault{w.today + faultDurationDays, victim.unfreeze}
		w.report.addCount(w.report.Done, "fault: "+role+" frozen", 1)
		return victim.freeze()
	}

	w.activeFault = &fault{w.today + faultDurationDays, victim.start}
	w.report.addCount(w.report.Done, "fault: "+role+" killed", 1)
	return victim.Kill()
}

// A plannedEvent runs on the first working day without a fault, on or after earliestDay.
type plannedEvent struct {
	earliestDay int
	name        string
	run         func(context.Context) error
}

func (w *world) planEvents() []plannedEvent {
	dayAtPercent := func(percent int) int { return w.Days * percent / 100 }
	return []plannedEvent{
		{
			dayAtPercent(5),
			"restart of one node in three",
			func(ctx context.Context) error { return w.restartNodes(ctx, 0) },
		},
		{
			dayAtPercent(5) + 7,
			"restart of the other nodes",
			func(ctx context.Context) error { return w.restartNodes(ctx, 1, 2) },
		},
		{dayAtPercent(40), "new epoch of a province", w.startNewEpoch},
		{dayAtPercent(50), "loss of a cluster with its disks", w.destroyCluster},
		{0, "restore from the last backup", w.restoreCluster}, // destroyCluster sets the day
	}
}

func (w *world) runPlannedEvent(ctx context.Context) error {
	if len(w.plannedEvents) == 0 || w.today < w.plannedEvents[0].earliestDay || !isWorkingDay(w.today) ||
		w.activeFault != nil {
		return nil
	}

	event := w.plannedEvents[0]
	w.plannedEvents = w.plannedEvents[1:]
	w.Progress(fmt.Sprintf("day %d: %s", w.today, event.name))
	if err := runSteps(ctx, event.run, w.waitForAgreement); err != nil {
		return fmt.Errorf("%s: %w", event.name, err)
	}

	w.withLock(func() {
		for _, m := range w.liveMembers() {
			m.lostOnDay = 0
			m.isRecovering = false
		}
	})

	w.report.addCount(w.report.Done, event.name, 1)
	return nil
}

// restartNodes restarts the given nodes of each cluster but the first, one at a time.
func (w *world) restartNodes(ctx context.Context, nodeIndexes ...int) error {
	for _, i := range nodeIndexes {
		err := localnet.Parallel(w.members[1:], func(m *member) error {
			s := m.servers[i]
			w.drain(s)
			if err := s.Stop(); err != nil {
				return err
			}

			return s.start()
		})
		if err != nil {
			return err
		}

		if err := w.waitForAgreement(ctx); err != nil {
			return err
		}
	}

	return nil
}

func (w *world) startNewEpoch(ctx context.Context) error {
	m := w.members[1]
	log := m.servers[0].provinceState(m.Code).Log
	_, err := w.coordinator.StartEpoch(m.Code, national.LogState{Size: log.Size, Root: log.Root}, w.now())
	if err != nil {
		return err
	}

	w.withLock(func() { m.isRecovering = true })
	if err := w.publishNationalList(ctx); err != nil {
		return err
	}

	if err := m.cluster().PublishNational(ctx, w.coordinator.LastPublished().Raw); err != nil {
		return err
	}

	return w.publishTrustList(ctx, m)
}

// destroyCluster destroys a cluster. It first publishes a trust list, which is missing from the
// backup and outlasts the loss.
func (w *world) destroyCluster(ctx context.Context) error {
	m := w.members[2]
	if err := w.publishTrustList(ctx, m); err != nil {
		return err
	}

	if err := w.waitForAgreement(ctx); err != nil {
		return err
	}

	w.withLock(func() { m.lostOnDay = w.today })
	w.plannedEvents[0].earliestDay = w.today + lossDurationDays
	return localnet.Parallel(m.servers, func(s *server) error {
		w.drain(s)
		if err := s.Kill(); err != nil {
			return err
		}

		return os.RemoveAll(s.DataDir())
	})
}

func (w *world) restoreCluster(context.Context) error {
	m := w.members[2]
	w.withLock(func() {
		m.isRecovering = true
		m.lastReceiptIndex = 0
	})

	return localnet.Parallel(m.servers, func(s *server) error {
		cfg, err := config.Load(s.ConfigFile)
		if err != nil {
			return err
		}

		cfg.Keys.Passphrase = s.Config.Keys.Passphrase
		_, err = node.Restore(
			cfg,
			bytes.NewReader(m.lastBackup),
			repair.RestoreOptions{},
			slog.New(slog.DiscardHandler),
		)
		if err != nil {
			return err
		}

		return s.start()
	})
}
