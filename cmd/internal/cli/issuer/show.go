package issuer

import (
	"context"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/tools/connector"
	"github.com/hutong-project/hutong/node/tools/statusimport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

type showOutput struct {
	Province  trust.Province        `json:"province"`
	Authority string                `json:"authority"`
	Name      string                `json:"name,omitzero"`
	Keys      *keyDirState          `json:"keyDirectory,omitzero"`
	Node      *api.AuthorityProfile `json:"node,omitzero"` // absent if no node is configured

	Waiting int `json:"waiting,omitzero"` // open proposals; counted only while the authority is overdue
	Held    int `json:"held,omitzero"`    // see api.HeldChanges

	Gaps api.GapReport `json:"gaps,omitzero"`

	Holds []localHold `json:"holds,omitzero"`

	Refusals []api.RefusalCount `json:"refusals,omitempty"`
}

// A localHold is a confirmation for which a connector on this machine is waiting.
type localHold struct {
	StateDir string `json:"stateDirectory"`
	Code     string `json:"code"`
}

// findLocalHolds reads the state directories in the current directory. The node does not know that a
// table looks incomplete, because such a hold writes nothing to the log.
func findLocalHolds() (holds []localHold) {
	entries, _ := os.ReadDir(".") // the rest of the output is useful without them
	for _, entry := range entries {
		if code := connector.UnconfirmedCode(entry.Name()); code != "" {
			holds = append(holds, localHold{entry.Name(), code})
		}
	}

	return holds
}

type keyDirState struct {
	Dir       string       `json:"dir"`
	ID        string       `json:"id"`
	Request   trust.Digest `json:"request"`
	StatusKey string       `json:"statusKey"`
	LastBatch uint64       `json:"lastBatch"`
	Unsent    bool         `json:"unsent"` // the outbox has a change without a receipt
}

func newShowCommand() *cobra.Command {
	c := cli.Command("show", cobra.NoArgs,
		"Show the authority, its key directory and its state on the node, or list its statuses in doubt")
	c.Long = `A status is in doubt when a trust list or a new epoch has voided an adverse event. Each row of
--doubts repeats such an event. Keep the genuine rows, change the others to valid, and import
the file. After a new epoch, also ask the nodes of other provinces.`
	dir := keyDirFlag(c)
	address := cli.OptionalNodeFlag(c)
	tokenFile := cli.TokenFlag(c, "an access token for that node")
	doubtsFlag := c.Flags().Bool("doubts", false,
		"print the statuses that are in doubt, as a CSV file for hutong issuer import")
	disown := c.Flags().Bool("disown", false,
		"like --doubts, but with the status set to valid in every row; use it if an attacker wrote all these events")
	return cli.SetAction(c, func([]string) (err error) {
		s := &sender{keyDir: dir(), notices: cli.Stderr(c)}
		listDoubts := *doubtsFlag || *disown
		if s.keyDir != "" {
			if s.authority, err = authority.Load(s.keyDir, keyfile.Protector{}); err != nil {
				return err
			}

			if *address == "" && !listDoubts {
				return s.showAuthority(c)
			}
		}

		if s.nodeClient, s.token, err = openNodeClient(*address, *tokenFile); err != nil {
			return err
		}

		defer s.nodeClient.Close()

		// Another province's node has doubts too, and its token is not the authority's.
		if s.keyDir == "" || !listDoubts {
			if err := s.identifyAuthority(c.Context()); err != nil {
				return err
			}
		}

		if listDoubts {
			return printStatusesInDoubt(c, s.nodeClient, s.token, s.authority, *disown)
		}

		return errors.Join(s.showAuthority(c), s.authorityProfileErr)
	})
}

func (s *sender) showAuthority(c *cobra.Command) error {
	a := s.authority
	out := showOutput{Province: a.Province, Authority: a.Authority, Name: a.Name, Holds: findLocalHolds()}
	if s.keyDir != "" {
		lastBatch, err := a.LastBatchNumber()
		if err != nil {
			return err
		}

		out.Keys = &keyDirState{
			s.keyDir,
			a.ID,
			a.RequestDigest,
			a.StatusKey.ID().Short(),
			lastBatch,
			a.HasUnconfirmedChanges(),
		}
	}

	if s.nodeClient != nil && s.authorityProfileErr == nil {
		out.Node = &s.authorityProfile
		out.Gaps = s.fetchGaps(c.Context())
		out.Held = out.Gaps.Held
		out.Refusals = s.fetchRefusals(c.Context())
	}

	if s.authorityProfile.Overdue && s.authorityProfile.SecondOfficer {
		proposals, err := s.nodeClient.Proposals(c.Context(), s.token)
		if err != nil { // listing proposals needs a leader, but the rest of the output is useful without one
			s.notices.Printf("WARNING: %s\n", err)
		}

		for _, p := range proposals {
			if p.Stage == "pending" || p.Stage == "approved" {
				out.Waiting++
			}
		}
	}

	return cli.Emit(c, out, out.print)
}

// fetchGaps only warns about a failure, because the rest of the output is useful without the report.
func (s *sender) fetchGaps(ctx context.Context) api.GapReport {
	gaps, err := s.nodeClient.Gaps(ctx, s.token)
	if err != nil {
		s.notices.Printf("WARNING: %s\n", err)
	}

	return gaps
}

// fetchRefusals only warns about a failure, like fetchGaps.
func (s *sender) fetchRefusals(ctx context.Context) []api.RefusalCount {
	refusals, err := s.nodeClient.Refusals(ctx, s.token)
	if err != nil || len(refusals.Missing) > 0 {
		s.notices.Printf("The counts of refused licences are incomplete, because a node did not respond.\n")
	}

	if refusals.Off {
		s.notices.Printf("Refused licences are not counted, because the province keeps no usage records.\n")
	}

	return refusals.Counts
}

func (out showOutput) print(w i18n.Printer) {
	w.Printf("authority %s in province %s\n", strings.TrimSpace(out.Authority+" "+out.Name), out.Province)
	if k := out.Keys; k != nil {
		w.Printf("key directory %s: id %s, status key %s, last signed batch %d, request digest\n  %s\n",
			k.Dir, k.ID, k.StatusKey, k.LastBatch, k.Request)
		if k.Unsent || (out.Node != nil && out.Node.LastBatch < k.LastBatch) {
			w.Printf("Changes made from this directory may be missing from the log; run `hutong issuer resend`.\n")
		}
	}

	switch authorityProfile := out.Node; {
	case authorityProfile == nil:
	case authorityProfile.Name == "":
		w.Printf("The authority is not in the trust list yet; ask the province's operator.\n")
	case authorityProfile.Operated:
		w.Printf("The cluster may sign the authority's statuses. Last batch in the log: %d.\n",
			authorityProfile.LastBatch)
	default:
		w.Printf("The authority signs its own statuses. Last batch in the log: %d.\n", authorityProfile.LastBatch)
	}

	if out.Node != nil {
		printSources(w, out.Node)
	}

	printGaps(w, out.Gaps)
	if out.Held > 0 {
		w.Printf("Licences and files that are indeterminate because a mass change is on hold: %d. Read the connector's report.csv, and then repair the table or run `hutong issuer confirm` with the code in the connector's log.\n",
			out.Held)
	}

	for _, hold := range out.Holds {
		w.Printf("The connector with the state directory %s is waiting for a confirmation. Read its log and its report.csv, and then repair the table or run `hutong issuer confirm --state %s %s`.\n",
			hold.StateDir, hold.StateDir, hold.Code)
	}

	if out.Holds == nil && out.Node != nil && out.Node.Overdue && !out.Node.AsOf.IsZero() {
		w.Printf("A running connector also stops its heartbeats while its table looks incomplete; read the connector's log.\n")
	}

	for _, count := range out.Refusals {
		w.Printf("Licences turned away as %s: %d in 7 days, %d in 30 days.\n",
			count.Reason, count.Last7Days, count.Last30Days)
	}

	if out.Waiting > 0 {
		w.Printf("Proposals waiting for a second officer: %d. A program's proposals may hold back its heartbeats until they are approved in the console.\n",
			out.Waiting)
	}
}

func printGaps(w i18n.Printer, gaps api.GapReport) {
	if gaps.Unreported > 0 {
		w.Printf("Data sources that have not reported which licences would be turned away: %d.\n", gaps.Unreported)
	}

	if gaps.Oldest.IsZero() {
		return
	}

	w.Printf("Licences in force: %d. At least %d would be turned away; seals are not checked.\n",
		gaps.InForce, gaps.TurnedAway)
	for _, cause := range gaps.Causes {
		w.Printf("  %d: %s. Responsible: %s. %s\n", cause.Count, cause.Why, cause.Who, cause.Remedy)
	}

	for _, own := range gaps.Authorities {
		for _, code := range slices.Sorted(maps.Keys(own.Types)) {
			w.Printf("Licences of the type %s, which is not granted: %d.\n", code, own.Types[code])
		}
	}
}

// printStatusesInDoubt prints the result of statusimport.ReadDoubts as CSV.
func printStatusesInDoubt(
	c *cobra.Command,
	nodeClient *client.Client,
	token string,
	a *authority.Authority,
	disown bool,
) error {
	doubts, err := statusimport.ReadDoubts(c.Context(), nodeClient, token, a.Province, a.Authority)
	if err != nil {
		return err
	}

	undatedCount := 0
	rows := [][]string{{"kind", "subject", "status", "effective", "expires"}}
	for _, key := range slices.Sorted(maps.Keys(doubts)) {
		doubt := doubts[key]
		row := []string{doubt.Kind, doubt.Subject.String(), doubt.Event.String(), doubt.Effective.String(), ""}
		valid := statuslog.StatusValid.String()
		expiresAt := doubt.InDoubtAfter
		switch {
		case expiresAt.IsZero() && disown:
			row[2] = valid
			row[3] = max(doubt.Effective, cli.Now()).String()
		case expiresAt.IsZero():
		case disown && doubt.Expires.IsZero(): // only the officer may declare the licence permanent
			row[2] = valid
			row[3] = cli.Now().String()
			undatedCount++
		case disown: // restate the expiry date in force, unless it has passed
			if expiresAt = doubt.Expires; expiresAt <= cli.Now() {
				continue
			}

			row[2] = valid
			row[3] = cli.Now().String()
			row[4] = expiresAt.String()
		default: // an event cannot expire before it takes effect
			row[2] = valid
			row[3] = min(cli.Now(), expiresAt-1).String()
			row[4] = expiresAt.String()
		}

		rows = append(rows, row)
	}

	if undatedCount > 0 {
		cli.Stderr(c).Printf("Rows that need a date in the column \"expires\": %d. Enter the last valid day, or 长期 (never) for a permanent licence; `hutong issuer import` names these rows.\n",
			undatedCount)
	}

	return sheet.NewWriter(c.OutOrStdout()).WriteAll(rows)
}
