package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/node/offline"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// verifyFlags are what is asked about each credential, and who is asked.
type verifyFlags struct {
	question           verdict.Request
	node               string
	registry, national string // a copy of the registry, and the digest that it is pinned by
	subjectKeys        []string
}

func verifyCommand() *cobra.Command {
	var flags verifyFlags
	var batch string
	arity := func(c *cobra.Command, args []string) error {
		if batch != "" {
			return cobra.NoArgs(c, args)
		}
		return cobra.MinimumNArgs(1)(c, args)
	}
	c := command("verify FILE|TEXT|-…|--batch FILE (--node URL | --registry FILE --national DIGEST)", arity,
		"Say whether credentials are good: OFD, SD-JWT, a code's text, or its picture; exit code 0 valid, 1 invalid, 2 indeterminate, 4 not read")
	c.AddCommand(verifyReceiptCommand())
	f := c.Flags()
	f.StringVar(&flags.node, "node", "", "address of a node, such as http://127.0.0.1:8101")
	f.StringVar(&flags.registry, "registry", "", "judge without a node, by a file that hutong federation export wrote")
	f.StringVar(&flags.national, "national", "", "with --registry: the digest of a national list that you know by another way, 64 hexadecimal digits")
	f.StringArrayVar(&flags.subjectKeys, "subject-key", nil, "with --registry: file of a province's subject key, for the status of what has only an identifier; may be repeated")
	f.StringVar(&batch, "batch", "", "a file with one credential a line, its text or {\"credential\", \"id\", …}; - for standard input")
	timeFlag(c, &flags.question.ValidAt, "at", "ask for this moment, such as 2026-11-22T08:00:00Z (default: now)")
	f.BoolVar(&flags.question.AcceptStale, "accept-stale", false, "let data pass that is out of date, but within grace")
	f.StringVar(&flags.question.Nonce, "nonce", "", "demand a holder's proof that names this nonce")
	f.StringVar(&flags.question.Audience, "audience", "", "demand a holder's proof that was made for this verifier")
	f.BoolVar(&flags.question.Disclose, "disclose", false, "show the face claims too: personal data")
	exactlyOne(c, "node", "registry")
	c.MarkFlagsRequiredTogether("registry", "national")
	c.MarkFlagsMutuallyExclusive("node", "subject-key")
	return does(c, func(args []string) error {
		if batch != "" {
			return verifyBatch(c, batch, &flags)
		}
		ask, done, err := flags.judge(c)
		if err != nil {
			return err
		}
		defer done()
		about := func(ctx context.Context, argument string) (*verdict.Verdict, error) {
			text, err := credentialText(c, argument)
			if _, refused := trust.AsRefusal(err); refused {
				return verdict.Unreadable(nil, err, verdict.Input{Now: now(), Request: verdict.Request{ValidAt: flags.question.ValidAt}}), nil
			}
			if err != nil {
				return nil, err
			}
			return ask(ctx, text)
		}
		if len(args) == 1 {
			return verifyOne(c, args[0], about)
		}
		return verifyAll(c, args, about)
	})
}

// An asker gets a verdict on one credential: its text, or the bytes of a file; of verifyOne and verifyAll an argument that names it.
type asker func(ctx context.Context, credential string) (*verdict.Verdict, error)

// judge returns who is to be asked. done is to be called in the end.
func (flags *verifyFlags) judge(c *cobra.Command) (ask asker, done func(), err error) {
	if flags.registry != "" {
		ask, err = flags.offlineJudge(c)
		return ask, func() {}, err
	}
	n, err := client.New(flags.node)
	if err != nil {
		return nil, nil, err
	}
	ask = func(ctx context.Context, text string) (*verdict.Verdict, error) {
		if formats.MediaType(text) == formats.UnknownType { // a file without a credential is nobody else's business
			if _, err := formats.Read(text, budget.New(verdict.MaxWork, ctx.Done())); err != nil {
				return verdict.Unreadable(nil, err, verdict.Input{Now: now(), Request: verdict.Request{ValidAt: flags.question.ValidAt}}), nil
			}
		}
		q := flags.question
		q.Credential = text
		return n.Verify(ctx, q)
	}
	return ask, n.Close, nil
}

// openCopy reads a copy of the registry. A copy that cannot be used is a reason not to run, whatever it was refused for:
// it says nothing about the credential.
func (flags *verifyFlags) openCopy(c *cobra.Command) (*offline.Copy, error) {
	pin, err := trust.ParseDigest(flags.national)
	if err != nil {
		return nil, fmt.Errorf("--national: want the digest of a national list, 64 hexadecimal digits; `hutong national sign` prints it")
	}
	f, err := os.Open(flags.registry)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	held, err := offline.Read(f, pin, now())
	if err != nil {
		return nil, fmt.Errorf("reading the registry from %s: %v", flags.registry, err) // not %w: see above
	}
	for _, why := range held.Refused {
		fmt.Fprintf(c.ErrOrStderr(), "hutong: left out of %s: %s\n", flags.registry, why)
	}
	if !held.Whole {
		fmt.Fprintf(c.ErrOrStderr(), "hutong: %s was cut off: provinces may lack in it; export it again\n", flags.registry)
	}
	held.SubjectKeys, err = loadSubjectKeys(c, flags.subjectKeys)
	return held, err
}

// offlineJudge judges by a copy of the registry.
func (flags *verifyFlags) offlineJudge(c *cobra.Command) (asker, error) {
	held, err := flags.openCopy(c)
	if err != nil {
		return nil, err
	}
	in := flags.question
	return func(ctx context.Context, credential string) (*verdict.Verdict, error) {
		v := held.Judge(credential, verdict.Input{
			Budget: budget.New(verdict.MaxWork, ctx.Done()),
			Now:    now(), Request: in,
		})
		if v.Has(verdict.SubjectKeyMissing) {
			fmt.Fprintln(c.ErrOrStderr(), "hutong: a copy of the registry has no subject keys: name that of the province with --subject-key, or ask a node")
		}
		return v, nil
	}, nil
}

// A keyring holds subject keys by their SM3, as trust lists name them.
type keyring map[trust.Digest]*statuslog.SubjectKey

// SubjectKey implements registry.SubjectKeys.
func (k keyring) SubjectKey(digest trust.Digest) *statuslog.SubjectKey { return k[digest] }

func loadSubjectKeys(c *cobra.Command, files []string) (keyring, error) {
	keys := keyring{}
	if len(files) == 0 {
		return keys, nil
	}
	passphrase, err := readPassphrase(c)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		key, err := keyfile.LoadSubjectKey(file, passphrase)
		if err != nil {
			return nil, err
		}
		keys[key.Digest()] = key
	}
	return keys, nil
}

func verifyOne(c *cobra.Command, argument string, ask asker) error {
	v, err := ask(c.Context(), argument)
	if err != nil {
		return notVerified(err)
	}
	if err := emit(c, v, func(w io.Writer) { printVerdict(w, v) }); err != nil {
		return err
	}
	return resultOf(v.Result)
}

// notAsked keeps what went wrong on the way to a verdict from looking like one: a refusal by the node has the exit code of a command that could not run.
func notVerified(err error) error {
	if err != nil && exitCode(err) == exitRefused {
		return errors.New(message(err))
	}
	return err
}

// A judged is what came of one of several arguments: a verdict, or why there is none.
type judged struct {
	File    string           `json:"file"`
	Verdict *verdict.Verdict `json:"verdict,omitzero"`
	Error   string           `json:"error,omitzero"`
}

type verifyOutput struct {
	Worst   string   `json:"worst"` // valid, indeterminate, not-read, invalid, or could-not-run
	Answers []judged `json:"answers"`
}

// verifyAll judges several credentials; what is wrong with one file holds up no other. The exit code is the worst one's.
func verifyAll(c *cobra.Command, arguments []string, ask asker) error {
	out := verifyOutput{Worst: string(verdict.Valid), Answers: make([]judged, 0, len(arguments))}
	worst := exitDone
	for i, argument := range arguments {
		answer := judged{File: shownName(argument, i)}
		var err error
		answer.Verdict, err = ask(c.Context(), argument)
		if c.Context().Err() != nil {
			return c.Context().Err()
		}
		code := exitCouldNotRun
		if err == nil {
			code = exitCode(resultOf(answer.Verdict.Result))
		} else {
			answer.Verdict, answer.Error = nil, message(err)
		}
		if worse(code, worst) {
			worst, out.Worst = code, "could-not-run"
			if err == nil {
				out.Worst = string(answer.Verdict.Result)
			}
		}
		out.Answers = append(out.Answers, answer)
	}
	err := emit(c, out, func(w io.Writer) {
		for i, answer := range out.Answers {
			if i > 0 {
				fmt.Fprintln(w)
			}
			fmt.Fprintf(w, "== %s\n", answer.File)
			if answer.Verdict == nil {
				fmt.Fprintln(w, "NOT ASKED 未能核验")
				indented(w, 2, answer.Error)
				continue
			}
			printVerdict(w, answer.Verdict)
		}
	})
	if err != nil || worst == exitDone {
		return err
	}
	return resultError(worst)
}

// severity orders exit codes from the best to the worst: a question that could not be asked is worse than an invalid credential, that
// is worse than what is none, and that than a credential on which nothing could be decided.
var severity = []int{exitDone, exitIndeterminate, exitNotRead, exitRefused, exitCouldNotRun}

func worse(a, b int) bool { return slices.Index(severity, a) > slices.Index(severity, b) }

// shownName is how an argument is named: a credential's text is not repeated.
func shownName(argument string, i int) string {
	if argument == "-" {
		return "standard input"
	}
	if isText(argument) {
		if _, err := os.Stat(argument); err != nil {
			return fmt.Sprintf("argument %d", i+1)
		}
	}
	return argument
}
