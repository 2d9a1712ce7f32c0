package province

import (
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// matchesSearch reports whether every word in args occurs in one of the fields, in any case.
func matchesSearch(args []string, fields ...string) bool {
	words := strings.Fields(strings.ToLower(strings.Join(args, " ")))
	return list.ContainsWords(strings.Join(fields, " "), words)
}

func newAnchorListCommand() *cobra.Command {
	c := cli.Command("list [WORD...]", cobra.ArbitraryArgs,
		"List the anchors in the draft, or those whose id, name or authority code contains every word, with their expiry dates and whether they are published")
	return cli.ProvinceKeyDir.WithLock(c, func(p *province.Province, args []string) error {
		now := cli.Now()
		stopWait := cli.ShowWait(c, phrase.New("checking %d anchors", len(p.TrustList.Draft.Anchors)))
		anchors, err := p.TrustList.AnchorSummaries(now)
		stopWait()
		if err != nil {
			return err
		}

		anchors = slices.DeleteFunc(anchors, func(a province.AnchorSummary) bool {
			return !matchesSearch(args, a.ID, a.Name, a.Authority)
		})

		return cli.Emit(c, map[string][]province.AnchorSummary{"anchors": anchors}, func(w i18n.Printer) {
			var t cli.Table
			t.AddHeader("id", "stage", "expires", "name")
			for _, a := range anchors {
				t.AddRow(
					a.ID,
					phrase.Word(a.Stage),
					a.NotAfter.Std().In(trust.ChinaZone).Format(time.DateOnly),
					describeAnchor(&a, now),
				)
			}

			t.Print(w)
		})
	})
}

// describeAnchor returns the name of an anchor, followed by anything that distinguishes it from an
// ordinary issuer without problems.
func describeAnchor(anchor *province.AnchorSummary, now trust.Time) phrase.Text {
	parts := []phrase.Text{phrase.New("%s", anchor.Name)}
	for _, role := range anchor.Roles {
		if role != list.RoleIssuer {
			parts = append(parts, phrase.New("%s", phrase.TermOf("anchor", role)))
		}
	}

	if anchor.Single {
		parts = append(parts, phrase.New("single signer"))
	}

	if anchor.Status != list.Granted {
		parts = append(parts, phrase.Word(anchor.Status))
	}

	if anchor.StolenKeyOf != "" {
		parts = append(parts, phrase.New("has the stolen key of %s", anchor.StolenKeyOf))
	}

	if anchor.NotAfter < now {
		parts = append(parts, phrase.New("certificate expired"))
	}

	if anchor.NeedsRenewal {
		parts = append(parts, phrase.New("needs renewal"))
	}

	if anchor.Problem != "" {
		parts = append(parts, phrase.New("%s", phrase.Message(anchor.Problem)))
	}

	return phrase.Join(parts...)
}
