package issuer

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

type resendBatchesOutput struct {
	Before uint64 `json:"before"` // the authority's last batch in the log before resending
	Last   uint64 `json:"last"`   // the same after resending
}

func newResendCommand() *cobra.Command {
	c := cli.Command("resend", cobra.NoArgs,
		"Resend the key directory's batches that are missing from the status log, such as after a restore")
	return withSender(c, func(s *sender, _ []string) error {
		if s.keyDir == "" {
			return errors.New("cannot resend without the key directory, which records what was sent; specify it with --dir, or submit the changes again")
		}

		if s.authorityProfileErr != nil {
			return s.authorityProfileErr
		}

		if s.clusterSigns {
			return s.resendEvents(c)
		}

		return s.resendBatches(c, s.authorityProfile.LastBatch)
	})
}

// resendBatches resends the batches of an authority that signs for itself. lastLoggedBatch is the
// number of its last batch in the log.
func (s *sender) resendBatches(c *cobra.Command, lastLoggedBatch uint64) error {
	if err := s.authority.ResendBatches(cli.Now(), s.newBatchPoster(c.Context(), new(api.Receipt))); err != nil {
		return err
	}

	authorityProfile, err := s.nodeClient.AuthorityProfile(c.Context(), s.token)
	if err != nil {
		return err
	}

	out := resendBatchesOutput{Before: lastLoggedBatch, Last: authorityProfile.LastBatch}
	return cli.Emit(c, out, func(w i18n.Printer) {
		if out.Last > out.Before {
			w.Printf("batches %d to %d were missing from the log and have been added\n", out.Before+1, out.Last)
		} else {
			w.Printf("the log contains all batches up to %d\n", out.Last)
		}
	})
}

type resendEventsOutput struct {
	Events int `json:"events"`
}

// resendEvents resends the events of an authority for which the cluster signs.
func (s *sender) resendEvents(c *cobra.Command) error {
	sentCount, err := s.authority.ResendEvents(resendLog{c.Context(), s})
	if err != nil && sentCount == 0 {
		return err
	}

	return errors.Join(err, cli.Emitf(c, resendEventsOutput{sentCount},
		"events resent: %d. Changes that were made without this directory or approved in the console must be submitted again\n",
		sentCount))
}

// A resendLog implements authority.EventLog for one command.
type resendLog struct {
	ctx context.Context
	*sender
}

// ReadBatchDigests lists the authority's batches.
func (l resendLog) ReadBatchDigests() (loggedBatches authority.LoggedBatches, err error) {
	loggedBatches = authority.LoggedBatches{}
	for page := (api.AuthorityBatchPage{More: true}); page.More; {
		if page, err = l.nodeClient.AuthorityBatches(l.ctx, l.token, page.Next); err != nil {
			return loggedBatches, err
		}

		if page.Reset != "" {
			clear(loggedBatches)
		}

		for _, b := range page.Batches {
			loggedBatches[sm3.Sum(b.Signed)] = true
		}
	}

	return loggedBatches, nil
}

// Send posts events and stores the receipt.
func (l resendLog) Send(idempotencyKey string, request api.Events) (api.Receipt, error) {
	r, err := l.postUnsignedEvents(l.ctx, idempotencyKey, request)
	return r, authority.ToSendError(err)
}
