package issuer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

func issuerAffirm() *cobra.Command {
	e := statuslog.Event{Kind: statuslog.KindAffirmation, Status: statuslog.StatusValid}
	c := cli.Command(
		"affirm FILE…",
		cobra.RangeArgs(1, statuslog.MaxEvents),
		"State that the authority has issued these credentials",
	)
	c.Long = `A sealed PDF or OFD without an identifier is "genuine and unchanged, status not known" until it is affirmed. This lifts no suspension.
A node reads no dates from the pages, so give --expires if the credential ends. Keep the printed digests: they revoke a file that is lost.
Of other credentials, the command registers a digest, so that they stay valid after a theft of the key. A version supersedes the lower ones, and does not inherit their status.
Give only credentials from the authority's own records: the command does not verify them.`
	cli.EndFlag(
		c,
		&e.Expires,
		"expires",
		"last day of the credential, such as 2031-11-22, the time of its end, or 长期 (default: as affirmed before, or 长期)",
	)
	cli.TimeFlag(c, &e.Effective, "effective", "effective time, such as 2026-11-22T08:00:00Z (default: now)")
	id := c.Flags().String(
		"identifier",
		"",
		"the 证照标识 of the licence that the file shows, so that both share one status",
	)
	return withSender(c, func(s *sender, files []string) error {
		var events []statuslog.Event
		var read []*credential.Credential
		seen := map[trust.Subject]bool{}
		for i, file := range files {
			text, err := cli.CredentialText(c, file)
			switch bare := err == nil && isBareFile(text); {
			case err != nil:
				return err
			case bare && len(files) > 1:
				return fmt.Errorf(
					"credential %d is a sealed file without an identifier; affirm it by itself, or many with `hutong issuer sync`",
					i+1,
				)
			case bare:
				return s.affirmFile(c, text, e, *id)
			}

			issuance, of, err := issuanceOf(s.authority, text)
			if err != nil {
				return fmt.Errorf("credential %d: %w", i+1, err)
			}

			if !seen[issuance.Subject] {
				seen[issuance.Subject] = true
				events = append(events, issuance)
				read = append(read, of)
			}
		}

		if slices.ContainsFunc([]string{"expires", "effective", "identifier"}, c.Flags().Changed) {
			return errors.New(
				"--expires, --effective and --identifier are only for a sealed file without an identifier; omit them",
			)
		}

		return s.registerAll(c, events, read)
	})
}

// affirmFile states e about a sealed file without an identifier. id names the licence that the file
// shows, or is empty.
func (s *sender) affirmFile(c *cobra.Command, data string, e statuslog.Event, id string) error {
	file, err := s.readFile(c.Context(), data)
	if err != nil {
		return err
	}

	if !file.Whole {
		return errors.New("the file was changed after sealing; nothing was sent. Affirm the file as it was issued")
	}

	ranges, err := s.lookUpRanges(c.Context(), file.Ranges)
	if err != nil {
		return err
	}

	if i := slices.IndexFunc(ranges, signedRange.adverse); i >= 0 {
		st := ranges[i].Statuses[0]
		return fmt.Errorf(
			"the file or an earlier revision of it is %s since %s; nothing was sent. Only `hutong issuer reinstate` lifts that",
			st.Status,
			st.Since,
		)
	}

	stated := statement.Statement{Event: e, Name: id}
	stated.Subject = ranges[len(ranges)-1].Subject
	for _, r := range ranges { // a repeated affirmation or a further seal must not lift the end or the licence's status
		stated.Linked = cmp.Or(r.licence(), stated.Linked)
		if len(r.Affirmations) > 0 && !c.Flags().Changed("expires") {
			stated.Expires = r.Affirmations[0].Expires
		}
	}

	stated.Licence = stated.Linked
	if !stated.Expires.IsZero() && !c.Flags().Changed("expires") {
		stated.Expires = max(stated.Expires, cmp.Or(e.Effective, cli.Now())+1) // an event cannot end before it begins
		stated.Effective = cmp.Or(e.Effective, cli.Now())
	}

	events, err := s.expand(c.Context(), stated)
	if err != nil {
		return err
	}

	// only a file that names its authority can be registered
	if issuance, _, err := issuanceOf(s.authority, data); err == nil {
		if _, err := s.register(c, []statuslog.Event{issuance}); err != nil {
			return err
		}
	}

	out, err := s.send(c.Context(), events, false)
	if out == nil {
		return err
	}

	out.Digests = file.Ranges
	e.Effective = events[0].Effective // signing sets it
	err = s.report(c, out, e, api.StatusRequest{})
	if err != nil || out.Proposal != nil {
		return err
	}

	return s.warnUnlessValid(c.Context(), data, out.Index)
}

// warnUnlessValid ends the command with the exit code of an indeterminate verdict if an affirmed
// file does not pass.
func (s *sender) warnUnlessValid(ctx context.Context, data string, index uint64) error {
	v, err := s.node.Verify(ctx, verdict.Request{Credential: data, Index: index})
	if err != nil {
		s.notices.Printf("the file is affirmed, but could not be verified: %v\n", err)
		return nil
	}

	if v.Result == verdict.Valid {
		return nil
	}

	r := v.Reasons[0]
	s.notices.Printf("the file is affirmed, but it is not valid now: %s (%s)\n", s.notices.Pick(r.ZH, r.EN), r.Code)
	return cli.ResultError(cli.ExitIndeterminate)
}

// registerAll logs the issuances of the credentials in read, after the events that their versions
// imply.
func (s *sender) registerAll(c *cobra.Command, events []statuslog.Event, read []*credential.Credential) error {
	for i, of := range read {
		if err := s.supersede(c.Context(), events[i], of.Identifier, of.Face); err != nil {
			return fmt.Errorf("superseding the lower versions: %w", err)
		}
	}

	receipt, err := s.register(c, events)
	if err != nil {
		return err
	}

	return cli.Emit(c, receipt, func(w i18n.Printer) {
		w.Printf("%d registered: batch %d is at position %d of the status log of %s\n",
			len(events), receipt.Number, receipt.Position, receipt.Province)
	})
}

// issuanceOf returns the event that registers a credential of owner, and the credential.
func issuanceOf(owner *authority.Authority, text string) (statuslog.Event, *credential.Credential, error) {
	read, err := formats.Read(text, nil)
	if err == nil && !lacksAuthority(read) {
		err = checkOwn(owner, read)
	}

	if err != nil {
		return statuslog.Event{}, nil, err
	}

	subject := statuslog.IssuanceSubject(read.Message, read.Signature)
	return statuslog.Event{
		Kind:      statuslog.KindIssuance,
		Subject:   subject,
		Status:    statuslog.StatusValid,
		Effective: cli.Now(),
	}, read, nil
}

// lacksAuthority reports whether c is a sealed file with an identifier but without a well-formed
// code of its authority. Only its issuance can tell which of a platform's authorities it is from.
func lacksAuthority(c *credential.Credential) bool {
	_, err := identifier.ParseUSCC(c.Authority)
	return err != nil && c.Sealed != nil && !c.IsBareFile()
}

// register logs issuances as one batch. A repetition is harmless.
func (s *sender) register(c *cobra.Command, events []statuslog.Event) (receipt api.Receipt, err error) {
	if !s.operator {
		_, err = s.push(events, s.post(c.Context(), &receipt))
		return receipt, err
	}

	in := api.Events{Authority: s.authority.Authority}
	for _, e := range events {
		in.Events = append(in.Events, api.Event{Kind: e.Kind.String(), Subject: &e.Subject, Status: e.Status.String()})
	}

	return s.postEvents(c.Context(), client.NewKey(), in)
}
