package verify

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus/storage/osfile"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
)

const askerToken = "the asker's access token"

// AskCommand returns `hutong ask`.
func AskCommand() *cobra.Command {
	return cli.Group("ask", "Ask a credential's home province for its status, fields or a copy, or check an identity",
		askAbout(ask.Status, "Ask for the status of a credential"),
		askAbout(ask.Compare, "Ask whether fields are those of a credential"),
		askAbout(ask.Info, "Ask for the fields of a credential"),
		askAbout(ask.Copy, "Ask for an annotated copy (加注件)"),
		askSearch(), askIdentity())
}

func askAbout(op ask.Operation, summary string) *cobra.Command {
	q, file := api.Question{Operation: op}, new(string)
	c := cli.Command(string(op)+" --node URL IDENTIFIER", cobra.ExactArgs(1), summary)
	cli.ParsedFlag(c, &q.Province, trust.ParseProvince, "province", "", "home province (default: the one that lists the issuer)")
	c.Flags().StringVar(&q.Purpose, "purpose", "", "the matter for which you ask")
	c.Flags().StringVar(&q.HolderCode, "holder-code", "", "the holder's code; not needed with a right by law")
	matterFlags(c, &q.Matter, &q.Case)
	c.Flags().StringVar(&q.Type, "type", "", "the type code; IDENTIFIER is then the home province's own number of the licence")
	c.Flags().StringVar(&q.Issuer, "issuer", "", "with --type: the issuer's credit code; needed with a holder's code")
	switch op {
	case ask.Compare:
		c.Flags().StringToStringVar(&q.Fields, "field", nil, "NAME=VALUE, with a long name of GB/T 36903; repeatable")
		cli.Require(c, "field")
	case ask.Info:
		c.Flags().StringSliceVar(&q.Wanted, "wanted", nil, "long names of GB/T 36903 (default: all)")
	case ask.Copy:
		file = cli.RequiredFlag(c, "out", "file to create; it must not exist")
		cli.ParsedFlag(c, &q.Format, cli.OneOf("ofd", "pdf"), "format", "ofd", "ofd for archives, pdf for people")
		cli.TimeFlag(c, &q.Until, "until", "expiry of the copy (default: in 30 days)")
		cli.Require(c, "purpose")
	}
	return cli.WithNode(c, askerToken, func(n *client.Client, token string, args []string) (err error) {
		var out *os.File
		if op == ask.Copy { // first, because the question spends the code
			if out, err = osfile.Create(*file); err != nil {
				return err
			}
		}
		if q.Identifier = args[0]; q.Type != "" {
			q.Identifier, q.LocalNumber = "", args[0]
		}
		a, err := n.Ask(c.Context(), token, q)
		if out != nil {
			err = errors.Join(err, fillOrRemove(out, a.File))
		}
		if err != nil {
			return err
		}
		a.File = nil
		return emitAnswer(c, a)
	})
}

func matterFlags(c *cobra.Command, matter *ask.Matter, number *string) {
	c.Flags().StringVar(&matter.Code, "matter-code", "", "the code of the matter (事项编码); some stores demand it")
	c.Flags().StringVar(&matter.Name, "matter-name", "", "the name of the matter")
	c.Flags().StringVar(number, "case", "", "your number of the case (办件编号)")
}

// fillOrRemove writes data to f and closes it. It removes the file if data is empty or the write fails.
func fillOrRemove(f *os.File, data []byte) error {
	_, err := f.Write(data)
	if err = errors.Join(err, f.Close()); err != nil || len(data) == 0 {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

func askSearch() *cobra.Command {
	q := api.Question{Operation: ask.Search}
	c := cli.Command("search --node URL --province CODE --type CODE --name NAME --number NUMBER", cobra.NoArgs,
		"Find the identifiers of a person's credentials of one type; this needs the right search")
	cli.ParsedFlag(c, &q.Province, trust.ParseProvince, "province", "", "the province that issued them")
	c.Flags().StringVar(&q.Type, "type", "", "the type code (证照类型代码)")
	c.Flags().StringVar(&q.Holder.Name, "name", "", "the person's name")
	c.Flags().StringVar(&q.Holder.Number, "number", "", "the citizen's identity number")
	c.Flags().StringVar(&q.Purpose, "purpose", "", "the matter for which you ask")
	matterFlags(c, &q.Matter, &q.Case)
	cli.Require(c, "province", "type", "name", "number")
	return cli.WithNode(c, askerToken, func(n *client.Client, token string, _ []string) error {
		a, err := n.Ask(c.Context(), token, q)
		if err != nil {
			return err
		}
		return emitAnswer(c, a)
	})
}

func askIdentity() *cobra.Command {
	var q api.IdentityCheck
	c := cli.Command("identity --node URL --province CODE --name NAME --number NUMBER --purpose TEXT", cobra.NoArgs,
		"Ask whether a name and a number belong together")
	cli.ParsedFlag(c, &q.Province, trust.ParseProvince, "province", "", "the province that issued the identity credential")
	c.Flags().StringVar(&q.Name, "name", "", "the person's name")
	c.Flags().StringVar(&q.Number, "number", "", "the citizen's identity number")
	c.Flags().StringVar(&q.Purpose, "purpose", "", "the matter for which you ask")
	matterFlags(c, &q.Matter, &q.Case)
	cli.Require(c, "province", "name", "number", "purpose")
	return cli.WithNode(c, askerToken, func(n *client.Client, token string, _ []string) error {
		a, err := n.CheckIdentity(c.Context(), token, q)
		if err != nil {
			return err
		}
		return emitAnswer(c, a)
	})
}

// licenceStatuses has the Chinese for the status in an answer. The catalogue's "suspended" is that of a province or an anchor.
var licenceStatuses = map[string]string{
	"active": "有效", "not-yet-valid": "尚未生效", "suspended": "已暂扣", "expired": "已过期", "revoked": "已吊销", "unknown": "未知",
}

// emitAnswer prints an answer and returns its exit code.
func emitAnswer(c *cobra.Command, a api.Answer) error {
	err := cli.Emit(c, a, func(w words.Printer) {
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
		w.Printf("question %s\n", a.ID)
	})
	switch {
	case err != nil:
		return err
	case a.Outcome == ask.TryLater || a.Outcome == ask.Limited || a.Outcome == ask.NotProvided || a.Outcome == ask.Malformed:
		return cli.ResultError(cli.ExitCouldNotRun)
	case a.Outcome == ask.NotAllowed || a.Match == ask.Different || !slices.Contains([]string{"", "active", "unknown"}, a.Status):
		return cli.ResultError(cli.ExitRefused)
	case a.Outcome != ask.Answered || a.Status == "unknown" || a.Match != "" && a.Match != ask.Same:
		return cli.ResultError(cli.ExitIndeterminate)
	}
	return nil
}
