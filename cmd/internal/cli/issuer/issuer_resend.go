package issuer

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/ops/words"
)

type resendOutput struct {
	Before uint64 `json:"before"` // the log's last batch of the authority
	Last   uint64 `json:"last"`   // afterwards
}

func issuerResend() *cobra.Command {
	c := cli.Command("resend --dir DIR --node URL", cobra.NoArgs, "Send the batches that the key directory has and the status log lacks, as after a restore")
	withSender(c, func(s *sender, _ []string) (err error) {
		if err := s.connect(); err != nil {
			return err
		}
		last := func() (uint64, error) {
			profile, err := s.node.Profile(c.Context(), s.token)
			if err == nil && profile.Operated {
				err = errors.New("the cluster signs for this authority, so its key directory has no batches; submit the changes again")
			}
			return profile.LastBatch, err
		}
		var out resendOutput
		if out.Before, err = last(); err != nil {
			return err
		}
		if err := s.authority.Resend(cli.Now(), s.post(c.Context(), new(api.Receipt))); err != nil {
			return err
		}
		if out.Last, err = last(); err != nil {
			return err
		}
		return cli.Emit(c, out, func(w words.Printer) {
			if out.Last > out.Before {
				w.Printf("the log lacked the batches %d to %d, and has them now\n", out.Before+1, out.Last)
			} else {
				w.Printf("the log has all batches, up to %d\n", out.Last)
			}
		})
	})
	cli.Require(c, "dir")
	return c
}
