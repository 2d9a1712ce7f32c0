package issuer

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func issuerRegister() *cobra.Command {
	c := cli.Command("register [--dir DIR] --node URL FILE…", cobra.RangeArgs(1, statuslog.MaxEvents),
		"Log the content of issued credentials, so that they stay valid after a theft of the key")
	c.Long = `Logs a digest of each credential's signed content. It reveals nothing about the holder. A version supersedes the lower ones.
Register only credentials from the authority's own records: the command does not verify them.`
	return withSender(c, func(s *sender, files []string) error {
		var events []statuslog.Event
		var read []*credential.Credential
		seen := map[trust.Subject]bool{}
		for i, file := range files {
			text, err := cli.CredentialText(c, file)
			if err != nil {
				return err
			}
			e, of, err := issuanceOf(s.authority, text)
			if err != nil {
				return fmt.Errorf("credential %d: %w", i+1, err)
			}
			if !seen[e.Subject] {
				seen[e.Subject], events, read = true, append(events, e), append(read, of)
			}
		}
		for i, of := range read {
			if err := s.supersede(c.Context(), events[i], of.Identifier, of.Face); err != nil {
				return fmt.Errorf("superseding the lower versions: %w", err)
			}
		}
		receipt, err := s.register(c, events)
		if err != nil {
			return err
		}
		return cli.Emit(c, receipt, func(w words.Printer) {
			w.Printf("%d registered: batch %d is at position %d of the status log of %s\n", len(events), receipt.Number, receipt.Position, receipt.Province)
		})
	})
}

// issuanceOf returns the event that registers a credential of owner, and the credential.
func issuanceOf(owner *authority.Authority, text string) (statuslog.Event, *credential.Credential, error) {
	read, err := readOwn(owner, text)
	if err != nil {
		return statuslog.Event{}, nil, err
	}
	subject := statuslog.IssuanceSubject(read.Message, read.Signature)
	return statuslog.Event{Kind: statuslog.KindIssuance, Subject: subject, Status: statuslog.StatusValid, Effective: cli.Now()}, read, nil
}

// register connects and logs issuances as one batch. A repetition is harmless.
func (s *sender) register(c *cobra.Command, events []statuslog.Event) (receipt api.Receipt, err error) {
	if err := s.connect(); err != nil {
		return receipt, err
	}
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
