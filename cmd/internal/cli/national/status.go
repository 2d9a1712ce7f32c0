package national

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
)

// maxNameWidth is the maximum width of a member's name in a table, in columns.
const maxNameWidth = 14

// displayText returns a node's sentence in a form that is safe to print, because an attacker may
// control the node.
func displayText(w i18n.Printer, s api.Sentence) string { return i18n.Printable(w.Pick(s.ZH, s.EN)) }

func newStatusCommand() *cobra.Command {
	c := cli.Command("status [CODE [WORD...]]", cobra.ArbitraryArgs,
		"Show the state of all members and any actions that are due, or show one member and its authorities, or those whose name or code contains every word")
	ws := addWorkspaceFlags(c)
	ws.isReadOnly = true
	return cli.SetAction(c, ws.newNodeRequestRunner(func(args []string) error {
		if len(args) == 0 {
			country, err := cli.CallNode(ws.nodeAddresses, func(n *client.Client) (api.Country, error) {
				return n.Country(c.Context())
			})
			if err != nil {
				return err
			}

			return cli.Emit(c, country, func(w i18n.Printer) { printCountry(w, country) })
		}

		province, err := trust.ParseProvince(args[0])
		if err != nil {
			return err
		}

		member, err := cli.CallNode(ws.nodeAddresses, func(n *client.Client) (api.MemberDetail, error) {
			return fetchMember(c, n, province, strings.Join(args[1:], " "))
		})
		if err != nil {
			return err
		}

		return cli.Emit(c, member, func(w i18n.Printer) { printMember(w, member) })
	}))
}

// fetchMember returns a member with the authorities that match search. For JSON output it fetches all
// of them, and otherwise only the first page, which has those with problems.
func fetchMember(c *cobra.Command, n *client.Client, province trust.Province, search string) (api.MemberDetail, error) {
	detail, err := n.CountryMember(c.Context(), province, search, 0)
	if err != nil || !cli.WantsJSON(c) {
		return detail, err
	}

	for detail.Next > 0 && detail.Next == len(detail.Authorities) && detail.Next < maxAuthorities {
		page, err := n.CountryMember(c.Context(), province, search, detail.Next)
		if err != nil {
			return detail, err
		}

		if len(page.Authorities) == 0 {
			break
		}

		detail.Authorities = append(detail.Authorities, page.Authorities...)
		detail.Next = page.Next
	}

	return detail, nil
}

// maxAuthorities stops the paging if a node keeps inventing authorities.
const maxAuthorities = 1 << 16

func printCountry(w i18n.Printer, country api.Country) {
	cli.PrintIndented(w, 0, "%s", displayText(w, country.Headline))
	if country.National == nil {
		printDueItems(w, country.Due)
		return
	}

	cli.PrintIndented(w, 0, "%s", displayText(w, country.Summary))
	printDueItems(w, country.Due)
	w.Printf("\n")
	t := cli.Table{NoWrap: true}
	t.AddHeader("member", "state", "list", "age", "format", "auth.", "uncovered", "overdue", "receives")
	for _, m := range country.Members {
		authorityCounts := m.Authorities
		t.AddRow(
			string(m.Province)+" "+cli.Truncate(displayText(w, m.Name), maxNameWidth),
			displayText(w, m.State),
			nationalListCell(m),
			headAgeCell(m),
			valueIfKnown(m.FormatVersion > 0, m.FormatVersion),
			valueIfKnown(m.TrustList > 0, authorityCounts.Total),
			valueIfKnown(m.TrustList > 0, authorityCounts.None),
			valueIfKnown(m.TrustList > 0, authorityCounts.Overdue),
			receptionCell(m, maxMissingInTable),
		)
	}

	t.Print(w)
	w.Printf("\nNational list %d is valid until %s.\n", country.National.Sequence, country.National.NextUpdate)
	if country.Scope != (api.Sentence{}) {
		cli.PrintIndented(w, 0, "%s", displayText(w, country.Scope))
	}
}

var labelsByLevel = map[api.Level]phrase.Text{
	api.LevelUnknown: phrase.New("NOW"),
	api.LevelUrgent:  phrase.New("NOW"),
	api.LevelWarning: phrase.New("TODAY"),
	api.LevelNotice:  phrase.New("NOTE"),
}

func printDueItems(w i18n.Printer, items []api.DueAction) {
	for _, item := range items {
		w.Printf("\n")
		cli.PrintHangingIndent(w, 0, "%s  %s", labelsByLevel[item.Level], displayText(w, item.Title))
		cli.PrintIndented(w, 2, "%s", displayText(w, item.Text))
		if !item.Since.IsZero() {
			w.Printf("  since %s\n", item.Since)
		}

		if !item.Until.IsZero() {
			w.Printf("  deadline %s\n", item.Until)
		}

		w.Printf("  who acts: %s\n", displayText(w, item.Who))
		if item.Command != "" {
			w.Printf("  %s\n", i18n.Printable(item.Command))
		}
	}
}

func valueIfKnown(isKnown bool, value any) any {
	if !isKnown {
		return "?"
	}

	return value
}

// nationalListCell returns the number of the member's national list, marked with ! if the list
// differs from the node's.
func nationalListCell(m api.Member) any {
	if m.Holds != registry.ListSame {
		return valueIfKnown(m.NationalList > 0, fmt.Sprint(m.NationalList, "!"))
	}

	return m.NationalList
}

func headAgeCell(m api.Member) any {
	age := time.Duration(m.AgeSeconds) * time.Second
	if age > time.Hour {
		return api.Sentence{ZH: i18n.ZH.Sprintf("%v", age.Round(time.Hour)), EN: fmt.Sprintf("%.0fh", age.Hours())}
	}

	return valueIfKnown(!m.Issued.IsZero(), age)
}

// maxMissingInTable is the number of missing provinces that the table of all members names.
const maxMissingInTable = 3

// receptionCell says whose data a member receives. It names at most maxCodes missing provinces, and
// counts the others.
func receptionCell(m api.Member, maxCodes int) phrase.Text {
	if m.Receives == api.ReceivesAll {
		return phrase.New("all")
	}

	if len(m.Missing) == 0 {
		return phrase.New("unknown")
	}

	var codes []string
	for _, province := range m.Missing[:min(len(m.Missing), maxCodes)] {
		codes = append(codes, i18n.Printable(string(province)))
	}

	if omitted := len(m.Missing) - len(codes); omitted > 0 {
		codes = append(codes, fmt.Sprint("+", omitted))
	}

	return phrase.New("lacks %s", strings.Join(codes, " "))
}

var labelsByCoverage = map[string]phrase.Text{"log": phrase.New("status log"), "none": phrase.New("not reported")}

func printMember(w i18n.Printer, detail api.MemberDetail) {
	member := detail.Member
	w.Printf("%s %s: %s\n", member.Province, displayText(w, member.Name), displayText(w, member.State))
	var t cli.Table
	t.AddField("  national list", nationalListCell(member))
	t.AddField("  age", headAgeCell(member))
	t.AddField("  format", valueIfKnown(member.FormatVersion > 0, member.FormatVersion))
	t.AddField("  receives", receptionCell(member, len(member.Missing)))
	t.AddField(
		"  trust list",
		valueIfKnown(
			member.TrustList > 0,
			phrase.New("%d, valid until %s, with %d anchors", member.TrustList, member.TrustListUntil, member.Anchors),
		),
	)
	t.AddField("  single signers", valueIfKnown(member.TrustList > 0, member.SingleSigners))
	t.Print(w)
	for _, e := range member.Evidence {
		cli.PrintHangingIndent(w, 0, "! %s", displayText(w, e.Text))
	}

	for _, r := range detail.RefusedAnchors {
		cli.PrintHangingIndent(w, 2, "anchor %s is rejected: %s: %s",
			i18n.Printable(r.ID), i18n.Printable(r.Code), phrase.Message(i18n.Printable(r.Detail)))
	}

	printDueItems(w, detail.Due)
	if len(detail.Authorities) == 0 {
		return
	}

	w.Printf("\n")
	t = cli.Table{}
	t.AddHeader("authority", "revocations", "expires", "name")
	for _, a := range detail.Authorities {
		coverage := labelsByCoverage[a.Coverage]
		if a.Overdue {
			coverage = phrase.New("OVERDUE")
		}

		expiryDate := a.Until.Std().In(trust.ChinaZone).Format(time.DateOnly)
		t.AddRow(i18n.Printable(a.Authority), coverage, expiryDate, i18n.Printable(a.Name))
	}

	t.Print(w)
	if omitted := detail.Matches - len(detail.Authorities); omitted > 0 {
		w.Printf("%d more authorities are not shown; add words of a name or code to search, or pass `-o json`\n",
			omitted)
	}
}
