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
	"github.com/hutong-project/hutong/trust/registry/national"
)

// AgeOptions configure MeasureAge. Numbers that are zero, and empty Steps, get defaults that depend
// on Large.
type AgeOptions struct {
	Large         bool     // Large selects a single log size, with memory cgroups and all background work.
	Events        int      // number of events in the longer log
	SingleEvents  int      // how many of Events are in batches of one
	Authorities   int      // number of authorities that fill a new log
	Rounds        int      // measurements for each median
	Dir           string   // Dir holds a subdirectory for each log size. If it is empty, a temporary directory is used.
	Steps         []string // in the order in which they run
	HutongCommand []string // command line that runs hutong
	Progress      func(string)
}

const (
	logSizeRatio = 10 // size of the longer log divided by that of the shorter

	// Memory limits in bytes, as in the sizing table of docs/operate/install.md.
	agedNodeMemory   = 8e9
	agedMirrorMemory = 2e9

	routineSteps = "mirror publish national revoke compare console doctor theft old-theft publish restart"
	largeSteps   = "verdicts " + routineSteps + " verdicts restore replace"
)

var ageSteps = map[string]struct {
	run      func(*ageRun, context.Context) error
	runsOnce bool // The step reads the whole log by design, so additional rounds would only waste time.
}{
	"mirror":    {run: (*ageRun).startMirror, runsOnce: true},
	"publish":   {run: (*ageRun).renewTrustList},
	"theft":     {run: func(r *ageRun, ctx context.Context) error { return r.withdrawKey(ctx, false) }},
	"old-theft": {run: func(r *ageRun, ctx context.Context) error { return r.withdrawKey(ctx, true) }, runsOnce: true},
	"national":  {run: (*ageRun).renewNationalList},
	"revoke":    {run: (*ageRun).measureRevocation},
	"verdicts":  {run: (*ageRun).measureAllSamples},
	"compare":   {run: (*ageRun).readAuthorityBatches},
	"console":   {run: (*ageRun).readConsole},
	"doctor":    {run: (*ageRun).runDoctor},
	"restart":   {run: (*ageRun).restartAll},
	"restore":   {run: (*ageRun).backUpAndRestore, runsOnce: true},
	"replace":   {run: (*ageRun).replaceNode, runsOnce: true},
}

// setDefaultsAndValidate fills in the defaults, and checks the options.
func (o *AgeOptions) setDefaultsAndValidate() error {
	defaultSteps := routineSteps
	if o.Large {
		defaultSteps = largeSteps
		o.Events = cmp.Or(o.Events, 100_000_000)
		o.SingleEvents = cmp.Or(o.SingleEvents, o.Events/20)
		o.Authorities = cmp.Or(o.Authorities, 2000)
		o.Rounds = cmp.Or(o.Rounds, 1)
	}

	o.Events = cmp.Or(o.Events, 1_000_000)
	o.SingleEvents = cmp.Or(o.SingleEvents, o.Events/10)
	o.Authorities = cmp.Or(o.Authorities, 100)
	o.Rounds = cmp.Or(o.Rounds, 5)
	if len(o.Steps) == 0 {
		o.Steps = strings.Fields(defaultSteps)
	}

	for _, name := range o.Steps {
		if ageSteps[name].run == nil {
			return fmt.Errorf("unknown step %.20q in --steps; see --help for the valid steps", name)
		}
	}

	return errors.Join(
		validateRange("events", 2*agedSampleCount*logSizeRatio, 2e9, o.Events),
		validateRange("singles", logSizeRatio, o.Events, o.SingleEvents),
		validateRange("authorities", 1, 5000, o.Authorities),
		validateRange("rounds", 1, 25, o.Rounds),
	)
}

// MeasureAge measures how the length of a status log affects routine work. It fails if an operation
// fails or a verdict is wrong, but never because of a figure.
func MeasureAge(ctx context.Context, opts AgeOptions) (*AgeReport, error) {
	if err := opts.setDefaultsAndValidate(); err != nil {
		return nil, err
	}

	divisors := []int{logSizeRatio, 1}
	if opts.Large {
		divisors = []int{1}
	}

	report := new(AgeReport)
	measure := func(dir string) error {
		for _, divisor := range divisors {
			r := &ageRun{options: opts, costsByOperation: map[string][]AgeCost{}}
			log := AgedLog{
				Events:      opts.Events / divisor,
				Singles:     opts.SingleEvents / divisor,
				Authorities: opts.Authorities,
			}
			if err := r.openLog(ctx, dir, log); err != nil {
				return err
			}

			if err := r.run(ctx); err != nil {
				return err
			}

			report.addRun(r)
		}

		return nil
	}

	if opts.Dir == "" {
		return report, withTempDir(measure)
	}

	if err := os.MkdirAll(opts.Dir, 0o700); err != nil {
		return nil, err
	}

	return report, measure(must(filepath.Abs(opts.Dir)))
}

// An ageRun takes one log through the steps.
type ageRun struct {
	*agedProvince
	options AgeOptions
	cgroups []cgroup       // to remove at the end
	mirror  *localnet.Node // nil while there is none

	operations       []string // in the order of their first measurement
	costsByOperation map[string][]AgeCost
}

// openLog opens the log of the given size below parentDir, and creates it first if necessary.
func (r *ageRun) openLog(ctx context.Context, parentDir string, log AgedLog) error {
	dir := filepath.Join(parentDir, fmt.Sprint(log.Events, "-", log.Singles))
	_, err := os.Stat(filepath.Join(dir, agedRecordFile))
	if errors.Is(err, fs.ErrNotExist) {
		err = createAgedProvince(ctx, dir, log, r.options.Progress)
	}

	if err != nil {
		return err
	}

	r.agedProvince, err = openAgedProvince(dir)
	return err
}

func (r *ageRun) run(ctx context.Context) (err error) {
	r.options.Progress(r.Log.describe())
	defer func() {
		err = errors.Join(err, r.clearCopyDir(), r.node.Stop())
		for _, group := range r.cgroups {
			err = errors.Join(err, os.Remove(string(group)))
		}
	}()

	if err := r.startNode(ctx); err != nil {
		return err
	}

	for _, name := range r.options.Steps {
		if err := r.runStep(ctx, name); err != nil {
			return fmt.Errorf("step %s: %w", name, errors.Join(err, r.node.CheckAlive()))
		}
	}

	return nil
}

// startNode starts the node and records its current national list and trust list, so that later
// lists follow on from them.
func (r *ageRun) startNode(ctx context.Context) error {
	if err := r.prepareNode(r.node, agedNodeMemory); err != nil {
		return err
	}

	if err := r.measureStart(ctx, "first start", r.node); err != nil {
		return err
	}

	nationalList, err := r.node.Client.FetchRaw(ctx, "/v1/national-list")
	if err != nil {
		return err
	}

	trustList, err := r.node.Client.FetchRaw(ctx, "/v1/trust-lists/"+string(r.localProvince.Code))
	if err != nil {
		return err
	}

	r.world.RecordNational(must(national.Read(nationalList)))
	r.localProvince.RecordList(trustList)
	return nil
}

// awaitLogExamined waits until the node has counted the revocations of each batch for the
// coordinator. The node does that once per batch, in the background, and was not running while the
// log was filled.
func (r *ageRun) awaitLogExamined(ctx context.Context) error {
	return r.await(ctx, "the node to examine the log", r.node, func() error {
		changes, err := r.node.Client.CountryChanges(ctx, "")
		return errors.Join(err, require(len(changes.Behind) == 0, "the node is behind"))
	})
}

// prepareNode sets the program that n runs. A large run limits the memory of n to memoryLimit
// bytes.
func (r *ageRun) prepareNode(n *localnet.Node, memoryLimit int) error {
	if !r.options.Large {
		n.Config.Disk.AuditCPUShare = 1e-6 // the audit pauses after its first piece of work
	}

	hutongCommand, err := r.newHutongCommandLine(memoryLimit)
	if err != nil {
		return err
	}

	setNodeCommand(n, hutongCommand...)
	return nil
}

// newHutongCommandLine returns a command line that runs hutong. In a large run, the command enters
// a new cgroup that is limited to memoryLimit bytes.
func (r *ageRun) newHutongCommandLine(memoryLimit int) ([]string, error) {
	if !r.options.Large {
		return r.options.HutongCommand, nil
	}

	group, err := newCgroup(memoryLimit)
	if err != nil {
		return nil, fmt.Errorf("limiting the memory: %w", err)
	}

	r.cgroups = append(r.cgroups, group)
	return slices.Concat(group.commandPrefix(), r.options.HutongCommand), nil
}

// runStep runs the rounds of a step, and then checks some verdicts.
func (r *ageRun) runStep(ctx context.Context, name string) error {
	r.options.Progress(name)
	step := ageSteps[name]
	if !r.options.Large && !step.runsOnce {
		if err := r.awaitLogExamined(ctx); err != nil {
			return err
		}
	}

	for range r.options.Rounds {
		r.awaitIdle(ctx)
		if err := step.run(r, ctx); err != nil {
			return err
		}

		if step.runsOnce {
			break
		}
	}

	return localnet.Parallel(r.servers(), func(n *localnet.Node) error { return r.checkSamples(ctx, n, 20) })
}

// servers returns the node, and the mirror if there is one.
func (r *ageRun) servers() []*localnet.Node {
	if r.mirror == nil {
		return []*localnet.Node{r.node}
	}

	return []*localnet.Node{r.node, r.mirror}
}
