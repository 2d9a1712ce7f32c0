package national

import (
	"errors"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func newSetPolicyAction(ws *workspace) action {
	c := ws.cmd
	secondsByFlag := map[string]int{}
	addSecondsFlag := func(name, usage string) {
		c.Flags().Func(name, usage, func(text string) error {
			d, err := time.ParseDuration(text)
			if err != nil || d%time.Second != 0 {
				return errors.New("expected a duration in whole seconds, such as 30s, 5m or 24h")
			}

			secondsByFlag[name] = int(d / time.Second)
			return nil
		})
	}

	addSecondsFlag("head-interval", "maximum interval between the heads that a member signs, such as 30s")
	addSecondsFlag("max-head-age", "maximum age of a member's newest head before its data counts as stale")
	addSecondsFlag("grace", "how long a verifier may choose to keep accepting stale data")
	addSecondsFlag("skew", "how far in the future a signed time may be; can be set only for all members")
	reset := c.Flags().Bool("reset", false, "return the member to the common policy")
	showPolicy := func(coord *coordinator.Coordinator) error {
		out := newPolicyOutput(coord.Draft.Policy, coord.Draft.Provinces)
		return cli.Emit(c, out, out.print)
	}

	return action{"policy", 0, 1, "head-interval,max-head-age,grace,skew,reset", func(args []string) error {
		if len(secondsByFlag) == 0 && !*reset {
			return ws.withCoordinator(showPolicy)
		}

		return ws.editDraft(func(coord *coordinator.Coordinator) error {
			if err := changePolicy(coord, args, secondsByFlag, *reset); err != nil {
				return err
			}

			return showPolicy(coord)
		})
	}}
}

func changePolicy(coord *coordinator.Coordinator, args []string, secondsByFlag map[string]int, reset bool) error {
	applyFlag := func(name string, field *int) {
		if n, ok := secondsByFlag[name]; ok {
			*field = n
		}
	}

	applyClockFlags := func(c national.Clocks) national.Clocks {
		applyFlag("head-interval", &c.HeadInterval)
		applyFlag("max-head-age", &c.MaxHeadAge)
		applyFlag("grace", &c.Grace)
		return c
	}

	policy := newPolicyOutput(coord.Draft.Policy, coord.Draft.Provinces)
	_, hasSkew := secondsByFlag["skew"]
	switch {
	case reset && (len(args) == 0 || len(secondsByFlag) > 0):
		return errors.New("--reset requires a member's code and cannot be combined with other changes")
	case len(args) == 0:
		applyFlag("skew", &policy.Skew)
		return coord.SetPolicy(applyClockFlags(policy.Clocks), policy.Skew, cli.Now())
	case hasSkew:
		return errors.New("--skew applies to all members; omit the code")
	}

	province, err := trust.ParseProvince(args[0])
	if err != nil {
		return err
	}

	if reset {
		return coord.SetProvinceClocks(province, nil, cli.Now())
	}

	for _, override := range policy.Own {
		if override.Province == province {
			policy.Clocks = override.Clocks
		}
	}

	return coord.SetProvinceClocks(province, new(applyClockFlags(policy.Clocks)), cli.Now())
}

type policyOutput struct {
	national.Policy
	Own []memberClocks `json:"own,omitzero"`
}

type memberClocks struct {
	Province trust.Province  `json:"province"`
	Clocks   national.Clocks `json:"clocks"`
}

func newPolicyOutput(p national.Policy, members []national.Province) policyOutput {
	out := policyOutput{Policy: p}
	for _, m := range members {
		if m.Clocks != nil {
			out.Own = append(out.Own, memberClocks{m.Code, *m.Clocks})
		}
	}

	return out
}

func (p policyOutput) print(w i18n.Printer) {
	var t cli.Table
	t.AddHeader("in seconds", "head interval", "max head age", "grace")
	t.AddRow(phrase.New("all members"), p.Clocks.HeadInterval, p.Clocks.MaxHeadAge, p.Clocks.Grace)
	for _, override := range p.Own {
		t.AddRow(override.Province, override.Clocks.HeadInterval, override.Clocks.MaxHeadAge, override.Clocks.Grace)
	}

	t.Print(w)
	w.Printf("skew %d s, format version %d\n", p.Skew, p.FormatVersion)
}
