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

func setPolicy(ws *workspace) action {
	c := ws.c
	given := map[string]int{} // seconds, by flag
	seconds := func(name, usage string) {
		c.Flags().Func(name, usage, func(text string) error {
			d, err := time.ParseDuration(text)
			if err != nil || d%time.Second != 0 {
				return errors.New("want whole seconds, such as 30s, 5m or 24h")
			}

			given[name] = int(d / time.Second)
			return nil
		})
	}

	seconds("head-interval", "a member signs a head at least this often, such as 30s")
	seconds("max-head-age", "a member whose newest head is older is stale")
	seconds("grace", "a verifier may choose to accept stale data for this long")
	seconds("skew", "signed times may be this far ahead; only for all members")
	reset := c.Flags().Bool("reset", false, "let the member follow the common policy again")
	show := func(f *coordinator.Coordinator) error {
		out := policyOf(f.Draft.Policy, f.Draft.Provinces)
		return cli.Emit(c, out, out.print)
	}

	return action{"policy", 0, 1, "head-interval,max-head-age,grace,skew,reset", func(args []string) error {
		if len(given) == 0 && !*reset {
			return ws.inDirectory(show)
		}

		return ws.edit(func(f *coordinator.Coordinator) error {
			if err := changePolicy(f, args, given, *reset); err != nil {
				return err
			}

			return show(f)
		})
	}}
}

func changePolicy(f *coordinator.Coordinator, args []string, given map[string]int, reset bool) error {
	set := func(name string, field *int) {
		if n, ok := given[name]; ok {
			*field = n
		}
	}

	with := func(c national.Clocks) national.Clocks {
		set("head-interval", &c.HeadInterval)
		set("max-head-age", &c.MaxHeadAge)
		set("grace", &c.Grace)
		return c
	}

	p := policyOf(f.Draft.Policy, f.Draft.Provinces)
	_, skew := given["skew"]
	switch {
	case reset && (len(args) == 0 || len(given) > 0):
		return errors.New("--reset needs a member's code, and no other change")
	case len(args) == 0:
		set("skew", &p.Skew)
		return f.SetPolicy(with(p.Clocks), p.Skew, cli.Now())
	case skew:
		return errors.New("--skew applies to all members; omit the code")
	}

	code, err := trust.ParseProvince(args[0])
	if err != nil {
		return err
	}

	if reset {
		return f.SetClocks(code, nil, cli.Now())
	}

	for _, own := range p.Own {
		if own.Province == code {
			p.Clocks = own.Clocks
		}
	}

	return f.SetClocks(code, new(with(p.Clocks)), cli.Now())
}

type policyOutput struct {
	national.Policy
	Own []ownClocks `json:"own,omitzero"`
}

type ownClocks struct {
	Province trust.Province  `json:"province"`
	Clocks   national.Clocks `json:"clocks"`
}

func policyOf(p national.Policy, members []national.Province) policyOutput {
	out := policyOutput{Policy: p}
	for _, m := range members {
		if m.Clocks != nil {
			out.Own = append(out.Own, ownClocks{m.Code, *m.Clocks})
		}
	}

	return out
}

func (p policyOutput) print(w i18n.Printer) {
	var t cli.Table
	t.AddHeader("in seconds", "head interval", "max head age", "grace")
	t.AddRow(phrase.New("all members"), p.Clocks.HeadInterval, p.Clocks.MaxHeadAge, p.Clocks.Grace)
	for _, own := range p.Own {
		t.AddRow(own.Province, own.Clocks.HeadInterval, own.Clocks.MaxHeadAge, own.Clocks.Grace)
	}

	t.Print(w)
	w.Printf("skew %d s, format version %d\n", p.Skew, p.FormatVersion)
}
