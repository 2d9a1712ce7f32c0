package issuer

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func newRetireCommand() *cobra.Command {
	c := cli.Command("retire SOURCE", cobra.ExactArgs(1),
		"Stop waiting for the heartbeats of a source that is no longer used")
	c.Long = `Stop the source's connector first, because its next heartbeat would reactivate the source. The
source's licences keep the statuses that are in the log.`
	assumeYes := c.Flags().Bool("yes", false, "do not ask for confirmation")
	return withSender(c, func(s *sender, args []string) error {
		if s.authorityProfileErr != nil {
			return s.authorityProfileErr
		}

		sourceName := args[0]
		if !s.authorityProfile.HasSource(sourceName) {
			return fmt.Errorf("the authority has no source %.40q; `hutong issuer show` lists its sources", sourceName)
		}

		err := cli.Confirm(c, *assumeYes,
			"A licence that is revoked only in this source will count as valid. Retire the source?")
		if err != nil {
			return err
		}

		var cfg connector.Config
		s.configureConnector(&cfg)
		request := s.authorityProfile.NewHeartbeat(sourceName, cli.Now().Std())
		request.Action = statuslog.RetireSource
		authorityProfile, err := retryWhileBusy(c.Context(), s.notices, func() (api.AuthorityProfile, error) {
			return cfg.PushHeartbeat(c.Context(), request)
		})
		if err != nil {
			return err
		}

		return cli.Emit(c, authorityProfile, func(w i18n.Printer) {
			w.Printf("source %s: retired\n", sourceName)
			printSources(w, &authorityProfile)
		})
	})
}

// printSources prints the state of each source, and what to do if the authority is overdue.
func printSources(w i18n.Printer, authorityProfile *api.AuthorityProfile) {
	for _, s := range authorityProfile.Sources {
		switch {
		case s.AsOf.IsZero():
			w.Printf("source %s: overdue, no heartbeat counts yet\n", s.Name)
		case s.Overdue:
			w.Printf("source %s: overdue, last heartbeat %s\n", s.Name, s.AsOf)
		default:
			w.Printf("source %s: current, last heartbeat %s\n", s.Name, s.AsOf)
		}
	}

	switch {
	case authorityProfile.Overdue && len(authorityProfile.Sources) > 1:
		w.Printf("No licence of this authority is valid while a source is overdue; start `hutong issuer sync` for that source, or run `hutong issuer retire` if it is no longer used.\n")
	case authorityProfile.Overdue:
		w.Printf("No licence of this authority is valid until it sends an issuer heartbeat; start `hutong issuer sync`.\n")
	}
}
