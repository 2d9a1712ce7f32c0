//go:build release

package benchmarks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/localnet"
)

// An attack is an input that can be sent once.
type attack struct {
	size int // in bytes
	send func(context.Context) (outcome string, err error)
}

// run sends the attack and checks its outcome. An input that is rejected earlier than intended costs
// the cluster little, and would give a result that looks good.
func (a attack) run(ctx context.Context, wantOutcome string) error {
	outcome, err := a.send(ctx)
	if problem, ok := errors.AsType[*client.ProblemError](err); ok {
		outcome = problem.Code
	} else if err != nil {
		return err
	}

	if outcome != wantOutcome {
		return fmt.Errorf("%w: outcome = %q, want %q", errWrongResult, outcome, wantOutcome)
	}

	return nil
}

// A target is a cluster that receives attacks.
type target struct {
	*cluster
	leader    *client.Client
	attacker  *attacker
	idleCores float64 // the cores that the cluster uses without requests
}

// BenchmarkHostileInput sends a cluster the most expensive inputs that a client, an authority or
// another province can send. Each iteration sends one input to measure the CPU seconds of all three
// nodes, and then two at once to measure the seconds that the slowest revocation takes meanwhile.
// It reports the highest CPU time, because caches make repeated inputs cheaper.
func BenchmarkHostileInput(b *testing.B) {
	t := startTarget(b)
	for _, kind := range attackKinds {
		b.Run("input="+kind.name, func(b *testing.B) {
			var size int
			var cpuTimes, revocationTimes latencies
			for b.Loop() {
				first := kind.build(b, t)
				size = cmp.Or(size, first.size)
				cpuTimes = append(cpuTimes, t.measureCPU(b, first, kind.outcome))

				pair := []attack{kind.build(b, t), kind.build(b, t)}
				revocationTimes = append(revocationTimes, t.timeSlowestRevocation(b, pair, kind.outcome))
			}

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(size), "input-B")
			b.ReportMetric(slices.Max(cpuTimes).Seconds(), "cpu-sec")
			b.ReportMetric(median(revocationTimes).Seconds(), "revocation-max-sec")
		})
	}
}

func startTarget(b *testing.B) *target {
	c := startCluster(b, 1, func(cfg *config.Config) {
		useProductionSettings(cfg)
		cfg.Federation.Directory = "inbox-" + cfg.Node // for the updates of the attacking province
	})
	t := &target{cluster: c, leader: c.waitForLeader(b).Client, attacker: admitAttacker(c.World)}
	if err := c.PublishNational(b.Context()); err != nil {
		b.Fatal(err)
	}

	t.waitForFollowers(b)
	waitForIdle(c.Nodes()...)
	idle := newIdleAttack(b, t)
	start := time.Now()
	t.idleCores = t.measureCPU(b, idle, "").Seconds() / time.Since(start).Seconds()
	return t
}

// newIdleAttack returns an attack that sends nothing for a while.
func newIdleAttack(*testing.B, *target) attack {
	return attack{send: func(ctx context.Context) (string, error) {
		return "", delay.Sleep(ctx, shortOr(300*time.Millisecond, 3*time.Second))
	}}
}

// measureCPU returns the CPU time that all nodes spend on an attack, beyond their idle usage.
func (t *target) measureCPU(b *testing.B, a attack, wantOutcome string) time.Duration {
	t.waitForFollowers(b)
	start := time.Now()
	cpuUsed := startCPUTimer(pidsOf(t.Nodes()))
	if err := a.run(b.Context(), wantOutcome); err != nil {
		b.Fatal(err)
	}

	t.waitForFollowers(b)
	idleCPU := time.Duration(t.idleCores * float64(time.Since(start)))
	return max(0, cpuUsed()-idleCPU)
}

// waitForFollowers waits until all nodes have applied the entries that the leader has applied.
func (t *target) waitForFollowers(b *testing.B) {
	leaderState, err := t.leader.Node(b.Context())
	if err != nil {
		b.Fatal(err)
	}

	for _, n := range t.Nodes() {
		waitFor(b, n.Name+" has caught up", func() (bool, error) {
			state, err := n.Client.Node(b.Context())
			return state.Applied >= leaderState.Applied, err
		})
	}
}

// timeSlowestRevocation runs attacks concurrently, and sends one revocation after another meanwhile.
// It returns the longest wait for a receipt.
func (t *target) timeSlowestRevocation(b *testing.B, attacks []attack, wantOutcome string) time.Duration {
	var isDone atomic.Bool
	var group errgroup.Group
	group.Go(func() error {
		defer isDone.Store(true)
		return localnet.Parallel(attacks, func(a attack) error { return a.run(b.Context(), wantOutcome) })
	})

	revoke := func() error {
		p := &push{authority: t.operatedAuthority, firstHandle: t.writer.reserveHandles(1), eventCount: 1}
		return t.writer.send(b.Context(), t.leader, p)
	}

	var durations latencies
	group.Go(func() error {
		for tick := time.Tick(3 * time.Millisecond); len(durations) == 0 || !isDone.Load(); <-tick {
			if err := durations.measure(revoke); err != nil {
				return err
			}
		}

		return nil
	})

	if err := group.Wait(); err != nil {
		b.Fatal(err)
	}

	return slices.Max(durations)
}

func TestAttackOutcomesAreChecked(t *testing.T) {
	rejection := new(client.ProblemError)
	rejection.Code = "malformed"
	rejected := attack{send: func(context.Context) (string, error) { return outcomeAccepted, rejection }}
	if err := rejected.run(t.Context(), outcomeAccepted); !errors.Is(err, errWrongResult) {
		t.Errorf("run(a rejected attack) = %v, want %v", err, errWrongResult)
	}

	if err := rejected.run(t.Context(), rejection.Code); err != nil {
		t.Errorf("run(an attack that must be rejected) = %v, want nil", err)
	}
}
