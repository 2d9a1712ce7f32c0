package issuer

import (
	"encoding/csv"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func issuerDoubts() *cobra.Command {
	c := cli.Command("doubts --dir DIR --node URL", cobra.NoArgs, "Print the authority's statuses that are in doubt, as a CSV file for `hutong issuer sync`")
	c.Long = `A status is in doubt after a trust list or a new session took back an event against it. Each row repeats that event. Keep the
genuine rows, change the others to valid, and send the file. After a new session, also ask the nodes of other provinces.`
	dir := cli.RequiredFlag(c, "dir", "the authority's key directory")
	disown := c.Flags().Bool("disown", false, "write valid in every row, if a thief wrote all these events")
	return cli.WithNode(c, "an access token for that node", func(n *client.Client, token string, _ []string) error {
		a, err := authority.Load(*dir, keyfile.Guard{})
		if err != nil {
			return err
		}
		doubts := map[string]api.Change{}
		for page := (api.Page{More: true}); page.More; {
			if page, err = (client.Feed{Client: n, Token: token, Province: a.Province}).Page(c.Context(), page.Next, 0); err != nil {
				return err
			}
			if page.Reset != "" {
				clear(doubts)
			}
			for _, change := range page.Changes {
				key := change.Kind + change.Subject.String()
				switch {
				case change.Authority != a.Authority:
				case change.Status != statuslog.StatusInDoubt:
					delete(doubts, key)
				case change.Void && !doubts[key].Event.Final():
					doubts[key] = change
				}
			}
		}
		rows := [][]string{{"kind", "subject", "status", "effective"}}
		for _, key := range slices.Sorted(maps.Keys(doubts)) {
			d := doubts[key]
			row := []string{d.Kind, d.Subject.String(), d.Event.String(), d.Effective.String()}
			if *disown {
				row[2], row[3] = statuslog.StatusValid.String(), max(d.Effective, cli.Now()).String()
			}
			rows = append(rows, row)
		}
		return csv.NewWriter(c.OutOrStdout()).WriteAll(rows)
	})
}
