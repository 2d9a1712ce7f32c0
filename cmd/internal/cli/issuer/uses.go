package issuer

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

func newUsesCommand() *cobra.Command {
	var request api.UsageRequest
	c := cli.Command("uses (FILE | CODE | IDENTIFIER)", nil,
		"Show where and when a credential was verified (for its issuer or holder; use a node of its home province)")
	credFlags := addCredentialFlags(c)
	cli.TimeFlag(c, &request.From, "from", "earliest time, such as 2026-11-22T08:00:00Z (default: the oldest record)")
	cli.TimeFlag(c, &request.Until, "until", "latest time (default: now)")
	c.Flags().Uint64Var(&request.Limit, "limit", 100, "maximum number of records to show, newest first (1 to 1024)")
	c.Flags().StringVar(&request.Before, "before", "", "continue from the cursor that an earlier run printed")
	return cli.WithNode(c, "the access token", func(n *client.Client, token string, args []string) (err error) {
		if err := credFlags.parseArgument(c, args); err != nil {
			return err
		}

		if isBareFile(credFlags.text) {
			request.Subject, err = lookupFileSubject(c.Context(), n, token, credFlags.text)
		} else {
			request.Province, err = credFlags.resolve(nil)
		}

		if err != nil {
			return err
		}

		request.Handle = credFlags.handle
		request.Identifier = credFlags.identifier
		uses, err := n.UsageRecords(c.Context(), token, request)
		if err != nil {
			return err
		}

		return cli.Emit(c, uses, func(w i18n.Printer) { printUsageRecords(w, uses) })
	})
}

// lookupFileSubject returns the subject of a bare file that the token's authority has sealed.
func lookupFileSubject(ctx context.Context, n *client.Client, token, file string) (trust.Subject, error) {
	history, err := n.FileHistory(ctx, token, []byte(file))
	if err != nil {
		return trust.Subject{}, err
	}

	if history.Subject.IsZero() {
		return trust.Subject{}, trust.Refuse(trust.UnknownAuthority,
			"the file is not recognized as issued by this authority; only its issuer can list the checks of a file without an identifier")
	}

	return history.Subject, nil
}

var gapDescriptionsByCause = map[string]string{
	"crash":         "a node crashed",
	"not-written":   "a node could not write them",
	"not-delivered": "they could not be delivered",
	"misdated":      "they were dated in the future",
	"evicted":       "they were removed for lack of space",
	"lost":          "a node or the database lost them",
	"unavailable":   "none of the stores that responded has them",
}

func printUsageRecords(w i18n.Printer, uses api.UsagePage) {
	var table cli.Table
	for _, record := range uses.Uses {
		requester := strings.TrimSpace(record.Requester + " " + record.RequesterName)
		if record.Query != "" {
			table.AddRow(
				record.Time,
				record.Province,
				requester,
				phrase.New("%s: %s", phrase.TermOf("operation", record.Operation),
					phrase.TermOf("outcome", record.Outcome)),
				phrase.New("query %s, legal basis %s", record.Query, record.LegalBasis),
				record.Purpose,
			)
			continue
		}

		var details []string
		if record.Mirror != "" {
			details = append(details, w.Sprintf("reported by mirror %s", record.Mirror))
		}

		if record.Disclosed {
			details = append(details, w.Sprintf("content disclosed"))
		}

		for _, r := range record.Reasons {
			details = append(details, strings.TrimSpace(r.Code+" "+w.Pick(r.ZH, "")))
		}

		table.AddRow(
			record.Time,
			record.Province,
			requester,
			cli.VerdictLabel(record.Result),
			strings.Join(details, ", "),
		)
	}

	table.Print(w)
	if len(uses.Uses)+len(uses.Gaps) == 0 {
		w.Printf("no usage records since %s\n", uses.Since)
	}

	for _, g := range uses.Gaps {
		cause := phrase.Word(cmp.Or(gapDescriptionsByCause[g.Cause], g.Cause))
		if g.Province == "" {
			w.Printf("incomplete: records from %s to %s may be missing: %s\n", g.From, g.Until, cause)
		} else {
			w.Printf("incomplete: records of checks in %s from %s to %s may be missing: %s\n",
				g.Province, g.From, g.Until, cause)
		}
	}

	if len(uses.Missing) > 0 {
		w.Printf("incomplete: %s did not respond; try again later\n", strings.Join(uses.Missing, ", "))
	}

	if uses.Next != "" {
		w.Printf("there may be more records; continue with --before %s\n", uses.Next)
	}
}
