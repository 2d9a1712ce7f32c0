package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	hostileTogether = 2               // of each thing are sent at a time while others wait
	hostileCalm     = 3 * time.Second // how long the cluster is watched at rest
	hostileWithin   = 3 * time.Minute // for all of it
)

// A HostileReport is what `hutong-bench hostile` prints.
type HostileReport struct {
	Bench  string         `json:"bench"`
	Calm   HostileWaits   `json:"calm"` // with nothing hostile under way
	Things []HostileThing `json:"things"`
	Nodes  int            `json:"nodes"`
	Cores  int            `json:"cores"` // GOMAXPROCS; the clients are on the same ones
}

// HostileWaits are the longest times that others waited.
type HostileWaits struct {
	Revocation float64 `json:"revocation_ms"` // for the receipt of one event of the own province
	Code       float64 `json:"code_ms"`       // for the verdict on a code, at the same node
}

// A HostileThing is the costliest thing of its kind that this program can make.
type HostileThing struct {
	Name   string  `json:"name"`
	Bytes  int     `json:"bytes"`
	CPU    float64 `json:"cpu_s"`  // of all nodes of the cluster together, for one
	Answer string  `json:"answer"` // what became of it
	HostileWaits
}

// A hostileRun is one measurement under way.
type hostileRun struct {
	*trio
	at      *client.Client // the leader's
	handles *handles
	code    string  // what a counter asks about
	idle    float64 // cores that the cluster takes at rest

	attacker *attacker
}

// Hostile starts a cluster of three processes, sends it the costliest things that a stranger, an authority or an operator may send, and
// measures what they cost and who waits for them. Its folder is gone when it returns.
func Hostile(ctx context.Context, binary string, progress func(stage string)) (_ *HostileReport, err error) {
	ctx, cancel := context.WithTimeout(ctx, hostileWithin)
	defer cancel()
	progress(fmt.Sprintf("starting %d nodes", trioNodes))
	t, err := newTrio(ctx, binary, 1)
	if err != nil {
		return nil, fmt.Errorf("preparing the benchmark: %w", err)
	}
	defer func() { err = errors.Join(err, t.Close()) }()
	leader, err := t.province.Leader(ctx)
	if err != nil {
		return nil, err
	}
	h := &hostileRun{trio: t, at: t.province.Clients[leader], handles: newHandles()}
	if h.code, err = plainCode(); err != nil {
		return nil, err
	}
	progress(fmt.Sprintf("making a province with %d authorities", hostileForeign))
	if h.attacker, err = h.admitAttacker(ctx); err != nil {
		return nil, fmt.Errorf("preparing the benchmark: %w", err)
	}
	report := &HostileReport{Bench: "hostile", Nodes: trioNodes, Cores: runtime.GOMAXPROCS(0)}
	progress("at rest")
	begun, before := time.Now(), h.processors()
	if err := rest(ctx); err != nil {
		return nil, err
	}
	h.idle = (h.processors() - before).Seconds() / time.Since(begun).Seconds()
	if report.Calm, err = h.meanwhile(ctx, func() error { return rest(ctx) }); err != nil {
		return nil, fmt.Errorf("measuring at rest: %w", err)
	}
	for _, kind := range hostileKinds {
		progress(kind.name)
		thing, err := h.measure(ctx, &kind)
		if errors.Is(ctx.Err(), context.DeadlineExceeded) { // a busy machine; what was measured is worth telling
			report.Things = append(report.Things, HostileThing{Name: kind.name, Answer: "not measured: the time was up"})
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("measuring %s: %w", kind.name, err)
		}
		report.Things = append(report.Things, *thing)
	}
	return report, nil
}

func rest(ctx context.Context) error {
	select {
	case <-time.After(hostileCalm):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// measure sends one thing alone, and then several at a time while others ask.
func (h *hostileRun) measure(ctx context.Context, kind *hostileKind) (*HostileThing, error) {
	size, send, err := kind.make(h)
	if err != nil {
		return nil, err
	}
	thing := &HostileThing{Name: kind.name, Bytes: size}
	begun, before := time.Now(), h.processors()
	if thing.Answer, err = answerOf(send(ctx)); err != nil {
		return nil, err
	}
	if kind.settles != nil {
		if err := kind.settles(h, ctx); err != nil {
			return nil, err
		}
	}
	thing.CPU = thousandths(max(0, (h.processors()-before).Seconds()-h.idle*time.Since(begun).Seconds()))
	var all []func(context.Context) (string, error)
	for range hostileTogether {
		_, send, err := kind.make(h)
		if err != nil {
			return nil, err
		}
		all = append(all, send)
	}
	thing.HostileWaits, err = h.meanwhile(ctx, func() error {
		var sent sync.WaitGroup
		errs := make([]error, len(all))
		for i, send := range all {
			sent.Go(func() { _, errs[i] = answerOf(send(ctx)) })
		}
		sent.Wait()
		return errors.Join(errs...)
	})
	return thing, err
}

// answerOf takes a refusal for an answer.
func answerOf(answer string, err error) (string, error) {
	var problem *client.ProblemError
	if errors.As(err, &problem) {
		return problem.Code, nil
	}
	return answer, err
}

// meanwhile returns the longest that a revocation and a question took while work was done. Each is asked again and again.
func (h *hostileRun) meanwhile(ctx context.Context, work func() error) (HostileWaits, error) {
	var asking sync.WaitGroup
	done := make(chan struct{})
	var longest [2]time.Duration
	var errs [2]error
	for i, ask := range []func() error{
		func() error { _, err := h.operated.pushOne(ctx, h.at, h.handles.at(h.handles.take(1))); return err },
		func() error {
			v, err := h.at.Verify(ctx, verdict.Request{Credential: h.code})
			if err == nil && v.Has(verdict.TooCostly) {
				err = fmt.Errorf("%w: a code is too costly", errWrongAnswer)
			}
			return err
		},
	} {
		asking.Go(func() {
			for {
				begun := time.Now()
				if errs[i] = ask(); errs[i] != nil {
					return
				}
				longest[i] = max(longest[i], time.Since(begun))
				select {
				case <-done:
					return
				case <-time.After(time.Millisecond):
				}
			}
		})
	}
	err := work()
	close(done)
	asking.Wait()
	milliseconds := func(d time.Duration) float64 { return tenths(float64(d.Microseconds()) / 1000) }
	return HostileWaits{Revocation: milliseconds(longest[0]), Code: milliseconds(longest[1])}, errors.Join(err, errs[0], errs[1])
}

// processors returns what the nodes have used of all cores so far.
func (h *hostileRun) processors() (all time.Duration) {
	for _, p := range h.province.Processes {
		all += processorTime(p.PID())
	}
	return all
}

// Print writes the report as a table.
func (r *HostileReport) Print(w io.Writer) {
	fmt.Fprintf(w, "%-28s %10s %7s %12s %9s  %s\n", "", "bytes", "CPU s", "revocation", "code", "answer")
	row := func(name string, size int, cpu float64, waits HostileWaits, answer string) {
		fmt.Fprintf(w, "%-28s %10d %7.2f %9.1f ms %6.1f ms  %s\n", name, size, cpu, waits.Revocation, waits.Code, answer)
	}
	row("at rest", 0, 0, r.Calm, "")
	for i := range r.Things {
		t := &r.Things[i]
		row(t.Name, t.Bytes, t.CPU, t.HostileWaits, t.Answer)
	}
	fmt.Fprintf(w, "\nCPU of %d nodes together for one; the longest waits while %d were under way, on %d cores with the clients.\n", r.Nodes, hostileTogether, r.Cores)
}
