package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// AgeOptions configure Age. Numbers that are zero, and empty Steps, get defaults that depend on Large.
type AgeOptions struct {
	Large       bool     // one size, in memory cgroups, with all background work
	Events      int      // in the longer log
	Singles     int      // of Events; each is a batch of its own
	Authorities int      // that fill a new log
	Rounds      int      // measurements for each median
	Dir         string   // keeps a directory for each size; empty means a temporary one
	Steps       []string // in the order in which they run
	Hutong      []string // a command line that stands for hutong
	Progress    func(string)
}

const (
	ageFactor = 10 // between the two sizes

	// bytes, as in the sizing table of docs/operate/install.md
	agedNodeMemory   = 8e9
	agedMirrorMemory = 2e9

	routineSteps = "mirror publish national revoke compare console doctor theft old-theft publish restart pack"
	largeSteps   = "verdicts " + routineSteps + " verdicts restore replace"
)

var ageSteps = map[string]struct {
	run  func(*ageRun, context.Context) error
	once bool // it reads the whole log by design, so rounds would only take time
}{
	"mirror":    {run: (*ageRun).startMirror, once: true},
	"publish":   {run: (*ageRun).renewList},
	"theft":     {run: func(r *ageRun, ctx context.Context) error { return r.withdrawKey(ctx, false) }},
	"old-theft": {run: func(r *ageRun, ctx context.Context) error { return r.withdrawKey(ctx, true) }, once: true},
	"national":  {run: (*ageRun).renewNational},
	"revoke":    {run: (*ageRun).revokeOne},
	"verdicts":  {run: (*ageRun).askAllSamples},
	"pack":      {run: (*ageRun).updatePack},
	"compare":   {run: (*ageRun).readOwnBatches},
	"console":   {run: (*ageRun).readConsole},
	"doctor":    {run: (*ageRun).runDoctor},
	"restart":   {run: (*ageRun).restartAll},
	"restore":   {run: (*ageRun).backUpAndRestore, once: true},
	"replace":   {run: (*ageRun).replaceNode, once: true},
}

// complete fills in the defaults, and checks the options.
func (o *AgeOptions) complete() error {
	steps := routineSteps
	if o.Large {
		steps = largeSteps
		o.Events = cmp.Or(o.Events, 100_000_000)
		o.Singles = cmp.Or(o.Singles, o.Events/20)
		o.Authorities = cmp.Or(o.Authorities, 2000)
		o.Rounds = cmp.Or(o.Rounds, 1)
	}

	o.Events = cmp.Or(o.Events, 1_000_000)
	o.Singles = cmp.Or(o.Singles, o.Events/10)
	o.Authorities = cmp.Or(o.Authorities, 100)
	o.Rounds = cmp.Or(o.Rounds, 5)
	if len(o.Steps) == 0 {
		o.Steps = strings.Fields(steps)
	}

	for _, name := range o.Steps {
		if ageSteps[name].run == nil {
			return fmt.Errorf("--steps has %.20q, want one of the steps in --help", name)
		}
	}

	return errors.Join(
		inRange("events", 2*agedSamples*ageFactor, 2e9, o.Events),
		inRange("singles", ageFactor, o.Events, o.Singles),
		inRange("authorities", 1, 5000, o.Authorities),
		inRange("rounds", 1, 25, o.Rounds),
	)
}

// Age measures what the length of a status log does to routine work. It fails if an operation fails
// or a verdict is wrong, but never because of a figure.
func Age(ctx context.Context, o AgeOptions) (*AgeReport, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}

	divisors := []int{ageFactor, 1}
	if o.Large {
		divisors = []int{1}
	}

	report := new(AgeReport)
	measure := func(dir string) error {
		for _, d := range divisors {
			r := &ageRun{options: o, costs: map[string][]AgeCost{}}
			log := AgedLog{Events: o.Events / d, Singles: o.Singles / d, Authorities: o.Authorities}
			if err := r.open(ctx, dir, log); err != nil {
				return err
			}

			if err := r.run(ctx); err != nil {
				return err
			}

			report.add(r)
		}

		return nil
	}

	if o.Dir == "" {
		return report, withTempDir(measure)
	}

	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, err
	}

	return report, measure(must(filepath.Abs(o.Dir)))
}

// An ageRun takes one log through the steps.
type ageRun struct {
	*agedProvince
	options AgeOptions
	cgroups []cgroup       // to remove at the end
	mirror  *localnet.Node // nil while there is none
	parts   pack.Parts     // what the phone has; nil before its first pack

	operations []string             // in the order of their first measurement
	costs      map[string][]AgeCost // by operation
}

// open finds or makes a log of that size below parent.
func (r *ageRun) open(ctx context.Context, parent string, log AgedLog) error {
	dir := filepath.Join(parent, fmt.Sprint(log.Events, "-", log.Singles))
	_, err := os.Stat(filepath.Join(dir, agedFile))
	if errors.Is(err, fs.ErrNotExist) {
		err = foundAged(ctx, dir, log, r.options.Progress)
	}

	if err != nil {
		return err
	}

	r.agedProvince, err = openAged(dir)
	return err
}

func (r *ageRun) run(ctx context.Context) (err error) {
	r.options.Progress(r.Log.describe())
	defer func() {
		err = errors.Join(err, r.clearCopies(), r.node.Stop())
		for _, group := range r.cgroups {
			err = errors.Join(err, os.Remove(string(group)))
		}
	}()

	if err := r.begin(ctx); err != nil {
		return err
	}

	for _, name := range r.options.Steps {
		if err := r.step(ctx, name); err != nil {
			return fmt.Errorf("step %s: %w", name, errors.Join(err, r.node.CheckAlive()))
		}
	}

	return nil
}

// begin starts the node, and continues the lists that it has.
func (r *ageRun) begin(ctx context.Context) error {
	if err := r.prepare(r.node, agedNodeMemory); err != nil {
		return err
	}

	if err := r.start(ctx, "first start", r.node); err != nil {
		return err
	}

	nationalList, err := r.node.Client.Raw(ctx, "/v1/national-list")
	if err != nil {
		return err
	}

	trustList, err := r.node.Client.Raw(ctx, "/v1/trust-lists/"+string(r.own.Code))
	if err != nil {
		return err
	}

	r.world.RecordNational(must(national.Read(nationalList)))
	r.own.RecordList(trustList)
	return nil
}

// awaitExamined waits until the node has counted the revocations of each batch for the coordinator.
// It does that once, in the background, and has missed the fill.
func (r *ageRun) awaitExamined(ctx context.Context) error {
	return r.await(ctx, "the node to examine the log", r.node, func() error {
		changes, err := r.node.Client.CountryChanges(ctx, "")
		return errors.Join(err, require(len(changes.Behind) == 0, "it is behind"))
	})
}

// prepare gives n its program. A large run limits its memory to that many bytes.
func (r *ageRun) prepare(n *localnet.Node, memory int) error {
	if !r.options.Large {
		n.Config.Disk.AuditCPUShare = 1e-6 // the audit pauses after its first piece of work
	}

	hutong, err := r.hutong(memory)
	if err != nil {
		return err
	}

	runWith(n, hutong...)
	return nil
}

// hutong returns a command line that stands for hutong. In a large run it enters a new cgroup of
// that many bytes.
func (r *ageRun) hutong(memory int) ([]string, error) {
	if !r.options.Large {
		return r.options.Hutong, nil
	}

	group, err := newCgroup(memory)
	if err != nil {
		return nil, fmt.Errorf("limiting the memory: %w", err)
	}

	r.cgroups = append(r.cgroups, group)
	return slices.Concat(group.enter(), r.options.Hutong), nil
}

// step runs the rounds of a step, and then checks some verdicts.
func (r *ageRun) step(ctx context.Context, name string) error {
	r.options.Progress(name)
	step := ageSteps[name]
	if !r.options.Large && !step.once {
		if err := r.awaitExamined(ctx); err != nil {
			return err
		}
	}

	for range r.options.Rounds {
		r.settle(ctx)
		if err := step.run(r, ctx); err != nil {
			return err
		}

		if step.once {
			break
		}
	}

	return localnet.Parallel(r.verifiers(), func(n *localnet.Node) error { return r.checkSamples(ctx, n, 20) })
}

// verifiers returns the node, and the mirror if there is one.
func (r *ageRun) verifiers() []*localnet.Node {
	if r.mirror == nil {
		return []*localnet.Node{r.node}
	}

	return []*localnet.Node{r.node, r.mirror}
}
