package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
)

// verifyFlags are the options for each credential and the source of verdicts.
type verifyFlags struct {
	request            verdict.Request
	node, tokenFile    string
	registry, national string // a mirror's folder and its pin
	subjectKeys        []string
	record             string // with registry: the file for records of disclosures
}

// Command returns `hutong verify`, with further subcommands.
func Command(subcommands ...*cobra.Command) *cobra.Command {
	var flags verifyFlags
	var batch, page string
	arity := func(c *cobra.Command, args []string) error {
		if batch != "" {
			return cobra.NoArgs(c, args)
		}

		if page != "" {
			return cobra.ExactArgs(1)(c, args)
		}

		return cobra.MinimumNArgs(1)(c, args)
	}

	c := cli.Command("verify FILE|TEXT|-…|--batch FILE", arity,
		"Verify an OFD, a PDF, or a code's text or image; exit code 0 valid, 1 invalid, 2 indeterminate, 4 not read")
	c.AddCommand(verifyReceiptCommand())
	c.AddCommand(subcommands...)
	f := c.Flags()
	flags.addSource(c)
	f.StringArrayVar(
		&flags.subjectKeys,
		"subject-key",
		nil,
		"with --registry: a province's subject key file, for credentials that have only an identifier; may be repeated",
	)
	f.StringVar(
		&batch,
		"batch",
		"",
		"file with one credential per line, as text or {\"credential\", \"id\", …}; - for standard input",
	)
	cli.TimeFlag(c, &flags.request.ValidAt, "at", "verify as of this time, such as 2026-11-22T08:00:00Z (default: now)")
	f.StringVar(
		&flags.request.As,
		"as",
		"",
		"zip, eml or json: verify the credential inside such a file (default: the file's extension)",
	)
	f.BoolVar(&flags.request.AcceptStale, "accept-stale", false, "accept stale data within the grace period")
	f.BoolVar(
		&flags.request.Disclose,
		"disclose",
		false,
		"also show the signed fields, which are personal data; this leaves a record",
	)
	cli.ParsedFlag(
		c,
		&page,
		svgPath,
		"page",
		"",
		"like --disclose, and draw the pages into OUT.svg, OUT-2.svg and so on; a PDF's signed revision goes to OUT.sealed.pdf",
	)
	f.StringVar(
		&flags.record,
		"record",
		"",
		"with --registry: file to which each disclosure is appended (default: the registry's name with .disclosures)",
	)
	f.StringVar(
		&flags.request.Purpose,
		"purpose",
		"",
		"send a province's own code to its home, for this matter; needs a requester's token",
	)
	f.StringVar(
		&flags.tokenFile,
		"token-file",
		"",
		"file with the requester's access token, which names the office in the record of use (default with --purpose: $HUTONG_TOKEN, or the profile)",
	)
	f.StringVar(
		&flags.request.Province,
		"province",
		"",
		"require this issuing province; it names the home of a code that is ambiguous",
	)
	f.StringVar(
		&flags.request.Pattern,
		"pattern",
		"",
		"with --purpose: the code's pattern, if its home has several that fit",
	)
	f.StringVar(&flags.request.Type, "type", "", "require a credential of this type, by its name or code")
	f.Func("holder-name", "require a holder with this name", setStated(&flags.request.HolderName))
	f.Func(
		"holder-number",
		"require a holder with this citizen's number or credit code",
		setStated(&flags.request.HolderNumber),
	)
	c.MarkFlagsMutuallyExclusive("purpose", "registry")
	c.MarkFlagsMutuallyExclusive("purpose", "batch")
	c.MarkFlagsMutuallyExclusive("page", "batch")
	c.MarkFlagsMutuallyExclusive("page", "purpose")
	cli.LoginFlags(c)
	openLoginKey := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if flags.request.Purpose == "" && !c.Flags().Changed("login") { // the request names nobody
			return nil
		}

		return openLoginKey(c, args)
	}

	return cli.Does(c, func(args []string) error {
		if err := flags.chooseSourceOrNone(c); err != nil {
			return err
		}

		if err := flags.resolveType(c); err != nil {
			return notVerified(err)
		}

		if batch != "" {
			return verifyBatch(c, batch, &flags)
		}

		ask, done, err := flags.judge(c)
		if err != nil {
			return err
		}
		defer done()

		if page != "" {
			return verifyPages(c, page, ask.about(c, flags.request, args[0]))
		}

		about := func(ctx context.Context, argument string) (*verdict.Verdict, error) {
			shown, err := ask.about(c, flags.request, argument)(ctx, 0)
			if err != nil {
				return nil, err
			}

			return shown.Verdict, nil
		}

		if len(args) == 1 {
			return verifyOne(c, args[0], about)
		}

		return verifyAll(c, args, about)
	})
}

// resolveType replaces the name of a type in --type by its code.
func (flags *verifyFlags) resolveType(c *cobra.Command) error {
	if flags.request.Type == "" || national.ValidType(flags.request.Type) {
		return nil
	}

	l, err := flags.nationalList(c)
	if err == nil {
		flags.request.Type, err = l.Catalogue.Resolve(flags.request.Type)
	}

	return err
}

// A judgeFunc returns the verdict on the credential in a command-line argument.
type judgeFunc func(ctx context.Context, argument string) (*verdict.Verdict, error)

// A verdictSource is a node, a mirror's folder or judgeAlone. Page 0 asks for the verdict alone.
type verdictSource func(ctx context.Context, q verdict.Request, page int) (*disclosure.Showing, error)

// A pageSource is a verdictSource for one credential.
type pageSource func(ctx context.Context, page int) (*disclosure.Showing, error)

// about reads the credential in a command-line argument, once.
func (ask verdictSource) about(c *cobra.Command, q verdict.Request, argument string) pageSource {
	text, err := cli.CredentialText(c, argument)
	if err != nil && formats.IsNumber(argument) && !cli.IsFileName(argument) {
		// A printed number may have letters. Its verdict says what to give instead.
		text = argument
		err = nil
	}

	q.Credential = text
	if text != argument {
		q.As = cmp.Or(q.As, strings.TrimPrefix(filepath.Ext(argument), "."))
	}

	return func(ctx context.Context, page int) (*disclosure.Showing, error) {
		if _, refused := trust.AsRefusal(err); refused {
			return unreadable(q, err), nil
		} else if err != nil {
			return nil, err
		}

		return ask(ctx, q, page)
	}
}

func unreadable(q verdict.Request, err error) *disclosure.Showing {
	return &disclosure.Showing{
		Verdict: verdict.Unreadable(nil, err, verdict.Input{
			Now:     cli.Now(),
			Request: verdict.Request{ValidAt: q.ValidAt},
		}),
	}
}

// judge returns the source of verdicts. The caller must call done.
func (flags *verifyFlags) judge(c *cobra.Command) (ask verdictSource, done func(), err error) {
	if flags.registry != "" {
		return flags.offlineJudge(c)
	}

	if flags.node == "" {
		return judgeAlone, func() {}, nil
	}

	var token string
	if flags.request.Purpose != "" || flags.tokenFile != "" || c.Flags().Changed("login") {
		if token, err = cli.ReadToken(flags.tokenFile); err != nil {
			return nil, nil, err
		}
	}

	n, err := nodeclient.Open(flags.node)
	if err != nil {
		return nil, nil, err
	}

	ask = func(ctx context.Context, q verdict.Request, page int) (*disclosure.Showing, error) {
		// never upload a file that contains no credential
		if kind := formats.MediaType(q.Credential); kind == formats.UnknownType || kind == formats.PDFType {
			_, err := formats.ReadAs(q.Credential, q.As, budget.New(verdict.MaxWork, ctx.Done()))
			if err != nil && (q.Purpose == "" || !errors.As(err, new(credential.Foreign))) { // a binary code
				return unreadable(q, err), nil
			}
		}

		if page > 0 {
			return n.ShowPage(ctx, token, q, page)
		}

		v, err := n.VerifyAs(ctx, token, q)
		removePhoto(v)
		return &disclosure.Showing{Verdict: v}, err
	}

	return ask, n.Close, nil
}

func verifyOne(c *cobra.Command, argument string, ask judgeFunc) error {
	v, err := ask(c.Context(), argument)
	if err != nil {
		return notVerified(err)
	}

	if err := cli.Emit(c, v, func(w i18n.Printer) { printVerdict(w, v) }); err != nil {
		return err
	}

	return cli.ResultOf(v.Result)
}

// notVerified gives a rejected request cli.ExitCouldNotRun, so that it cannot be mistaken for an
// invalid credential.
func notVerified(err error) error {
	if err != nil && cli.ExitCode(err) == cli.ExitRefused {
		return errors.New(cli.Message(err))
	}

	return err
}

// A fileResult is the verdict or the error for one of several arguments.
type fileResult struct {
	File    string           `json:"file"`
	Verdict *verdict.Verdict `json:"verdict,omitzero"`
	Error   string           `json:"error,omitzero"`
}

type verifyOutput struct {
	Worst   string       `json:"worst"` // valid, indeterminate, not-read, invalid, or could-not-run
	Answers []fileResult `json:"answers"`
}

// verifyAll verifies several credentials and continues after errors. It returns the worst exit code.
func verifyAll(c *cobra.Command, arguments []string, ask judgeFunc) error {
	out := verifyOutput{Worst: string(verdict.Valid), Answers: make([]fileResult, 0, len(arguments))}
	worst := cli.ExitDone
	for i, argument := range arguments {
		result := fileResult{File: shownName(argument, i)}
		var err error
		result.Verdict, err = ask(c.Context(), argument)
		if c.Context().Err() != nil {
			return c.Context().Err()
		}

		code := cli.ExitCouldNotRun
		if err == nil {
			code = cli.ExitCode(cli.ResultOf(result.Verdict.Result))
		} else {
			result.Verdict = nil
			result.Error = cli.Message(err)
		}

		if worse(code, worst) {
			worst = code
			out.Worst = "could-not-run"
			if err == nil {
				out.Worst = string(result.Verdict.Result)
			}
		}

		out.Answers = append(out.Answers, result)
	}

	err := cli.Emit(c, out, func(w i18n.Printer) {
		for i, result := range out.Answers {
			if i > 0 {
				w.Printf("\n")
			}

			w.Printf("== %s\n", result.File)
			if result.Verdict == nil {
				w.Printf("NOT VERIFIED\n")
				cli.Indented(w, 2, "%s", w.Message(result.Error, result.File))
				continue
			}

			printVerdict(w, result.Verdict)
		}
	})
	if err != nil || worst == cli.ExitDone {
		return err
	}

	return cli.ResultError(worst)
}

// severity orders the exit codes from best to worst.
var severity = []int{cli.ExitDone, cli.ExitIndeterminate, cli.ExitNotRead, cli.ExitRefused, cli.ExitCouldNotRun}

func worse(a, b int) bool { return slices.Index(severity, a) > slices.Index(severity, b) }

// shownName returns a label for an argument. It never repeats a credential's text.
func shownName(argument string, i int) string {
	if argument == "-" {
		return "standard input"
	}

	if cli.IsText(argument) || !cli.IsFileName(argument) {
		if _, err := os.Stat(argument); err != nil {
			return fmt.Sprintf("argument %d", i+1)
		}
	}

	return argument
}
