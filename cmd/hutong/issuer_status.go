package main

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/authority"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/statuslog"
)

func (a *app) issuerRevoke() *cobra.Command {
	return a.issuerStatus("revoke", "Revoke a credential for good (吊销), or end it otherwise (--status)", statuslog.StatusRevoked,
		"revoked (吊销), rescinded (撤销), cancelled (注销) or lapsed (失效)")
}

func (a *app) issuerSuspend() *cobra.Command {
	return a.issuerStatus("suspend", "Suspend a credential (暂扣) until it is reinstated", statuslog.StatusSuspended, "")
}

func (a *app) issuerReinstate() *cobra.Command {
	return a.issuerStatus("reinstate", "Lift a suspension; with --corrects, take back a final status", statuslog.StatusValid, "")
}

// A statusChange is one change of status as the command line gives it.
type statusChange struct {
	dir, node, tokenFile    string
	handle, code            string
	identifier              string
	status, reason, source  string
	effective, correctsText string
	operator                bool
	waitPublished           bool
}

func (a *app) issuerStatus(verb, short string, status statuslog.Status, choices string) *cobra.Command {
	change := statusChange{status: status.String()}
	c := &cobra.Command{
		Use: verb + " --dir DIR --node URL (--handle HEX | --identifier ID | --code TEXT|FILE)", Short: short, Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return a.pushStatus(c.Context(), &change)
		},
	}
	flags := c.Flags()
	flags.StringVar(&change.dir, "dir", "", "the authority's folder")
	flags.StringVar(&change.node, "node", "", "address of a node of the own province, such as http://127.0.0.1:8101")
	flags.StringVar(&change.tokenFile, "token-file", "", "file with the access token (else the environment's "+tokenVariable+")")
	flags.StringVar(&change.handle, "handle", "", "the credential's status handle, 32 hexadecimal digits")
	flags.StringVar(&change.identifier, "identifier", "", "the 证照标识 of a credential without a handle; it goes to the node alone, which tells its subject")
	flags.StringVar(&change.code, "code", "", "the credential itself: its text, or a file that holds it")
	flags.StringVar(&change.reason, "reason", "", "why; no personal data")
	flags.StringVar(&change.source, "source-code", "", "the own system's status code, verbatim")
	flags.StringVar(&change.effective, "effective", "", "from when on, such as 2026-11-22T08:00:00Z (default: now)")
	flags.BoolVar(&change.operator, "operator", false, "have the cluster sign with its operator key, for an authority that cannot")
	flags.BoolVar(&change.waitPublished, "wait-replicated", false, "return only when another province holds the change: then it survives the loss of the whole cluster")
	if choices != "" {
		flags.StringVar(&change.status, "status", change.status, choices)
	}
	if status == statuslog.StatusValid {
		flags.StringVar(&change.correctsText, "corrects", "", "position of the batch, and index in it (POSITION or POSITION/INDEX), whose final status is taken back")
	}
	c.MarkFlagsOneRequired("handle", "identifier", "code")
	c.MarkFlagsMutuallyExclusive("handle", "identifier", "code")
	c.MarkFlagsMutuallyExclusive("operator", "wait-replicated")
	return require(c, "dir", "node")
}

type pushedOutput struct {
	httpapi.Receipt
	Resent       uint64 `json:"resent,omitzero"`       // number of an earlier batch that was sent again first
	ResentEvents bool   `json:"resentEvents,omitzero"` // events whose receipt had never come were sent again, once counted
	Published    bool   `json:"published,omitzero"`    // another province holds it; told with --wait-replicated only
}

func (a *app) pushStatus(ctx context.Context, change *statusChange) error {
	if change.operator {
		return a.pushOperator(ctx, change)
	}
	passphrase, err := a.passphrase()
	if err != nil {
		return err
	}
	f, err := authority.Load(change.dir, passphrase)
	if err != nil {
		return err
	}
	event, about, err := a.event(f, change)
	if err != nil {
		return err
	}
	access, node, err := change.connect()
	if err != nil {
		return err
	}
	defer node.Close()
	if err := askFirst(ctx, node, access, f, about, &event); err != nil {
		return err
	}
	var out pushedOutput
	var unpublished error
	done, err := f.Push([]statuslog.Event{event}, a.now(), func(signed []byte) error {
		var err error
		if !change.waitPublished {
			out.Receipt, err = node.PushBatch(ctx, access, signed)
			return authority.Answer(err)
		}
		out.Receipt, err = node.PushPublished(ctx, access, signed)
		out.Published, unpublished = err == nil, nil
		var problem *client.ProblemError
		if errors.As(err, &problem) && problem.Receipt != nil {
			out.Receipt, unpublished = *problem.Receipt, err
			return nil
		}
		return authority.Answer(err)
	})
	a.tellRestored(done)
	if err != nil {
		return err
	}
	out.Resent = done.Resent
	return errors.Join(a.emitReceipt(out, event.Status), unpublished)
}

// tellRestored says on standard error that the cluster had lost what it once acknowledged: whoever runs it should know.
func (a *app) tellRestored(done authority.Pushed) {
	for _, number := range done.Restored {
		fmt.Fprintf(a.err, "the cluster had lost batch %d, which it had taken; it was sent again\n", number)
	}
}

func (change *statusChange) connect() (access string, node *client.Client, err error) {
	if access, err = token(change.tokenFile); err != nil {
		return "", nil, err
	}
	node, err = client.New(change.node)
	return access, node, err
}

// pushOperator has the cluster sign: nothing of the folder but its request is used.
func (a *app) pushOperator(ctx context.Context, change *statusChange) error {
	f, err := authority.Load(change.dir, nil)
	if err != nil {
		return err
	}
	event, about, err := a.event(f, change)
	if err != nil {
		return err
	}
	access, node, err := change.connect()
	if err != nil {
		return err
	}
	defer node.Close()
	if err := askFirst(ctx, node, access, f, about, &event); err != nil {
		return err
	}
	in := httpapi.Event{
		Subject: &event.Subject, Status: event.Status.String(), Reason: event.Reason, SourceCode: event.SourceCode,
	}
	if change.effective != "" { // else from when the cluster signs: said again, it is the same request
		in.Effective = event.Effective
	}
	if c := event.Corrects; c != nil {
		in.Corrects = &httpapi.Position{Position: c.Position, Index: c.Index}
	}
	var out pushedOutput
	var answered error
	out.ResentEvents, err = f.Ask([]httpapi.Event{in}, func(key string, in httpapi.Events) error {
		out.Receipt, answered = node.PushEventsOnce(ctx, access, key, in)
		return authority.Answer(answered)
	})
	if _, refused := trust.AsRefusal(err); refused && answered != nil {
		return answered // in the node's own words
	}
	if err != nil {
		return err
	}
	return a.emitReceipt(out, event.Status)
}

func (a *app) emitReceipt(out pushedOutput, status statuslog.Status) error {
	return a.emit(out, func(w io.Writer) {
		if out.Resent > 0 {
			fmt.Fprintf(w, "batch %d, whose receipt had never come, was sent again first\n", out.Resent)
		}
		if out.ResentEvents {
			fmt.Fprintln(w, "a request whose receipt had never come was sent again first; it counts once")
		}
		fmt.Fprintf(w, "%s %s: batch %d stands at position %d of the status log of %s\n",
			status, status.Chinese(), out.Number, out.Position, out.Province)
		if out.Published {
			fmt.Fprintln(w, "published: another province holds it")
		}
	})
}

// event makes the event that the flags describe, and the question about the credential as it stands. Where the credential has an
// identifier only, the event has no subject yet.
func (a *app) event(f *authority.Authority, change *statusChange) (e statuslog.Event, about httpapi.StatusRequest, err error) {
	e = statuslog.Event{Kind: statuslog.KindCredential, Reason: change.reason, SourceCode: change.source}
	if e.Subject, about, err = a.meant(f, change); err != nil {
		return e, about, err
	}
	if e.Status, err = statuslog.ParseStatus(change.status); err != nil {
		return e, about, usage(err, trust.Malformed)
	}
	if e.Effective, err = optionalTime("effective", change.effective); err != nil {
		return e, about, err
	}
	if e.Effective.IsZero() {
		e.Effective = a.now()
	}
	if change.correctsText != "" {
		e.Corrects, err = parseRef(change.correctsText)
	}
	return e, about, err
}

// meant returns the credential that is meant: its subject, unless it has an identifier only, and the question about it. One of another
// authority is refused before anything is sent.
func (a *app) meant(f *authority.Authority, change *statusChange) (s trust.Subject, about httpapi.StatusRequest, err error) {
	about.Province = f.Province
	switch {
	case change.handle != "":
		about.Handle = change.handle
		handle, err := parseHandle(change.handle)
		return statuslog.HandleSubject(handle[:]), about, err
	case change.identifier != "":
		about.Identifier = change.identifier
		return s, about, nil
	}
	c, err := a.ownCredential(f, change.code)
	switch {
	case err != nil:
		return s, about, err
	case len(c.Handle) == statuslog.HandleSize:
		about.Handle = hex.EncodeToString(c.Handle)
		return statuslog.HandleSubject(c.Handle), about, nil
	case c.Identifier == "":
		return s, about, errors.New("the credential carries neither a status handle nor an identifier")
	}
	about.Identifier = c.Identifier
	return s, about, nil
}

// askFirst asks the node what it must tell before the event is sent: the subject of a credential that has an identifier only, and whether
// the credential has ended for good, so that the event would change nothing.
func askFirst(ctx context.Context, node *client.Client, access string, f *authority.Authority, about httpapi.StatusRequest, e *statuslog.Event) error {
	if about.Identifier != "" {
		var err error
		if e.Subject, err = askSubject(ctx, node, access, f, about.Identifier); err != nil {
			return err
		}
	}
	if e.Status.Final() || e.Corrects != nil {
		return nil
	}
	now, err := node.LookupStatus(ctx, access, about)
	if err != nil {
		return err
	}
	for _, s := range now.Statuses {
		if s.Authority == f.Authority && s.Status.Final() {
			return fmt.Errorf("the credential is %s %s since %s, for good; nothing was sent. If that was a mistake: hutong issuer reinstate --corrects %d/%d",
				s.Status, s.StatusZH, s.Since, s.Position.Position, s.Position.Index)
		}
	}
	return nil
}

// askSubject has the node, which holds the province's key, tell the subject of a credential that has an identifier only:
// no identifier is stored in the folder.
func askSubject(ctx context.Context, node *client.Client, access string, f *authority.Authority, identifier string) (trust.Subject, error) {
	status, err := node.LookupStatus(ctx, access, httpapi.StatusRequest{Province: f.Province, Identifier: identifier})
	if err != nil {
		return trust.Subject{}, err
	}
	if status.Subject.IsZero() {
		return trust.Subject{}, fmt.Errorf("the node at %s tells no subject: the token is no authority's, or the node is another province's", node.Base())
	}
	return status.Subject, nil
}

// ownCredential reads a credential of the folder's authority. One that does not name its province, such as a file, is
// taken as its own.
func (a *app) ownCredential(f *authority.Authority, from string) (*credential.Credential, error) {
	text, err := a.credentialText(from)
	if err != nil {
		return nil, err
	}
	c, err := formats.Read(text, nil)
	if err != nil {
		return nil, err
	}
	if c.Province != "" && c.Province != f.Province || c.Authority != f.Authority {
		return nil, trust.Refuse(trust.UnknownAuthority, "the credential is of authority %s in %s, this folder is of %s in %s: nobody speaks about another's credentials",
			c.Authority, c.Province, f.Authority, f.Province)
	}
	return c, nil
}

func parseRef(s string) (*statuslog.EventRef, error) {
	position, index, _ := strings.Cut(s, "/")
	var ref statuslog.EventRef
	var err error
	if ref.Position, err = strconv.ParseUint(position, 10, 53); err == nil && index != "" {
		var i uint64
		i, err = strconv.ParseUint(index, 10, 12)
		ref.Index = uint32(i)
	}
	if err != nil {
		return nil, fmt.Errorf("--corrects %.40q, want POSITION or POSITION/INDEX, as the receipt gave them", s)
	}
	return &ref, nil
}
