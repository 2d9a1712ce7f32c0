package province

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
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
	// SameKey are the other anchors with the key of a compromised one.
	SameKey []string `json:"sameKey,omitzero"`
}

func emitAnchor(c *cobra.Command, p *province.Province, x *list.Anchor) error {
	out := anchorOutput{x.ID, x.Name, x.Authority, x.CredentialTypes, x.Formats, x.Status, x.Since, x.Reason, nil, nil}
	if !x.CompromisedSince.IsZero() {
		out.SameKey = p.List.SameKey(x)
	}
	for _, k := range x.StatusKeys {
		if x.Status == list.Withdrawn && k.Until == nil {
			out.StatusKeys = append(out.StatusKeys, k.Key.ID())
		}
	}
	return cli.Emit(c, out, func(w words.Printer) {
		w.Printf("%s %s (%s) is %s since %s in the draft\n", out.ID, out.Name, out.Authority, phrase.Word(out.Status), out.Since)
		for _, t := range out.Types {
			w.Printf("  may issue %s\n", p.National.Types().Label(t))
		}
		for _, id := range out.SameKey {
			w.Printf("  the theft also applies to anchor %s, which has the same key\n", id)
		}
		for _, id := range out.StatusKeys {
			w.Printf("  its status key %s stays valid for revocations; if it was also stolen, close it with `hutong province status-key close`\n", id.Short())
		}
		w.Printf("Sign the list and publish it to put this into force.\n")
	})
}

func provinceAnchorAdd() *cobra.Command {
	var g province.AnchorGrant
	c := cli.Command("add --dir DIR ISSUER.json (--type CODE | --role ROLE)", cobra.ExactArgs(1),
		"Issue an authority's certificate and grant it credential types in the draft")
	c.Flags().StringArrayVar(&g.Types, "type", nil, "credential type that the authority may issue; may be repeated")
	c.Flags().StringArrayVar(&g.Formats, "format", []string{"HT1"}, "format that it may issue in: HT1, OFD or PDF; may be repeated")
	roleFlag(c, &g.Roles)
	cli.ParsedFlag(c, &g.Signer, signerKind, "signer", "self", "signer of its status batches: self, or operator if it cannot sign")
	cli.ParsedFlag(c, &g.Coverage, coverageKind, "coverage", "log", "log: all its status changes reach the status log; none: they do not")
	intervalFlag(c, &g.Interval)
	cli.TimeFlag(c, &g.Since, "since", "effective time, such as 2026-11-22T08:00:00Z (default: now)")
	c.Flags().BoolVar(&g.Force, "force", false, "list it even if the national list does not grant the types; nodes will reject it")
	c.MarkFlagsOneRequired("type", "role")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, args []string) error {
		request, err := keydir.Read(args[0])
		if err != nil {
			return err
		}
		x, err := p.List.AddAnchor(request, g, guard, cli.Now())
		if err != nil {
			return err
		}
		return emitAnchor(c, p, x)
	})
}

func provinceAnchorChange() *cobra.Command {
	var t province.AnchorTerms
	c := cli.Command("change --dir DIR ID", cobra.ExactArgs(1),
		"Change an anchor's types, formats, name, status signer, coverage or CRLs in the draft")
	c.Flags().StringArrayVar(&t.AddTypes, "add-type", nil, "credential type to grant; may be repeated")
	c.Flags().StringArrayVar(&t.DropTypes, "drop-type", nil, "credential type that was listed by mistake; may be repeated")
	c.Flags().StringArrayVar(&t.AddFormats, "add-format", nil, "format to grant: HT1, OFD or PDF; may be repeated")
	c.Flags().StringArrayVar(&t.DropFormats, "drop-format", nil, "format that was listed by mistake; may be repeated")
	c.Flags().StringVar(&t.Name, "name", "", "display name")
	cli.TimeFlag(c, &t.Since, "since", "corrected start of its grant, or of its current suspension or withdrawal")
	cli.ParsedFlag(c, &t.Signer, signerKind, "signer", "", "operator: the cluster may sign its status changes, too")
	cli.ParsedFlag(c, &t.Coverage, coverageKind, "coverage", "", "log: from now on all its status changes reach the status log; none: they do not")
	var interval uint32
	intervalFlag(c, &interval)
	c.Flags().BoolVar(&t.Force, "force", false, "add types that nodes will reject or that look misspelt")
	c.Flags().StringArrayVar(&t.AddCRLs, "add-crl", nil, "ldap or http address of the CRL that covers its certificate; may be repeated for other addresses of the same CRL")
	c.Flags().StringArrayVar(&t.DropCRLs, "drop-crl", nil, "address from which the CRL is no longer fetched; may be repeated")
	c.MarkFlagsOneRequired("add-crl", "drop-crl", "add-type", "drop-type", "add-format", "drop-format", "name", "since", "signer", "coverage", "interval")
	return cli.ProvinceDir.With(c, func(p *province.Province, args []string) error {
		if c.Flags().Changed("interval") {
			t.Interval = &interval
		}
		x, changes, err := p.List.ChangeTerms(args[0], t, cli.Now())
		if err != nil {
			return err
		}
		cli.PrintChanges(cli.PreviewWriter(c), phrase.New("In the draft:"), changes)
		return emitAnchor(c, p, x)
	})
}

func provinceAnchorStatus(verb, short string, status list.Status) *cobra.Command {
	change := province.AnchorChange{Status: status}
	c := cli.Command(verb+" --dir DIR ID", cobra.ExactArgs(1), short)
	c.Flags().StringVar(&change.Reason, "reason", "", "the reason, as free text")
	cli.TimeFlag(c, &change.Since, "since", "effective time, such as 2026-11-22T08:00:00Z (default: now)")
	if status != list.Granted {
		cli.Require(c, "reason")
	}
	if status == list.Withdrawn {
		cli.TimeFlag(c, &change.CompromisedSince, "compromised-since", "time at which the key was stolen")
		c.Flags().Uint64Var(&change.LastTrustedIndex, "last-trusted", 0, "with --compromised-since: the last status log position before the theft")
	}
	return cli.ProvinceDir.With(c, func(p *province.Province, args []string) error {
		if c.Flags().Changed("compromised-since") != c.Flags().Changed("last-trusted") {
			return errors.New("--compromised-since and --last-trusted must be used together: a thief can forge dates, so the log position decides")
		}
		x, err := p.List.ChangeAnchor(args[0], change, cli.Now())
		if err != nil {
			return err
		}
		return emitAnchor(c, p, x)
	})
}

var (
	signerKind   = cli.OneOf(list.SignerSelf, list.SignerOperator)
	coverageKind = cli.OneOf(list.CoverageLog, list.CoverageNone)
)

func roleFlag(c *cobra.Command, roles *[]list.Role) {
	c.Flags().Func("role", "role of the authority: issuer (default), sealMaker (of electronic seals) or timeStamp, which may be combined; or copyMaker (seals only copies, in OFD); or ca (an intermediate CA, which only links paths)", func(text string) error {
		role, err := cli.OneOf(list.RoleIssuer, list.RoleCA, list.RoleCopyMaker, list.RoleSealMaker, list.RoleTimeStamp)(text)
		*roles = append(*roles, role)
		return err
	})
}
