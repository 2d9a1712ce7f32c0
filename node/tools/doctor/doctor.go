// Package doctor diagnoses a node for `hutong doctor`. Each Finding says what is wrong, who can fix
// it, and how.
//
// It works whether or not the node runs. It checks the configuration and the files that it names,
// and asks the running node through the routes that need no token. If the node does not respond, it
// examines the machine for what would keep the node from starting. It never opens the node's
// database and changes nothing, so it is safe to run at any time.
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
	Problem Level = "problem" // act now
	Warning Level = "warning" // act on the next working day
)

// The people who can act.
const (
	operator      = "this node's operator"
	administrator = "the administrator of the machine or network"
	listSigners   = "the holders of this province's list keys"
	coordinator   = "the national coordinator"
	authority     = "the issuing authority"
)

// timeout bounds all requests to the node together.
const timeout = 15 * time.Second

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
	// RecordDays is how many days of records of use fit at the present rate. It is absent without
	// records, and with PostgreSQL.
	RecordDays int64 `json:"recordDays,omitzero"`
}

// Problems counts the findings of that level.
func (r *Report) Problems() (n int) {
	for _, f := range r.Findings {
		if f.Level == Problem {
			n++
		}
	}

	return n
}

type advice struct{ who, remedy string }

func (r *Report) add(level Level, check, symptom string, a advice) {
	r.Findings = append(r.Findings, Finding{Level: level, Check: check, Symptom: symptom, Who: a.who, Remedy: a.remedy})
}

func problemIf(urgent bool) Level {
	if urgent {
		return Problem
	}

	return Warning
}

// Options say what to examine. Config, Node or both must be set.
type Options struct {
	Config         string         // file
	Node           string         // address; default: from Config
	PassphraseFile string         // overrides keys.passphraseFile
	Client         connect.Config // for requests to the node
	Now            trust.Time
}

// Examine runs all checks that the options allow. A file or node that it cannot read is a finding.
func Examine(ctx context.Context, o Options) *Report {
	r := &Report{Findings: []Finding{}}
	var cfg *config.Config
	if o.Config != "" {
		cfg = r.configuration(o)
	}

	if cfg != nil || o.Node != "" {
		if responds := r.running(ctx, cfg, o); !responds && cfg != nil {
			r.machine(ctx, cfg)
		}
	}

	slices.SortStableFunc(r.Findings, func(a, b Finding) int { return cmp.Compare(a.Level, b.Level) })
	return r
}

// ExamineAll examines one or more nodes concurrently. It reports once what several have in common.
func ExamineAll(ctx context.Context, nodes []Options) *Report {
	reports := make([]*Report, len(nodes))
	var group sync.WaitGroup
	for i, o := range nodes {
		group.Go(func() { reports[i] = Examine(ctx, o) })
	}

	group.Wait()
	if len(reports) == 1 {
		return reports[0]
	}

	all := &Report{Findings: []Finding{}}
	for i, r := range reports {
		all.Examined = append(all.Examined, r.Examined...)
		if r.RecordDays > 0 {
			all.RecordDays = min(cmp.Or(all.RecordDays, r.RecordDays), r.RecordDays)
		}

		for _, f := range r.Findings {
			at := slices.IndexFunc(all.Findings, func(g Finding) bool {
				return g.Level == f.Level && g.Check == f.Check && g.Symptom == f.Symptom
			})
			if at < 0 {
				at = len(all.Findings)
				all.Findings = append(all.Findings, f)
			}

			all.Findings[at].At = append(all.Findings[at].At, nodes[i].Node)
		}
	}

	slices.SortStableFunc(all.Findings, func(a, b Finding) int { return cmp.Compare(a.Level, b.Level) })
	return all
}
