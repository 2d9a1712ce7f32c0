// Package doctor diagnoses a node for `hutong doctor`. Each Finding says what is wrong, who can fix
// it, and how. Package tasks has the rules for a running node, which the console shares; this package
// adds the checks of the local machine.
//
// It works whether or not the node is running. It checks the configuration and the files that it
// names, and asks the running node through the routes that need no token. If the node does not
// respond, it examines the machine for what would keep the node from starting. It never opens the
// node's database and changes nothing, so it is safe to run at any time.
package doctor

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/tasks"
	"github.com/hutong-project/hutong/trust"
)

// nodeTimeout bounds all requests to the node together, unless a download makes progress.
const nodeTimeout = 15 * time.Second

// A Finding is one thing that is wrong or due.
type Finding = tasks.Task

// A Report is the result of an examination.
type Report struct {
	Examined []string  `json:"examined"` // the configuration file and the node's address
	Findings []Finding `json:"findings"` // problems first
	// RecordDays is how many days of usage records fit at the current rate. It is absent if there
	// are no records, or if they are kept in PostgreSQL.
	RecordDays int64 `json:"recordDays,omitzero"`
	// States holds what the servers that responded have reported about themselves.
	States []api.NodeState `json:"-"`
}

// Count returns the number of findings with a level.
func (r *Report) Count(level tasks.Level) (n int) {
	for _, f := range r.Findings {
		if f.Level == level {
			n++
		}
	}

	return n
}

type advice struct{ who, remedy string }

func (r *Report) addFinding(level tasks.Level, checkName, symptom string, a advice) {
	r.Findings = append(
		r.Findings,
		Finding{Level: level, Check: checkName, Symptom: symptom, Who: a.who, Remedy: a.remedy},
	)
}

// addTasks skips a task that the report already has, because the configuration and the running node
// both know some deadlines.
func (r *Report) addTasks(newTasks []tasks.Task) {
	for _, task := range newTasks {
		isSame := func(f Finding) bool { return f.Check == task.Check && f.Symptom == task.Symptom }
		if !slices.ContainsFunc(r.Findings, isSame) {
			r.Findings = append(r.Findings, task)
		}
	}
}

// Options say what to examine. At least one of ConfigFile and NodeAddress must be set.
type Options struct {
	ConfigFile     string
	NodeAddress    string         // default: taken from ConfigFile
	PassphraseFile string         // overrides keys.passphraseFile
	ClientConfig   connect.Config // for requests to the node
	Now            trust.Time
}

// Examine runs all checks that the options allow. A file or node that it cannot read is a finding.
func Examine(ctx context.Context, opts Options) *Report {
	r := &Report{Findings: []Finding{}}
	var cfg *config.Config
	if opts.ConfigFile != "" {
		cfg = r.checkConfiguration(opts)
	}

	if cfg != nil || opts.NodeAddress != "" {
		if responds := r.checkRunningNode(ctx, cfg, opts); !responds && cfg != nil {
			r.checkMachine(ctx, cfg)
		}
	}

	tasks.Sort(r.Findings)
	return r
}

// ExamineAll examines one or more nodes concurrently. A finding that several nodes share is
// reported once.
func ExamineAll(ctx context.Context, nodeOptions []Options) *Report {
	reports := make([]*Report, len(nodeOptions))
	var wg sync.WaitGroup
	for i, o := range nodeOptions {
		wg.Go(func() { reports[i] = Examine(ctx, o) })
	}

	wg.Wait()
	if len(reports) == 1 {
		return reports[0]
	}

	combined := &Report{Findings: []Finding{}}
	for i, r := range reports {
		combined.Examined = append(combined.Examined, r.Examined...)
		combined.States = append(combined.States, r.States...)
		if r.RecordDays > 0 {
			combined.RecordDays = min(cmp.Or(combined.RecordDays, r.RecordDays), r.RecordDays)
		}

		combined.Findings = tasks.Merge(combined.Findings, nodeOptions[i].NodeAddress, r.Findings)
	}

	tasks.Sort(combined.Findings)
	return combined
}
