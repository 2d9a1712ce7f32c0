package issuer

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

type resendOutput struct {
	Before uint64 `json:"before"` // the log's last batch of the authority
	Last   uint64 `json:"last"`   // afterwards
}

func issuerResend() *cobra.Command {
	c := cli.Command(
		"resend",
		cobra.NoArgs,
		"Send the batches that the key directory has and the status log lacks, as after a restore",
	)
	return withSender(c, func(s *sender, _ []string) error {
		if s.dir == "" {
			return errors.New(
				"only a key directory keeps what was sent; name it with --dir, or submit the changes again",
			)
		}

		if s.unanswered != nil {
			return s.unanswered
		}

		if s.operator {
			return s.resendEvents(c)
		}

		return s.resendBatches(c, s.listed.LastBatch)
	})
}

// resendBatches serves an authority that signs. before is its last batch in the log.
func (s *sender) resendBatches(c *cobra.Command, before uint64) error {
	if err := s.authority.Resend(cli.Now(), s.post(c.Context(), new(api.Receipt))); err != nil {
		return err
	}

	profile, err := s.node.Profile(c.Context(), s.token)
	if err != nil {
		return err
	}

	out := resendOutput{Before: before, Last: profile.LastBatch}
	return cli.Emit(c, out, func(w i18n.Printer) {
		if out.Last > out.Before {
			w.Printf("the log lacked the batches %d to %d, and has them now\n", out.Before+1, out.Last)
		} else {
			w.Printf("the log has all batches, up to %d\n", out.Last)
		}
	})
}

type resentEventsOutput struct {
	Events int `json:"events"`
}

// resendEvents serves an authority for which the cluster signs.
func (s *sender) resendEvents(c *cobra.Command) error {
	sent, err := s.authority.ResendEvents(eventLog{c.Context(), s})
	if err != nil && sent == 0 {
		return err
	}

	return errors.Join(err, cli.Emitf(
		c,
		resentEventsOutput{sent},
		"events resent: %d. Changes that were made without this directory or approved in the console must be submitted again\n",
		sent,
	))
}

// An eventLog implements authority.EventLog for one command.
type eventLog struct {
	ctx context.Context
	*sender
}

// Read lists the authority's batches.
func (l eventLog) Read() (logged authority.LoggedBatches, err error) {
	logged = authority.LoggedBatches{}
	for page := (api.OwnBatches{More: true}); page.More; {
		if page, err = l.node.OwnBatches(l.ctx, l.token, page.Next); err != nil {
			return logged, err
		}

		if page.Reset != "" {
			clear(logged)
		}

		for _, b := range page.Batches {
			logged[sm3.Sum(b.Signed)] = true
		}
	}

	return logged, nil
}

// Send posts events and stores the receipt.
func (l eventLog) Send(key string, in api.Events) (api.Receipt, error) {
	// Version 1.0.0-rc.2 kept a permanent affirmation without a date, which a node now refuses.
	in.Events = slices.Clone(in.Events)
	for i, e := range in.Events {
		if e.Kind == statuslog.KindAffirmation.String() && e.Expires.IsZero() {
			in.Events[i].Expires = statuslog.NoExpiry
		}
	}

	r, err := l.postUnsigned(l.ctx, key, in)
	return r, authority.ToSendError(err)
}
