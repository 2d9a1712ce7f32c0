package national

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// codeFlags are the flags of `set code`.
type codeFlags struct {
	c       *cobra.Command
	pattern func(id string) (pattern.Pattern, error)
	app     *string
	shared  *bool
}

// setCode changes a province's grant if its argument is a member's code, and otherwise a ministry's
// code.
func setCode(ws *workspace) action {
	c := ws.c
	o := codeFlags{c: c, pattern: cli.PatternFlags(c)}
	for _, name := range []string{"kind", "name", "length", "alphabet"} { // only some actions need them
		delete(c.Flag(name).Annotations, cobra.BashCompOneRequiredFlag)
	}

	o.app = c.Flags().String("app", "", "the official app or site that clerks are told to use")
	o.shared = c.Flags().Bool("shared", false, "grant the start although another member has it, or a part of it")
	remove := c.Flags().Bool("remove", false, "end the province's grant of the start, or remove the ministry's code")
	return action{
		"code",
		0,
		1,
		"start,no-start,kind,shared,name,length,alphabet,end,app,remove",
		func(args []string) error {
			if len(args) == 0 {
				return action{run: func([]string) error { return ws.inDirectory(o.list) }}.check(c, nil)
			}

			var a action
			switch member := strings.Trim(args[0], "0123456789") == ""; {
			case member && *remove:
				a = action{flags: "start,no-start,remove", run: ws.editing(o.withdraw)}
			case member:
				a = action{flags: "start,no-start,kind,shared", run: ws.editing(o.grant)}
			case *remove:
				a = action{flags: "remove", run: ws.editing(o.remove)}
			default:
				a = action{flags: "start,no-start,kind,name,length,alphabet,end,app", run: ws.editing(o.add)}
			}

			a.most = 1
			return a.check(c, args)
		},
	}
}

type grantOutput struct {
	Province trust.Province `json:"province"`
	Start    string         `json:"start"`
	Kind     pattern.Kind   `json:"kind,omitzero"` // absent after a withdrawal
}

func (o codeFlags) grant(f *coordinator.Coordinator, args []string) error {
	c := o.c
	if err := need(c, "kind"); err != nil {
		return err
	}

	g := pattern.Grant{Kind: pattern.Kind(c.Flag("kind").Value.String())}
	code, err := trust.ParseProvince(args[0])
	if err != nil {
		return err
	}

	if g.Start, err = cli.PatternStart(c); err != nil {
		return err
	}

	if *o.shared && g.Start == "" {
		return errors.New(
			"--shared is about a start, and --no-start says that there is none; leave out --shared, because codes without a start are always shared",
		)
	}

	if err := f.GrantCodePrefix(code, g, *o.shared, cli.Now()); err != nil {
		return err
	}

	return cli.Emitf(
		c,
		grantOutput{code, g.Start, g.Kind},
		"%s is granted %s\nSign and publish the draft. The province then runs `hutong province set code`.\n",
		code, g.Describe(),
	)
}

func (o codeFlags) withdraw(f *coordinator.Coordinator, args []string) error {
	c := o.c
	code, err := trust.ParseProvince(args[0])
	if err != nil {
		return err
	}

	start, err := cli.PatternStart(c)
	if err != nil {
		return err
	}

	if err := f.WithdrawCodePrefix(code, start, cli.Now()); err != nil {
		return err
	}

	return cli.Emitf(
		c,
		grantOutput{Province: code, Start: start},
		"%s loses its grant of %s; sign and publish the draft\n",
		code, pattern.DescribeStart(start),
	)
}

func (o codeFlags) add(f *coordinator.Coordinator, args []string) error {
	c := o.c
	if err := need(c, "name", "length", "alphabet", "kind", "app"); err != nil {
		return err
	}

	p, err := o.pattern(args[0])
	if err != nil {
		return err
	}

	out := pattern.OutsideCode{Pattern: p, App: *o.app}
	if err := f.AddOutsideCode(out, cli.Now()); err != nil {
		return err
	}

	return cli.Emitf(c, out, "%s\nThe code is in the draft; sign and publish it.\n", out.Describe())
}

func (o codeFlags) remove(f *coordinator.Coordinator, args []string) error {
	c := o.c
	if err := f.RemoveOutsideCode(args[0], cli.Now()); err != nil {
		return err
	}

	return cli.Emitf(
		c,
		map[string]string{"removed": args[0]},
		"the code %s is removed from the draft; sign and publish it\n",
		args[0],
	)
}

type codesOutput struct {
	Grants  []grantOutput         `json:"grants"`
	Outside []pattern.OutsideCode `json:"outsideCodes"`
}

func (o codeFlags) list(f *coordinator.Coordinator) error {
	c := o.c
	out := codesOutput{Grants: []grantOutput{}, Outside: append([]pattern.OutsideCode{}, f.Draft.OutsideCodes...)}
	var t cli.Table
	for _, p := range f.Draft.Provinces {
		for _, g := range p.CodeStarts {
			out.Grants = append(out.Grants, grantOutput{p.Code, g.Start, g.Kind})
			t.AddRow(p.Code, g.Describe())
		}
	}

	for _, o := range out.Outside {
		t.AddRow(pattern.Ministries, o.Describe())
	}

	return cli.Emit(c, out, func(w i18n.Printer) {
		t.Print(w)
		if len(out.Grants)+len(out.Outside) == 0 {
			w.Printf("the draft has no codes\n")
		}
	})
}
