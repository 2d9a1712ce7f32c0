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

// setCodeFlags are the flags of `set code`.
type setCodeFlags struct {
	cmd         *cobra.Command
	readPattern func(id string) (pattern.Pattern, error)
	officialApp *string
	allowShared *bool
}

// newSetCodeAction returns the action for `set code`. If the argument is a member's code, the
// action changes that province's grant. Otherwise it changes a ministry's code.
func newSetCodeAction(ws *workspace) action {
	c := ws.cmd
	flags := setCodeFlags{cmd: c, readPattern: cli.CodePatternFlags(c)}
	for _, name := range []string{"kind", "name", "length", "alphabet"} { // only some actions need them
		delete(c.Flag(name).Annotations, cobra.BashCompOneRequiredFlag)
	}

	flags.officialApp = c.Flags().String("app", "", "the official app or site that clerks are told to use")
	flags.allowShared = c.Flags().
		Bool("shared", false, "grant the prefix even if another member already has all or part of it")
	remove := c.Flags().
		Bool("remove", false, "withdraw the province's grant of the prefix, or remove the ministry's code")
	return action{
		"code",
		0,
		1,
		"start,no-start,kind,shared,name,length,alphabet,end,app,remove",
		func(args []string) error {
			if len(args) == 0 {
				return action{
					run: func([]string) error { return ws.withCoordinator(flags.listCodes) },
				}.validateAndRun(
					c,
					nil,
				)
			}

			var subaction action
			switch isMember := strings.Trim(args[0], "0123456789") == ""; {
			case isMember && *remove:
				subaction = action{
					allowedFlags: "start,no-start,remove",
					run:          ws.newDraftEditRunner(flags.withdrawPrefix),
				}
			case isMember:
				subaction = action{
					allowedFlags: "start,no-start,kind,shared",
					run:          ws.newDraftEditRunner(flags.grantPrefix),
				}
			case *remove:
				subaction = action{allowedFlags: "remove", run: ws.newDraftEditRunner(flags.removeOutsideCode)}
			default:
				subaction = action{
					allowedFlags: "start,no-start,kind,name,length,alphabet,end,app",
					run:          ws.newDraftEditRunner(flags.addOutsideCode),
				}
			}

			subaction.maxArgs = 1
			return subaction.validateAndRun(c, args)
		},
	}
}

type grantOutput struct {
	Province trust.Province `json:"province"`
	Start    string         `json:"start"`
	Kind     pattern.Kind   `json:"kind,omitzero"` // absent after a withdrawal
}

func (f setCodeFlags) grantPrefix(coord *coordinator.Coordinator, args []string) error {
	c := f.cmd
	if err := checkRequiredFlags(c, "kind"); err != nil {
		return err
	}

	grant := pattern.Grant{Kind: pattern.Kind(c.Flag("kind").Value.String())}
	province, err := trust.ParseProvince(args[0])
	if err != nil {
		return err
	}

	if grant.Start, err = cli.CodePrefixFromFlags(c); err != nil {
		return err
	}

	if *f.allowShared && grant.Start == "" {
		return errors.New("--shared cannot be used with --no-start; omit --shared, because codes without a prefix are always shared")
	}

	if err := coord.GrantCodePrefix(province, grant, *f.allowShared, cli.Now()); err != nil {
		return err
	}

	return cli.Emitf(c, grantOutput{province, grant.Start, grant.Kind},
		"%s is granted %s\nSign and publish the draft. The province then runs `hutong province set code`.\n",
		province, grant.Describe())
}

func (f setCodeFlags) withdrawPrefix(coord *coordinator.Coordinator, args []string) error {
	c := f.cmd
	province, err := trust.ParseProvince(args[0])
	if err != nil {
		return err
	}

	prefix, err := cli.CodePrefixFromFlags(c)
	if err != nil {
		return err
	}

	if err := coord.WithdrawCodePrefix(province, prefix, cli.Now()); err != nil {
		return err
	}

	return cli.Emitf(c, grantOutput{Province: province, Start: prefix},
		"%s loses its grant of %s; sign and publish the draft\n", province, pattern.DescribeStart(prefix))
}

func (f setCodeFlags) addOutsideCode(coord *coordinator.Coordinator, args []string) error {
	c := f.cmd
	if err := checkRequiredFlags(c, "name", "length", "alphabet", "kind", "app"); err != nil {
		return err
	}

	p, err := f.readPattern(args[0])
	if err != nil {
		return err
	}

	out := pattern.OutsideCode{Pattern: p, App: *f.officialApp}
	if err := coord.AddOutsideCode(out, cli.Now()); err != nil {
		return err
	}

	return cli.Emitf(c, out, "%s\nThe code is in the draft; sign and publish it.\n", out.Describe())
}

func (f setCodeFlags) removeOutsideCode(coord *coordinator.Coordinator, args []string) error {
	c := f.cmd
	if err := coord.RemoveOutsideCode(args[0], cli.Now()); err != nil {
		return err
	}

	return cli.Emitf(c, map[string]string{"removed": args[0]},
		"removed the code %s from the draft; sign and publish the draft\n", args[0])
}

type codesOutput struct {
	Grants  []grantOutput         `json:"grants"`
	Outside []pattern.OutsideCode `json:"outsideCodes"`
}

func (f setCodeFlags) listCodes(coord *coordinator.Coordinator) error {
	c := f.cmd
	out := codesOutput{Grants: []grantOutput{}, Outside: append([]pattern.OutsideCode{}, coord.Draft.OutsideCodes...)}
	var t cli.Table
	for _, p := range coord.Draft.Provinces {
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
