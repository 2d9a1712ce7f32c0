package national

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

func nationalCode() *cobra.Command {
	return cli.Group("code", "Whose own codes, such as 随申码, are sent where",
		nationalCodeGrant(), nationalCodeWithdraw(), nationalCodeAdd(), nationalCodeRemove(), nationalCodeList())
}

type grantOutput struct {
	Province trust.Province `json:"province"`
	Start    string         `json:"start"`
	Kind     pattern.Kind   `json:"kind,omitzero"` // absent after a withdrawal
}

func nationalCodeGrant() *cobra.Command {
	var g pattern.Grant
	c := cli.Command("grant --dir DIR CODE (--start TEXT [--shared] | --no-start) --kind live|printed", cobra.ExactArgs(1),
		"Let a province receive the codes with a start, in the draft")
	start := cli.StartFlags(c)
	cli.KindFlag(c, &g.Kind)
	shared := c.Flags().Bool("shared", false, "grant the start although another member has it, or a part of it")
	return coordinatorDir.With(c, func(f *coordinator.Coordinator, args []string) error {
		code, err := trust.ParseProvince(args[0])
		if err != nil {
			return err
		}
		if g.Start, err = start(); err != nil {
			return err
		}
		if *shared && g.Start == "" {
			return errors.New("--shared is about a start, and --no-start says that there is none; leave out --shared, because codes without a start are always shared")
		}
		if err := f.GrantStart(code, g, *shared, cli.Now()); err != nil {
			return err
		}
		return cli.Emitf(c, grantOutput{code, g.Start, g.Kind},
			"%s is granted %s\nSign and publish the draft. The province then runs `hutong province code add`.\n", code, g.Describe())
	})
}

func nationalCodeWithdraw() *cobra.Command {
	c := cli.Command("withdraw --dir DIR CODE (--start TEXT | --no-start)", cobra.ExactArgs(1), "End a province's grant of a start, in the draft")
	startOf := cli.StartFlags(c)
	return coordinatorDir.With(c, func(f *coordinator.Coordinator, args []string) error {
		code, err := trust.ParseProvince(args[0])
		if err != nil {
			return err
		}
		start, err := startOf()
		if err != nil {
			return err
		}
		if err := f.WithdrawStart(code, start, cli.Now()); err != nil {
			return err
		}
		return cli.Emitf(c, grantOutput{Province: code, Start: start}, "%s loses its grant of %s; sign and publish the draft\n", code, pattern.DescribeStart(start))
	})
}

func nationalCodeAdd() *cobra.Command {
	c := cli.Command("add --dir DIR ID --name NAME (--start TEXT | --no-start) --length N --alphabet A --kind K --app APP", cobra.ExactArgs(1),
		"Name the code of a ministry that has not joined, and the app that checks it")
	patternOf := cli.PatternFlags(c)
	app := c.Flags().String("app", "", "the official app or site that clerks are told to use")
	cli.Require(c, "app")
	return coordinatorDir.With(c, func(f *coordinator.Coordinator, args []string) error {
		p, err := patternOf(args[0])
		if err != nil {
			return err
		}
		out := pattern.Outside{Pattern: p, App: *app}
		if err := f.AddOutsideCode(out, cli.Now()); err != nil {
			return err
		}
		return cli.Emitf(c, out, "%s\nThe code is in the draft; sign and publish it.\n", out.Describe())
	})
}

func nationalCodeRemove() *cobra.Command {
	c := cli.Command("remove --dir DIR ID", cobra.ExactArgs(1), "Remove a ministry's code from the draft")
	return coordinatorDir.With(c, func(f *coordinator.Coordinator, args []string) error {
		if err := f.RemoveOutsideCode(args[0], cli.Now()); err != nil {
			return err
		}
		return cli.Emitf(c, map[string]string{"removed": args[0]}, "the code %s is removed from the draft; sign and publish it\n", args[0])
	})
}

type codesOutput struct {
	Grants  []grantOutput     `json:"grants"`
	Outside []pattern.Outside `json:"outsideCodes"`
}

func nationalCodeList() *cobra.Command {
	c := cli.Command("list --dir DIR", cobra.NoArgs, "Show the granted starts and the ministries' codes of the draft")
	return coordinatorDir.With(c, func(f *coordinator.Coordinator, _ []string) error {
		out := codesOutput{Grants: []grantOutput{}, Outside: append([]pattern.Outside{}, f.Draft.OutsideCodes...)}
		var t cli.Table
		for _, p := range f.Draft.Provinces {
			for _, g := range p.CodeStarts {
				out.Grants = append(out.Grants, grantOutput{p.Code, g.Start, g.Kind})
				t.Row(p.Code, g.Describe())
			}
		}
		for _, o := range out.Outside {
			t.Row(pattern.Ministries, o.Describe())
		}
		return cli.Emit(c, out, func(w words.Printer) {
			if t.Print(w); len(out.Grants)+len(out.Outside) == 0 {
				w.Printf("the draft has no codes\n")
			}
		})
	})
}
