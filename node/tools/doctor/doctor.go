// Package doctor diagnoses a node for `hutong doctor`. Each Finding says what is wrong, who can fix
// it, and how.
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

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/trust"
)

// A Level is the urgency of a finding.
type Level string

// The levels.
const (
	LevelProblem Level = "problem" // act now
	LevelWarning Level = "warning" // act on the next working day
)

// The people who can act.
const (
	whoOperator      = "this node's operator"
	whoAdministrator = "the administrator of the machine or network"
	whoListSigners   = "the holders of this province's list keys"
	whoCoordinator   = "the national coordinator"
	whoAuthority     = "the issuing authority"
)

// nodeTimeout bounds all requests to the node together, unless a download makes progress.
const nodeTimeout = 15 * time.Second

// A Finding is one thing that is wrong.
type Finding struct {
	Level   Level  `json:"level"`
	Check   string `json:"check"` // a stable name, for scripts
	Symptom string `json:"symptom"`
	Who     string `json:"who"`
	Remedy  string `json:"remedy"`
	// At lists the nodes that have the finding, if several were examined.
	At []string `json:"at,omitzero"`
}

// A Report is the result of an examination.
type Report struct {
	Examined []string  `json:"examined"` // the configuration file and the node's address
	Findings []Finding `json:"findings"` // problems first
	// RecordDays is how many days of usage records fit at the current rate. It is absent if there
	// are no records, or if they are kept in PostgreSQL.
	RecordDays int64 `json:"recordDays,omitzero"`
}

// ProblemCount returns the number of findings with LevelProblem.
func (r *Report) ProblemCount() (n int) {
	for _, f := range r.Findings {
		if f.Level == LevelProblem {
			n++
		}
	}

	return n
}

type advice struct{ who, remedy string }

func (r *Report) addFinding(level Level, checkName, symptom string, a advice) {
	r.Findings = append(
		r.Findings,
		Finding{Level: level, Check: checkName, Symptom: symptom, Who: a.who, Remedy: a.remedy},
	)
}

func levelForUrgency(urgent bool) Level {
	if urgent {
		return LevelProblem
	}

	return LevelWarning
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

	slices.SortStableFunc(r.Findings, func(a, b Finding) int { return cmp.Compare(a.Level, b.Level) })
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
		if r.RecordDays > 0 {
			combined.RecordDays = min(cmp.Or(combined.RecordDays, r.RecordDays), r.RecordDays)
		}

		for _, f := range r.Findings {
			index := slices.IndexFunc(combined.Findings, func(g Finding) bool {
				return g.Level == f.Level && g.Check == f.Check && g.Symptom == f.Symptom
			})
			if index < 0 {
				index = len(combined.Findings)
				combined.Findings = append(combined.Findings, f)
			}

			combined.Findings[index].At = append(combined.Findings[index].At, nodeOptions[i].NodeAddress)
		}
	}

	slices.SortStableFunc(combined.Findings, func(a, b Finding) int { return cmp.Compare(a.Level, b.Level) })
	return combined
}
