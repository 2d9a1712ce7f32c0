package national

import (
	"fmt"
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

// nameColumns is the most that a member's name takes in a table.
const nameColumns = 14

// say returns a node's sentence for the terminal. The node may be a thief's.
func say(w i18n.Printer, s api.Sentence) string { return i18n.Printable(w.Pick(s.ZH, s.EN)) }

func nationalStatus() *cobra.Command {
	c := cli.Command(
		"status [CODE]",
		cobra.MaximumNArgs(1),
		"Show the state of all members and what is due, or one member with its authorities",
	)
	ws := workspaceFlags(c)
	return cli.SetAction(c, ws.asking(func(args []string) error {
		if len(args) == 0 {
			all, err := cli.CallNode(ws.node, func(n *client.Client) (api.Country, error) {
				return n.Country(c.Context())
			})
			if err != nil {
				return err
			}

			return cli.Emit(c, all, func(w i18n.Printer) { printCountry(w, all) })
		}

		code, err := trust.ParseProvince(args[0])
		if err != nil {
			return err
		}

		one, err := cli.CallNode(ws.node, func(n *client.Client) (api.MemberDetail, error) {
			all, err := n.CountryMember(c.Context(), code, 0)
			for page := all; err == nil &&
				all.Next == len(all.Authorities) &&
				all.Next > 0 &&
				all.Next < maxAuthorities; all.Next = page.Next {
				page, err = n.CountryMember(c.Context(), code, all.Next)
				all.Authorities = append(all.Authorities, page.Authorities...)
				if len(page.Authorities) == 0 {
					break
				}
			}

			return all, err
		})
		if err != nil {
			return err
		}

		return cli.Emit(c, one, func(w i18n.Printer) { printMember(w, one) })
	}))
}

// maxAuthorities ends the pages of a node that invents them.
const maxAuthorities = 1 << 16

func printCountry(w i18n.Printer, all api.Country) {
	cli.PrintIndented(w, 0, "%s", say(w, all.Headline))
	if all.National == nil {
		printDue(w, all.Due)
		return
	}

	cli.PrintIndented(w, 0, "%s", say(w, all.Summary))
	printDue(w, all.Due)
	w.Printf("\n")
	t := cli.Table{NoWrap: true}
	t.AddHeader("member", "state", "list", "age", "format", "auth.", "uncovered", "overdue")
	for _, m := range all.Members {
		a := m.Authorities
		t.AddRow(
			string(m.Province)+" "+cli.Truncate(say(w, m.Name), nameColumns),
			say(w, m.State),
			heldList(m),
			ageOf(m),
			known(m.FormatVersion > 0, m.FormatVersion),
			known(m.TrustList > 0, a.Total),
			known(m.TrustList > 0, a.None),
			known(m.TrustList > 0, a.Overdue),
		)
	}

	t.Print(w)
	w.Printf("\nNational list %d is valid until %s.\n", all.National.Sequence, all.National.NextUpdate)
}

var levelWords = map[api.Level]phrase.Text{
	api.LevelUnknown: phrase.New("NOW"),
	api.LevelUrgent:  phrase.New("NOW"),
	api.LevelWarning: phrase.New("TODAY"),
	api.LevelNotice:  phrase.New("NOTE"),
}

func printDue(w i18n.Printer, due []api.Due) {
	for _, d := range due {
		w.Printf("\n")
		cli.PrintHangingIndent(w, 0, "%s  %s", levelWords[d.Level], say(w, d.Title))
		cli.PrintIndented(w, 2, "%s", say(w, d.Text))
		if !d.Since.IsZero() {
			w.Printf("  since %s\n", d.Since)
		}

		if !d.Until.IsZero() {
			w.Printf("  deadline %s\n", d.Until)
		}

		w.Printf("  who acts: %s\n", say(w, d.Who))
		if d.Command != "" {
			w.Printf("  %s\n", i18n.Printable(d.Command))
		}
	}
}

func known(ok bool, value any) any {
	if !ok {
		return "?"
	}

	return value
}

// heldList returns the number of the member's national list, with a mark unless it is the node's.
func heldList(m api.Member) any {
	if m.Holds != registry.ListSame {
		return known(m.NationalList > 0, fmt.Sprint(m.NationalList, "!"))
	}

	return m.NationalList
}

func ageOf(m api.Member) any {
	age := time.Duration(m.AgeSeconds) * time.Second
	if age > time.Hour {
		return fmt.Sprintf("%.0fh", age.Hours())
	}

	return known(!m.Issued.IsZero(), age.String())
}

var coverageWords = map[string]phrase.Text{"log": phrase.New("status log"), "none": phrase.New("not reported")}

func printMember(w i18n.Printer, d api.MemberDetail) {
	m := d.Member
	w.Printf("%s %s: %s\n", m.Province, say(w, m.Name), say(w, m.State))
	var t cli.Table
	t.AddField("  national list", heldList(m))
	t.AddField("  age", ageOf(m))
	t.AddField("  format", known(m.FormatVersion > 0, m.FormatVersion))
	t.AddField(
		"  trust list",
		known(
			m.TrustList > 0,
			phrase.New("%d, valid until %s, with %d anchors", m.TrustList, m.TrustListUntil, m.Anchors),
		),
	)
	t.Print(w)
	for _, e := range m.Evidence {
		cli.PrintHangingIndent(w, 0, "! %s", say(w, e.Text))
	}

	for _, r := range d.RefusedAnchors {
		cli.PrintHangingIndent(w, 2, "anchor %s is rejected: %s: %s",
			i18n.Printable(r.ID), i18n.Printable(r.Code), phrase.Message(i18n.Printable(r.Detail)))
	}

	printDue(w, d.Due)
	if len(d.Authorities) == 0 {
		return
	}

	w.Printf("\n")
	t = cli.Table{}
	t.AddHeader("authority", "revocations", "ends", "name")
	for _, a := range d.Authorities {
		coverage := coverageWords[a.Coverage]
		if a.Overdue {
			coverage = phrase.New("OVERDUE")
		}

		until := a.Until.Std().In(trust.ChinaZone).Format(time.DateOnly)
		t.AddRow(i18n.Printable(a.Authority), coverage, until, i18n.Printable(a.Name))
	}

	t.Print(w)
}
