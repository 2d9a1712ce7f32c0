package province

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statement"
)

type anchorOutput struct {
	ID        string      `json:"id"`
	Name      string      `json:"name"`
	Authority string      `json:"authority"`
	Types     []string    `json:"types"`
	Formats   []string    `json:"formats"`
	Status    list.Status `json:"status"`
	Since     trust.Time  `json:"since"`
	Reason    string      `json:"reason,omitzero"`
	// StatusKeys are the keys of a withdrawn anchor that stay valid.
	StatusKeys []trust.KeyID `json:"statusKeys,omitzero"`
	// SameKey lists the other anchors that share the key of a compromised anchor.
	SameKey []string `json:"sameKey,omitzero"`
	// StillIssuing lists the authority's granted issuing anchors, if this anchor is not granted.
	StillIssuing []string `json:"stillIssuing,omitzero"`
}

func emitAnchor(c *cobra.Command, p *province.Province, anchor *list.Anchor) error {
	out := newAnchorOutput(p, anchor)
	return cli.Emit(c, out, func(w i18n.Printer) {
		printAnchor(w, p, anchor, out)
		printPublishReminder(w, p)
	})
}

func newAnchorOutput(p *province.Province, anchor *list.Anchor) anchorOutput {
	out := anchorOutput{
		ID:        anchor.ID,
		Name:      anchor.Name,
		Authority: anchor.Authority,
		Types:     anchor.CredentialTypes,
		Formats:   anchor.Formats,
		Status:    anchor.Status,
		Since:     anchor.Since,
		Reason:    anchor.Reason,
	}
	if !anchor.CompromisedSince.IsZero() {
		out.SameKey = p.TrustList.Draft.AnchorsSharingKey(anchor)
	}

	for _, k := range anchor.StatusKeys {
		if anchor.Status == list.Withdrawn && k.Until == nil {
			out.StatusKeys = append(out.StatusKeys, k.Key.ID())
		}
	}

	for _, sibling := range p.TrustList.Draft.AnchorsOf(anchor.Authority) {
		if anchor.Status != list.Granted && sibling.Status == list.Granted && province.CanIssue(sibling) {
			out.StillIssuing = append(out.StillIssuing, sibling.ID)
		}
	}

	return out
}

func printAnchor(w i18n.Printer, p *province.Province, anchor *list.Anchor, out anchorOutput) {
	// Chinese uses different words for a withdrawn anchor and a withdrawn province.
	if out.Status == list.Withdrawn {
		w.Printf("%s %s (%s) is withdrawn as of %s in the draft\n", out.ID, out.Name, out.Authority, out.Since)
	} else {
		w.Printf("%s %s (%s) is %s as of %s in the draft\n",
			out.ID, out.Name, out.Authority, phrase.Word(out.Status), out.Since)
	}

	for _, t := range out.Types {
		w.Printf("  may issue %s\n", p.NationalList.TypeCatalogue().Label(t))
	}

	if interval := anchor.StatusCoverage.Interval; interval > 0 && anchor.Status == list.Granted {
		w.Printf("  its credentials are valid only while it sends a heartbeat every %s\n",
			time.Duration(interval)*time.Second)
	} else if !anchor.StatusCoverage.PositiveSince.IsZero() && anchor.Status == list.Granted {
		w.Printf("  it has no connector, so its officers must list each licence; see `hutong issuer affirm`\n")
	}

	for _, id := range out.SameKey {
		w.Printf("  the compromise also applies to anchor %s, which has the same key\n", id)
	}

	for _, id := range out.StatusKeys {
		w.Printf("  its status key %s stays valid for revocations; if it was also stolen, close it with `hutong province key drop`\n",
			id.Short())
	}

	if len(out.StillIssuing) > 0 {
		cli.PrintHangingIndent(w, 2, "the authority can still issue with %s; to change all its issuing anchors, specify %s instead of an id",
			strings.Join(out.StillIssuing, " "), out.Authority)
	}
}

func newAnchorChangeCommand() *cobra.Command {
	var terms province.AnchorTermsChange
	c := cli.Command("change ID|USCC", cobra.ExactArgs(1),
		"Withdraw, suspend or grant an anchor in the draft, or change its types, formats, name, status terms or CRLs; with a credit code, rename, suspend or withdraw all the issuing anchors of that authority, or set its --interval")
	c.Flags().StringArrayVar(&terms.AddTypes, "add-type", nil,
		"code or name of a credential type to grant; may be repeated")
	c.Flags().StringArrayVar(&terms.DropTypes, "drop-type", nil,
		"credential type to remove because it was listed by mistake; may be repeated")
	c.Flags().StringArrayVar(&terms.AddFormats, "add-format", nil, "format to grant: HT1, OFD or PDF; may be repeated")
	c.Flags().
		StringArrayVar(&terms.DropFormats, "drop-format", nil, "format to remove because it was listed by mistake; may be repeated")
	c.Flags().StringVar(&terms.Name, "name", "", "display name")
	cli.ParsedFlag(c, &terms.StatusSigner, parseStatusSigner, "signer", "",
		"set to operator to let the cluster also sign the authority's status changes")
	addHeartbeatIntervalFlag(c, &terms.HeartbeatInterval)
	c.Flags().BoolVar(&terms.Force, "force", false, "add types even if nodes will reject them or they look misspelt")
	c.Flags().StringArrayVar(&terms.AddCRLs, "add-crl", nil,
		"LDAP or HTTP address of the CRL that covers the anchor's certificate; may be repeated for other addresses of the same CRL")
	c.Flags().StringArrayVar(&terms.DropCRLs, "drop-crl", nil, "address to stop fetching the CRL from; may be repeated")
	termFlagNames := definedFlagNames(c)
	cli.TimeFlag(c, &terms.StatusSince, "since",
		"start time of the new status (default: now); on its own, corrects the start time of the current status")
	readStatusChange := addAnchorStatusFlags(c)
	return cli.ProvinceKeyDir.WithLock(cli.MarkMutating(c), func(p *province.Province, args []string) error {
		change, err := readStatusChange()
		if err != nil {
			return err
		}

		anchorID := args[0]
		switch termFlag := firstSetFlag(c, termFlagNames); {
		case change.Status != "" && termFlag != "":
			return fmt.Errorf("--%s changes the terms and cannot be combined with a status change; use separate commands",
				termFlag)
		case change.Status != "":
			change.EffectiveAt = terms.StatusSince
			return changeStatus(c, p, args[0], change)
		case termFlag == "" && terms.StatusSince.IsZero():
			return errors.New("no change specified; pass a flag such as --withdraw or --add-type, or see --help for the full list")
		case !p.TrustList.Draft.NamesAuthority(args[0]):
		case changesOnlyAuthorityTerms(c, termFlagNames):
			if anchorID, err = findCoveredAnchor(p, args[0]); err != nil {
				return err
			}
		default:
			return renameAuthority(c, p, args[0], termFlagNames)
		}

		if err := resolveTypeNames(p, terms.AddTypes); err != nil {
			return err
		}

		if err := resolveTypeNames(p, terms.DropTypes); err != nil {
			return err
		}

		anchor, changes, err := p.TrustList.ChangeAnchorTerms(anchorID, terms, cli.Now())
		if err != nil {
			return err
		}

		if len(terms.AddCRLs) > 0 && hasCACertificate(anchor) {
			printImportWarning(cli.Stderr(c), anchor, phrase.New("this anchor is a CA, so the address must serve the CRL that covers the CA's own certificate, not the CRL of its signers; a wrong or unreachable address can also make the licences of other authorities under this CA indeterminate; undo it with --drop-crl"))
		}

		cli.PrintChanges(cli.PreviewPrinter(c), phrase.New("In the draft:"), changes)
		return emitAnchor(c, p, anchor)
	})
}

func hasCACertificate(anchor *list.Anchor) bool {
	cert, err := certs.Parse(anchor.Certificate)
	return err == nil && cert.IsCA
}

// addAnchorStatusFlags adds the flags that change an anchor's status. The returned function reads
// the change, whose Status is empty if none of these flags is set.
func addAnchorStatusFlags(c *cobra.Command) func() (province.AnchorStatusChange, error) {
	var change province.AnchorStatusChange
	withdraw := c.Flags().Bool("withdraw", false,
		"withdraw the anchor; earlier credentials keep their verdicts as long as their statuses are reported, so a successor must keep using this authority's profile")
	suspend := c.Flags().Bool("suspend", false,
		"suspend the anchor; credentials that it issues from then on are indeterminate")
	grant := c.Flags().Bool("grant", false, "end the anchor's suspension or withdrawal")
	c.Flags().StringVar(&change.Reason, "reason", "", cli.PublicReasonUsage)
	cli.TimeFlag(c, &change.CompromisedSince, "compromised-since", "with --withdraw: time at which the key was stolen")
	c.Flags().Uint64Var(&change.LastTrustedIndex, "last-trusted", 0,
		"with --compromised-since: the last status log position before the theft")
	c.MarkFlagsMutuallyExclusive("withdraw", "suspend", "grant")
	return func() (province.AnchorStatusChange, error) {
		switch {
		case *withdraw:
			change.Status = list.Withdrawn
		case *suspend:
			change.Status = list.Suspended
		case *grant:
			change.Status = list.Granted
		}

		if err := statement.CheckReason(change.Reason); err != nil {
			return change, err
		}

		switch isCompromised := !change.CompromisedSince.IsZero(); {
		case isCompromised != c.Flags().Changed("last-trusted"):
			return change, errors.New("--compromised-since and --last-trusted must be used together: an attacker can forge dates, so the log position is what counts")
		case isCompromised && !*withdraw:
			return change, errors.New("an anchor with a stolen key must be withdrawn; add --withdraw")
		case (*withdraw || *suspend) && change.Reason == "":
			return change, errors.New("missing reason; specify one with --reason")
		case change.Status == "" && change.Reason != "":
			return change, errors.New("--reason requires a status change; add --withdraw, --suspend or --grant")
		}

		return change, nil
	}
}

var parseStatusSigner = cli.OneOf(list.SignerSelf, list.SignerOperator)

func addRoleFlag(c *cobra.Command, roles *[]list.Role) {
	c.Flags().Func(
		"role",
		"role of the authority: any combination of issuer (default), sealMaker (makes electronic seals) and timeStamp; or copyMaker (only seals OFD copies); or ca (an intermediate CA that only links certificate paths)",
		func(text string) error {
			role, err := cli.OneOf(
				list.RoleIssuer,
				list.RoleCA,
				list.RoleCopyMaker,
				list.RoleSealMaker,
				list.RoleTimestamp,
			)(text)
			*roles = append(*roles, role)
			return err
		},
	)
}

// addHeartbeatIntervalFlag adds --interval, an authority's heartbeat interval. Without the flag,
// *seconds stays nil.
func addHeartbeatIntervalFlag(c *cobra.Command, seconds **uint32) {
	cli.ParsedFlag(
		c,
		seconds,
		func(text string) (*uint32, error) {
			const (
				minInterval = list.MinHeartbeatSeconds * time.Second
				maxInterval = list.MaxHeartbeatSeconds * time.Second
			)
			d, err := time.ParseDuration(text)
			inRange := d == 0 || (minInterval <= d && d <= maxInterval)
			if err != nil || d%time.Second != 0 || !inRange {
				return nil, fmt.Errorf("must be 0, or a whole number of seconds from %s to %s, such as 15m",
					minInterval, maxInterval)
			}

			return new(uint32(d / time.Second)), nil
		},
		"interval",
		"",
		"maximum age of an issuer's latest heartbeat, such as 15m; 0 if it has no connector, and its officers affirm its licences",
	)
}
