package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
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

const requesterTokenUsage = "the requester's access token"

// An operationSpec lists the required and optional flags of one kind of query, apart from the flags
// that all operations accept.
type operationSpec struct {
	name                         query.Operation
	argCount                     int // not counting the operation's name
	requiredFlags, optionalFlags []string
}

var operationSpecs = []operationSpec{
	{query.OpStatus, 1, nil, []string{"holder-code", "type", "issuer"}},
	{query.OpCompare, 1, []string{"field"}, []string{"holder-code", "type", "issuer"}},
	{query.OpInfo, 1, nil, []string{"holder-code", "type", "issuer", "wanted"}},
	{query.OpCopy, 1, []string{"out", "purpose"}, []string{"holder-code", "type", "issuer", "format", "until"}},
	{query.OpSearch, 0, []string{"province", "type", "name", "number"}, nil},
	{query.OpIdentity, 0, []string{"province", "name", "number", "purpose"}, nil},
}

// operationFlagNames are the flags that only some operations take.
var operationFlagNames = []string{
	"holder-code", "type", "issuer", "field", "wanted", "out", "format", "until", "name", "number",
}

// checkOperationArgs checks the arguments and the flags of c against the operation that the first
// argument names.
func checkOperationArgs(c *cobra.Command, args []string) error {
	i := slices.IndexFunc(
		operationSpecs,
		func(op operationSpec) bool { return len(args) > 0 && string(op.name) == args[0] },
	)
	if i < 0 {
		return fmt.Errorf("the first argument must be an operation: %s", strings.Join(c.ValidArgs, ", "))
	}

	op := operationSpecs[i]
	switch {
	case len(args) == 1+op.argCount:
	case op.argCount == 0:
		return fmt.Errorf("%s does not take an identifier; specify the person with --name and --number", op.name)
	default:
		return fmt.Errorf("wrong number of arguments (%d); usage: `%s`",
			len(args), c.CommandPath()+" "+args[0]+" IDENTIFIER")
	}

	for _, name := range operationFlagNames {
		if c.Flags().Changed(name) && !slices.Contains(slices.Concat(op.requiredFlags, op.optionalFlags), name) {
			return fmt.Errorf("%s does not accept --%s; omit that flag", op.name, name)
		}
	}

	cli.RequireFlags(c, op.requiredFlags...) // cobra checks them later
	return nil
}

// QueryCommand returns `hutong query`.
func QueryCommand() *cobra.Command {
	var req api.Query
	c := cli.Command("query OPERATION [IDENTIFIER]", checkOperationArgs,
		"Ask a credential's home province for its status, fields or a copy, or check an identity")
	c.Long = `Sends a query to a credential's home province. The operations are:
  status IDENTIFIER: get the status of a credential
  compare IDENTIFIER --field NAME=VALUE: check whether the given fields match a credential
  info IDENTIFIER: get the fields of a credential
  copy IDENTIFIER --purpose TEXT --out FILE: get an annotated copy (加注件), or the original if you have that permission
  search --province CODE --type TYPE --name NAME --number NUMBER: find a person's credentials of one type; requires the "search" right
  identity --province CODE --name NAME --number NUMBER --purpose TEXT: check whether a name and a number belong to the same person`
	for _, op := range operationSpecs {
		c.ValidArgs = append(c.ValidArgs, string(op.name))
	}

	f := c.Flags()
	cli.ParsedFlag(c, &req.Province, trust.ParseProvince, "province", "",
		"home province (default: the one that lists the issuer)")
	f.StringVar(&req.Purpose, "purpose", "", "purpose of the query")
	f.StringVar(&req.Matter.Code, "matter-code", "", "code of the service matter (事项编码); some stores require it")
	f.StringVar(&req.Matter.Name, "matter-name", "", "name of the service matter")
	f.StringVar(&req.Case, "case", "", "your case number (办件编号)")
	f.StringVar(&req.HolderCode, "holder-code", "",
		"the holder's code; not needed if you have a statutory right of access")
	f.StringVar(&req.Type, "type", "",
		"name or code of the credential type; IDENTIFIER is then the home province's own licence number")
	f.StringVar(&req.Issuer, "issuer", "", "with --type: the issuer's credit code; required with a holder's code")
	f.StringToStringVar(&req.Fields, "field", nil,
		"field to compare, as NAME=VALUE, where NAME is a long name from GB/T 36903; may be repeated")
	f.StringSliceVar(&req.Wanted, "wanted", nil, "fields to return, by their long names from GB/T 36903 (default: all)")
	f.Func("name", "the person's name", holderFlagParser(&req.Holder.Name))
	f.Func("number", "the citizen's identity number", holderFlagParser(&req.Holder.Number))
	outFile := f.String("out", "", "file to create; it must not already exist")
	cli.ParsedFlag(c, &req.Format, cli.OneOf("ofd", "pdf"), "format", "ofd",
		"format of the copy: ofd for archiving, or pdf for reading")
	cli.TimeFlag(c, &req.Until, "until", "expiry time of the copy (default: in 30 days)")
	return cli.WithNode(c, requesterTokenUsage, func(n *client.Client, token string, args []string) (err error) {
		req.Operation = query.Operation(args[0])
		if req.Type, err = cli.ResolveTypeCode(c.Context(), n, req.Type); err != nil {
			return err
		}

		if len(args) > 1 && req.Type == "" {
			req.Identifier = args[1]
		} else if len(args) > 1 {
			req.LocalNumber = args[1]
		}

		resp, err := sendQuery(c.Context(), n, token, req, *outFile)
		if err != nil {
			return err
		}

		result := queryResult{Answer: resp}
		if resp.Format != "" {
			result.SavedAs = correctExtension(*outFile, resp.Format)
		}

		return emitQueryResponse(c, result)
	})
}

// A queryResult is the output of `hutong query`.
type queryResult struct {
	api.Answer
	SavedAs string `json:"savedAs,omitzero"` // the name of the saved file
}

// correctExtension renames a saved file whose name states the other format, because a store may have
// only one format. It returns the file's name, which stays the same if the new name is taken.
func correctExtension(path, format string) string {
	extension := filepath.Ext(path)
	otherFormat := map[string]string{"ofd": ".pdf", "pdf": ".ofd"}[format]
	if !strings.EqualFold(extension, otherFormat) {
		return path
	}

	newPath := strings.TrimSuffix(path, extension) + "." + format
	if _, err := os.Lstat(newPath); !errors.Is(err, os.ErrNotExist) {
		return path
	}

	if err := os.Rename(path, newPath); err != nil {
		return path
	}

	return newPath
}

// holderFlagParser returns the parser of a flag for a holder's name or number. It refuses a blank
// value, such as that of an unset shell variable.
func holderFlagParser(target **string) func(string) error {
	return func(value string) error {
		if names.IsBlank(value) {
			return errors.New("must not be blank, or the holder cannot be compared")
		}

		*target = &value
		return nil
	}
}

// sendQuery sends req. If the response contains a copy, sendQuery writes the copy to outFile
// instead of returning it.
func sendQuery(ctx context.Context, n *client.Client, token string, req api.Query, outFile string) (api.Answer, error) {
	if req.Operation == query.OpIdentity {
		return n.CheckIdentity(ctx, token, api.IdentityCheck{
			Province: req.Province,
			Name:     names.CleanOptional(req.Holder.Name),
			Number:   names.CleanOptional(req.Holder.Number),
			Purpose:  req.Purpose,
			Matter:   req.Matter,
			Case:     req.Case,
		})
	}

	if req.Operation != query.OpCopy {
		req.Format = "" // the flag's default
		return n.Query(ctx, token, req)
	}

	copyFile, err := osfile.Create(outFile) // Create the file first, because the query uses up the holder's code.
	if err != nil {
		return api.Answer{}, err
	}

	resp, err := n.Query(ctx, token, req)
	err = errors.Join(err, writeAndCloseOrRemove(copyFile, resp.File))
	resp.File = nil
	return resp, err
}

// writeAndCloseOrRemove writes data to f and closes it. It removes the file if data is empty or the
// write fails.
func writeAndCloseOrRemove(f *os.File, data []byte) error {
	_, err := f.Write(data)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}

	if len(data) == 0 {
		return os.Remove(f.Name())
	}

	return nil
}

// licenceStatusesZH holds the Chinese words for the status in a response. The message catalogue
// cannot be used, because its translation of "suspended" is the one for a province or an anchor.
var licenceStatusesZH = map[string]string{
	"active":        "有效",
	"not-yet-valid": "尚未生效",
	"suspended":     "已暂扣",
	"expired":       "已过期",
	"revoked":       "已吊销",
	"unknown":       "未知",
}

// emitQueryResponse prints the response to a query and returns an error that carries its exit code.
func emitQueryResponse(c *cobra.Command, resp queryResult) error {
	err := cli.Emit(c, resp, func(w i18n.Printer) {
		w.Printf("%s: %s\n", cmp.Or(string(resp.Match), resp.Reason, string(resp.Outcome)), w.Pick(resp.ZH, resp.EN))
		if resp.Status != "" {
			w.Printf("status %s\n", licenceStatusWord(w, resp.Status))
		}

		for _, name := range slices.Sorted(maps.Keys(resp.Fields)) {
			w.Printf("  %q: %q\n", name, resp.Fields[name]) // quoted, because another province wrote them
		}

		for _, f := range resp.Found {
			if resp.SavedAs == "" {
				w.Printf("  %q: %q\n", f.Identifier, f.Name)
			}
		}

		switch format := strings.ToUpper(resp.Format); {
		case resp.Original:
			w.Printf("saved the original (%s) as %s\n", format, resp.SavedAs)
		case resp.SavedAs != "":
			w.Printf("saved the copy (%s) as %s\n", format, resp.SavedAs)
		}

		w.Printf("query %s\n", resp.ID)
	})

	isStatusUnclear := resp.Status != "" && resp.Status != query.StatusActive
	isMatchUnclear := resp.Match != "" && resp.Match != query.Same
	switch {
	case err != nil:
		return err
	case resp.Outcome == query.TryLater ||
		resp.Outcome == query.Limited ||
		resp.Outcome == query.NotProvided ||
		resp.Outcome == query.Malformed:
		return cli.ExitCodeError(cli.ExitCouldNotRun)
	case resp.Outcome == query.NotAllowed || resp.Match == query.Different || query.IsNotInForce(resp.Status):
		return cli.ExitCodeError(cli.ExitRefused)
	case resp.Outcome != query.Answered || isStatusUnclear || isMatchUnclear:
		return cli.ExitCodeError(cli.ExitIndeterminate)
	}

	return nil
}
