package operate

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

func (r *statusRunner) showCRLs(n *client.Client) error {
	state, err := n.CRLs(r.cmd.Context())
	if err != nil {
		return err
	}

	return cli.Emit(r.cmd, state, func(w i18n.Printer) { printCRLs(w, state) })
}

func newClusterFetchCRLsCommand() *cobra.Command {
	c := cli.Command("fetch-crls", cobra.NoArgs,
		"Fetch all CRLs now and wait for the results; fail if a CRL cannot be fetched from any of its addresses")
	return cli.WithNode(
		cli.MarkMutating(c),
		cli.OperatorTokenUsage,
		func(n *client.Client, token string, _ []string) error {
			state, err := n.FetchCRLs(c.Context(), token)
			backoff := delay.NewBackoff(50*time.Millisecond, 5*time.Second)
			for err == nil && countPendingAddresses(state) > 0 {
				pause := backoff.NextBackOff()
				if pause > time.Second {
					cli.Stderr(c).Printf("waiting for %d addresses\n", countPendingAddresses(state))
				}

				if err := delay.Sleep(c.Context(), pause); err != nil {
					return err
				}

				state, err = n.CRLs(c.Context())
			}

			if err != nil {
				return err
			}

			if err := cli.Emit(c, state, func(w i18n.Printer) { printCRLs(w, state) }); err != nil {
				return err
			}

			return checkCRLsFetched(state)
		},
	)
}

func countPendingAddresses(state api.CRLs) (n int) {
	for _, p := range state.Partitions {
		for _, a := range p.Addresses {
			if a.Pending {
				n++
			}
		}
	}

	return n
}

func checkCRLsFetched(state api.CRLs) error {
	failingCount := 0
	for _, p := range state.Partitions {
		if p.Health.NeedsAttention() {
			failingCount++
		}
	}

	switch {
	case failingCount > 0:
		return fmt.Errorf("%d of %d CRLs are out of date or incomplete", failingCount, len(state.Partitions))
	case state.Leader == "":
		return errors.New("the leader has stopped responding; run the command again")
	}

	return nil
}

func printCRLs(w i18n.Printer, state api.CRLs) {
	if state.UncheckedAnchors > 0 {
		symptom, remedy := state.DescribeUnchecked()
		w.Printf("%s\n  %s\n", symptom, remedy)
	}

	if len(state.Partitions) == 0 {
		w.Printf("The trust list contains no CRL addresses.\n")
		return
	}

	if state.Leader == "" {
		w.Printf("The leader is not responding, so the results of the fetches are unknown.\n")
	}

	t := cli.Table{NoWrap: true}
	t.AddHeader("health", "last success", "next update", "address")
	for _, p := range state.Partitions {
		for _, a := range p.Addresses {
			health := p.Health
			nextUpdate := p.NextUpdate
			if health == api.CRLFresh && a.Error != "" { // the CRL is fresh through another address
				health = api.CRLFailing
			} else if a.Delta && !a.Complete {
				nextUpdate = p.DeltaNextUpdate
			}

			t.AddRow(phrase.Word(health), timeOrDash(a.LastSuccess), timeOrDash(nextUpdate), a.Address)
		}
	}

	t.Print(w)
	for _, p := range state.Partitions {
		for _, a := range p.Addresses {
			if a.Error != "" {
				w.Printf("%s (anchor %s): %s\n", a.Address, p.Anchors[0], phrase.Message(a.Error))
			}
		}

		if symptom, remedy, ok := p.CoverageGap(); ok {
			w.Printf("%s\n  %s\n", symptom, remedy)
		}
	}

	if slices.ContainsFunc(state.Partitions, func(p api.CRLPartition) bool { return p.ThisUpdate.IsZero() }) {
		w.Printf("Credentials are indeterminate until their CRL has been fetched at least once (see docs/reference/crls.md).\n")
	}
}

func timeOrDash(t trust.Time) any {
	if t.IsZero() {
		return "-"
	}

	return t
}
