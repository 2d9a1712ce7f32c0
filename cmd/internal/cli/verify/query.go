package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus/storage/osfile"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

const requesterToken = "the requester's access token"

// An operation has the flags that it needs and the others that it takes, besides those that all
// operations take.
type operation struct {
	name         query.Operation
	arguments    int // after the name
	needs, takes []string
}

var operations = []operation{
	{query.Status, 1, nil, []string{"holder-code", "type", "issuer"}},
	{query.Compare, 1, []string{"field"}, []string{"holder-code", "type", "issuer"}},
	{query.Info, 1, nil, []string{"holder-code", "type", "issuer", "wanted"}},
	{query.Copy, 1, []string{"out", "purpose"}, []string{"holder-code", "type", "issuer", "format", "until"}},
	{query.Search, 0, []string{"province", "type", "name", "number"}, nil},
	{query.Identity, 0, []string{"province", "name", "number", "purpose"}, nil},
}

// operationFlags are the flags that only some operations take.
var operationFlags = []string{
	"holder-code", "type", "issuer", "field", "wanted", "out", "format", "until", "name", "number",
}

// checkOperation checks the arguments and the flags of c against the operation that the first
// argument names.
func checkOperation(c *cobra.Command, args []string) error {
	i := slices.IndexFunc(operations, func(op operation) bool { return len(args) > 0 && string(op.name) == args[0] })
	if i < 0 {
		return fmt.Errorf("the first argument must be an operation: %s", strings.Join(c.ValidArgs, ", "))
	}

	op := operations[i]
	switch {
	case len(args) == 1+op.arguments:
	case op.arguments == 0:
		return fmt.Errorf("%s takes no identifier; name the person with --name and --number", op.name)
	default:
		return fmt.Errorf("wrong number of arguments (%d); type `%s`",
			len(args), c.CommandPath()+" "+args[0]+" IDENTIFIER")
	}

	for _, name := range operationFlags {
		if c.Flags().Changed(name) && !slices.Contains(slices.Concat(op.needs, op.takes), name) {
			return fmt.Errorf("%s takes no --%s; leave it out", op.name, name)
		}
	}

	cli.RequireFlags(c, op.needs...) // cobra checks them later
	return nil
}

// QueryCommand returns `hutong query`.
func QueryCommand() *cobra.Command {
	var q api.Query
	c := cli.Command(
		"query OPERATION [IDENTIFIER]",
		checkOperation,
		"Ask a credential's home province for its status, fields or a copy, or check an identity",
	)
	c.Long = `Asks a credential's home province. The operations are:
  status IDENTIFIER: the status of a credential
  compare IDENTIFIER --field NAME=VALUE: whether fields are those of a credential
  info IDENTIFIER: the fields of a credential
  copy IDENTIFIER --purpose TEXT --out FILE: an annotated copy (加注件)
  search --province CODE --type TYPE --name NAME --number NUMBER: a person's credentials of one type; this needs the right search
  identity --province CODE --name NAME --number NUMBER --purpose TEXT: whether a name and a number belong together`
	for _, op := range operations {
		c.ValidArgs = append(c.ValidArgs, string(op.name))
	}

	f := c.Flags()
	cli.ParsedFlag(
		c,
		&q.Province,
		trust.ParseProvince,
		"province",
		"",
		"home province (default: the one that lists the issuer)",
	)
	f.StringVar(&q.Purpose, "purpose", "", "the matter for which you ask")
	f.StringVar(&q.Matter.Code, "matter-code", "", "the code of the matter (事项编码); some stores demand it")
	f.StringVar(&q.Matter.Name, "matter-name", "", "the name of the matter")
	f.StringVar(&q.Case, "case", "", "your number of the case (办件编号)")
	f.StringVar(&q.HolderCode, "holder-code", "", "the holder's code; not needed with a right by law")
	f.StringVar(
		&q.Type,
		"type",
		"",
		"name or code of the credential type; IDENTIFIER is then the home province's own number of the licence",
	)
	f.StringVar(&q.Issuer, "issuer", "", "with --type: the issuer's credit code; needed with a holder's code")
	f.StringToStringVar(&q.Fields, "field", nil, "NAME=VALUE, with a long name of GB/T 36903; repeatable")
	f.StringSliceVar(&q.Wanted, "wanted", nil, "long names of GB/T 36903 (default: all)")
	f.Func("name", "the person's name", setStated(&q.Holder.Name))
	f.Func("number", "the citizen's identity number", setStated(&q.Holder.Number))
	file := f.String("out", "", "file to create; it must not exist")
	cli.ParsedFlag(c, &q.Format, cli.OneOf("ofd", "pdf"), "format", "ofd", "ofd for archives, pdf for people")
	cli.TimeFlag(c, &q.Until, "until", "expiry of the copy (default: in 30 days)")
	return cli.WithNode(c, requesterToken, func(n *client.Client, token string, args []string) (err error) {
		q.Operation = query.Operation(args[0])
		if q.Type, err = cli.ResolveTypeCode(c.Context(), n, q.Type); err != nil {
			return err
		}

		if len(args) > 1 && q.Type == "" {
			q.Identifier = args[1]
		} else if len(args) > 1 {
			q.LocalNumber = args[1]
		}

		a, err := answer(c.Context(), n, token, q, *file)
		if err != nil {
			return err
		}

		return emitAnswer(c, a)
	})
}

// setStated returns the parser of a flag for a holder's name or number. It refuses a blank value,
// such as that of an unset shell variable.
func setStated(target **string) func(string) error {
	return func(value string) error {
		if names.IsBlank(value) {
			return errors.New("is blank, so the holder cannot be compared")
		}

		*target = &value
		return nil
	}
}

// answer sends q. It writes a copy to file instead of returning it.
func answer(ctx context.Context, n *client.Client, token string, q api.Query, file string) (api.Answer, error) {
	if q.Operation == query.Identity {
		return n.CheckIdentity(ctx, token, api.IdentityCheck{
			Province: q.Province,
			Name:     names.CleanOptional(q.Holder.Name),
			Number:   names.CleanOptional(q.Holder.Number),
			Purpose:  q.Purpose,
			Matter:   q.Matter,
			Case:     q.Case,
		})
	}

	if q.Operation != query.Copy {
		q.Format = "" // the flag's default
		return n.Query(ctx, token, q)
	}

	out, err := osfile.Create(file) // first, because the query spends the code
	if err != nil {
		return api.Answer{}, err
	}

	a, err := n.Query(ctx, token, q)
	err = errors.Join(err, fillOrRemove(out, a.File))
	a.File = nil
	return a, err
}

// fillOrRemove writes data to f and closes it. It removes the file if data is empty or the write fails.
func fillOrRemove(f *os.File, data []byte) error {
	_, err := f.Write(data)
	if err = errors.Join(err, f.Close()); err != nil || len(data) == 0 {
		return errors.Join(err, os.Remove(f.Name()))
	}

	return nil
}

// licenceStatuses has the Chinese for the status in an answer. The catalogue's "suspended" is that
// of a province or an anchor.
var licenceStatuses = map[string]string{
	"active":        "有效",
	"not-yet-valid": "尚未生效",
	"suspended":     "已暂扣",
	"expired":       "已过期",
	"revoked":       "已吊销",
	"unknown":       "未知",
}

// emitAnswer prints an answer and returns its exit code.
func emitAnswer(c *cobra.Command, a api.Answer) error {
	err := cli.Emit(c, a, func(w i18n.Printer) {
		w.Printf("%s: %s\n", cmp.Or(string(a.Match), a.Reason, string(a.Outcome)), w.Pick(a.ZH, a.EN))
		if a.Status != "" {
			w.Printf("status %s\n", statusWord(w, a.Status))
		}

		for _, name := range slices.Sorted(maps.Keys(a.Fields)) {
			w.Printf("  %q: %q\n", name, a.Fields[name]) // quoted, because another province wrote them
		}

		for _, f := range a.Found {
			w.Printf("  %q: %q\n", f.Identifier, f.Name)
		}

		w.Printf("query %s\n", a.ID)
	})

	switch {
	case err != nil:
		return err
	case a.Outcome == query.TryLater ||
		a.Outcome == query.Limited ||
		a.Outcome == query.NotProvided ||
		a.Outcome == query.Malformed:
		return cli.ResultError(cli.ExitCouldNotRun)
	case a.Outcome == query.NotAllowed || a.Match == query.Different || query.IsNotInForce(a.Status):
		return cli.ResultError(cli.ExitRefused)
	case a.Outcome != query.Answered ||
		(a.Status != "" && a.Status != query.StatusActive) ||
		(a.Match != "" && a.Match != query.Same):
		return cli.ResultError(cli.ExitIndeterminate)
	}

	return nil
}
