package issuer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// issuerChange returns revoke, suspend or reinstate. If choices is not empty, it is the help of
// --status.
func issuerChange(verb, short string, status statuslog.Status, choices string) *cobra.Command {
	e := statuslog.Event{Kind: statuslog.KindCredential, Status: status}
	c := cli.Command(verb+" (FILE | CODE | IDENTIFIER)", nil, short)
	file := addFileFlags(c, status != statuslog.StatusValid)
	which := addCredentialFlags(c, "digest")
	c.SetFlagErrorFunc(explainFlag)
	c.Flags().StringVar(&e.Reason, "reason", "", "the reason, without personal data")
	c.Flags().StringVar(&e.SourceCode, "source-code", "", "the status code of the authority's own system, verbatim")
	cli.TimeFlag(c, &e.Effective, "effective", "effective time, such as 2026-11-22T08:00:00Z (default: now)")
	wait := c.Flags().Bool(
		"wait-replicated",
		false,
		"wait until another province has the change, so that it survives the loss of the whole cluster",
	)
	if choices != "" {
		cli.ParsedFlag(c, &e.Status, parseStatus, "status", status.String(), choices)
	}

	if status == statuslog.StatusValid {
		cli.ParsedFlag(
			c,
			&e.Corrects,
			parseRef,
			"corrects",
			"",
			"POSITION or POSITION/INDEX of the event whose final status is reversed",
		)
	}

	return withSender(c, func(s *sender, args []string) (err error) {
		if *wait && s.dir == "" {
			return errors.New("--wait-replicated needs a key directory; `hutong issuer init` creates one")
		}

		if err := which.read(c, args); err != nil {
			return err
		}

		if len(file.digests) > 0 || isBareFile(which.text) {
			if *wait && s.operator {
				return errors.New("for a file without an identifier, --wait-replicated needs the authority's own key")
			}

			return s.changeFile(c, file, which.text, e, *wait)
		}

		if err := s.resolveOwn(c.Context(), which); err != nil {
			return err
		}

		return s.changeLicence(c, which, e, *wait)
	})
}

// changeLicence gives the status of e to a credential with an identifier or a handle.
func (s *sender) changeLicence(c *cobra.Command, which *credentialFlags, e statuslog.Event, wait bool) error {
	ctx := c.Context()
	stated := statement.Statement{Event: e, Name: which.identifier, Start: which.start}
	if err := statement.CheckCurrent(stated, nodeStates{ctx, s}); err != nil {
		return err
	}

	if err := s.prepare(ctx, which, &stated.Event); err != nil {
		return err
	}

	events, err := s.expand(ctx, stated)
	if err != nil {
		return err
	}

	send := s.send
	if s.operator && s.dir != "" {
		send = s.pushUnsigned
	}

	out, sendErr := send(ctx, events, wait)
	if out == nil {
		return sendErr
	}

	e.Effective = events[0].Effective // signing sets it
	err = s.report(c, out, e, api.StatusRequest{Handle: which.handle, Identifier: which.identifier})
	if sendErr != nil {
		return sendErr
	}

	return err
}

type pushedOutput struct {
	api.Receipt
	// number of an earlier batch that was sent again first
	Resent uint64 `json:"resent,omitzero"`
	// earlier events without a receipt were resent
	ResentEvents bool `json:"resentEvents,omitzero"`
	// another province has the batch; set only with --wait-replicated
	Published bool `json:"published,omitzero"`

	Proposal *trust.Digest  `json:"proposal,omitzero"` // the events wait for a second officer, and the receipt is empty
	Digests  []trust.Digest `json:"digests,omitzero"`  // of the signed ranges of a sealed file
}

// prepare sets the event's subject. It fails if the credential has a final status that the event
// would not change.
func (s *sender) prepare(ctx context.Context, which *credentialFlags, e *statuslog.Event) (err error) {
	if which.identifier == "" {
		handle, err := parseHandle(which.handle)
		if err != nil {
			return err
		}

		e.Subject = statuslog.HandleSubject(handle[:])
	}

	if which.identifier != "" {
		e.Subject, err = s.Subject(ctx, which.identifier)
	}

	if err != nil || e.Status.Final() || e.Corrects != nil {
		return err
	}

	current, err := s.node.LookupStatus(ctx, s.token, api.StatusRequest{
		Province:   s.authority.Province,
		Handle:     which.handle,
		Identifier: which.identifier,
	})
	if err != nil {
		return err
	}

	for _, st := range current.Statuses {
		if st.Authority == s.authority.Authority && st.Status.Final() {
			return errFinal(st)
		}
	}

	return nil
}

func errFinal(st api.AuthorityStatus) error {
	return fmt.Errorf(
		"the credential is %s since %s, which is final; nothing was sent. If that was a mistake: hutong issuer reinstate --corrects %d/%d",
		st.Status,
		st.Since,
		st.Position.Position,
		st.Position.Index,
	)
}

// send appends events as one batch, or proposes them. The result is nil unless that has succeeded.
// It may come with an error of the wait for replication.
func (s *sender) send(ctx context.Context, events []statuslog.Event, waitReplicated bool) (*pushedOutput, error) {
	if !s.operator {
		return s.pushSigned(ctx, events, waitReplicated)
	}

	var sent sealOutput
	previews, err := s.preview(ctx, events)
	if err == nil {
		err = s.submit(ctx, events, previews, &sent)
	}

	switch {
	case err != nil:
		return nil, err
	case len(sent.Proposals) > 0:
		return &pushedOutput{Proposal: &sent.Proposals[0]}, nil
	}

	return &pushedOutput{Receipt: sent.Receipts[0]}, nil
}

// pushSigned is send for an authority that signs.
func (s *sender) pushSigned(ctx context.Context, events []statuslog.Event, waitReplicated bool) (*pushedOutput, error) {
	var out pushedOutput
	var unreplicated error
	send := s.post(ctx, &out.Receipt)
	if waitReplicated {
		send = func(signed []byte) (err error) {
			out.Receipt, err = s.node.PushPublished(ctx, s.token, signed)
			out.Published = err == nil
			unreplicated = nil
			if problem, ok := errors.AsType[*client.ProblemError](err); ok && problem.Receipt != nil {
				out.Receipt = *problem.Receipt
				unreplicated = err
				err = nil
			}

			if err == nil {
				s.keep(ctx, &out.Receipt, signed)
			}

			return authority.Outcome(err)
		}
	}

	for i := range events {
		events[i].Effective = cmp.Or(events[i].Effective, cli.Now())
	}

	done, err := s.push(events, send)
	if err != nil {
		return nil, err
	}

	out.Resent = done.Resent
	return &out, unreplicated
}

// pushUnsigned asks the cluster to sign events. The cluster fills in a zero effective time, so a
// repeated command makes the same request.
func (s *sender) pushUnsigned(
	ctx context.Context,
	events []statuslog.Event,
	waitReplicated bool,
) (_ *pushedOutput, err error) {
	request := s.request(events)
	var out pushedOutput
	var nodeErr, unreplicated error
	out.ResentEvents, err = s.authority.PushEvents(request.Events, func(key string, in api.Events) error {
		if out.Receipt, nodeErr = s.postEvents(ctx, key, in); nodeErr == nil && waitReplicated {
			// the same key, so it only waits
			_, unreplicated = s.node.PushEventsPublished(ctx, s.token, key, in)
			out.Published = unreplicated == nil
		}

		return authority.Outcome(nodeErr)
	})

	if _, refused := trust.AsRefusal(err); refused && nodeErr != nil {
		return nil, nodeErr
	}

	if err != nil {
		return nil, err
	}

	return &out, unreplicated
}

func (out *pushedOutput) emit(c *cobra.Command, e statuslog.Event) error {
	return cli.Emit(c, out, func(w i18n.Printer) {
		defer printDigests(w, out.Digests)

		if out.Proposal != nil {
			w.Printf("NOT YET IN FORCE: a second officer must approve proposal %s in the console\n",
				out.Proposal.Short())
			return
		}

		if out.Resent > 0 {
			w.Printf("batch %d had no receipt and was sent again first\n", out.Resent)
		}

		if out.ResentEvents {
			w.Printf("an earlier request had no receipt and was sent again first; it counts once\n")
		}

		out.printResult(w, e)
		if out.Published {
			w.Printf("replicated: another province has it\n")
		}
	})
}

func parseStatus(name string) (statuslog.Status, error) {
	status, err := statuslog.ParseStatus(name)
	return status, cli.Usage(err, trust.Malformed)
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
		return nil, errors.New("want POSITION or POSITION/INDEX from the receipt")
	}

	return &ref, nil
}
