package province

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// principalFlags adds the flags that describe a new entry of access.yaml, and returns the function that reads them.
func principalFlags(c *cobra.Command) func() (access.Principal, error) {
	var who access.Principal
	var operator, holders, asker bool
	c.Flags().StringVar(&who.Authority, "authority", "", "unified social credit code of the authority")
	c.Flags().BoolVar(&operator, "operator", false, "for a cluster operator, who may take snapshots but not push status changes")
	c.Flags().StringVar(&who.Name, "name", "", "name of the person or program, for logs and approvals")
	c.Flags().StringVar(&who.Person, "person", "", "the name of the same person's other token, certificate or account; that person cannot approve this entry's proposals")
	c.Flags().BoolVar(&holders, "holders", false, "for the holders' platform, which looks up the uses of credentials and issues holders' codes")
	c.Flags().BoolVar(&asker, "asker", false, "with --authority: for an office that only asks questions and issues nothing")
	c.Flags().BoolVar(&who.Machine, "machine", false, "for a program, which cannot use the console or approve; api.machineTokensOnly accepts only such tokens")
	c.MarkFlagsMutuallyExclusive("asker", "operator", "holders")
	cli.ExactlyOne(c, "authority", "operator", "holders")
	cli.Require(c, "name")
	return func() (access.Principal, error) {
		switch _, err := identifier.ParseUSCC(who.Authority); {
		case holders:
			who.Role = access.RoleHolders
		case operator:
			who.Role = access.RoleOperator
		case err != nil:
			return who, fmt.Errorf("--authority %.40q is not a 统一社会信用代码: %w", who.Authority, err)
		case asker:
			who.Role, who.Office, who.Authority = access.RoleAsker, who.Authority, ""
		}
		return who, nil
	}
}

func provinceAccessEnrol() *cobra.Command {
	c := cli.Command("enrol --dir DIR (--authority USCC [--asker] | --operator | --holders) --name NAME CERTIFICATE", cobra.ExactArgs(1),
		"Let the owner of an SM2 certificate sign in, by TLCP or by signed requests")
	principal := principalFlags(c)
	return cli.ProvinceDir.With(cli.Changes(c), func(p *province.Province, args []string) error {
		who, err := principal()
		if err != nil {
			return err
		}
		certificate, err := login.ReadCertificate(args[0])
		if err != nil {
			return err
		}
		if certificate.NotAfter < cli.Now() {
			return access.ErrCertificateExpired
		}
		if err := p.Enrol(who, certificate); err != nil {
			return err
		}
		digest := certificate.Digest().String()
		return cli.Emitf(c, map[string]string{"name": who.Name, "digest": digest}, "enrolled certificate %s; copy %s to every node\n", digest, p.TokensFile())
	})
}

type accessEntry struct {
	Name      string     `json:"name"`
	Role      string     `json:"role"`
	Authority string     `json:"authority,omitzero"`
	Kind      string     `json:"kind"` // token or certificate, with the prefix machine- for a program
	Digest    string     `json:"digest"`
	Expires   trust.Time `json:"expires,omitzero"`
}

func provinceAccessList() *cobra.Command {
	c := cli.Command("list --dir DIR", cobra.NoArgs, "List the tokens and the enrolled certificates")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		all, err := access.List(p.TokensFile())
		if err != nil {
			return err
		}
		entries := []accessEntry{}
		for _, who := range all {
			e := accessEntry{Name: who.Name, Role: cmp.Or(who.Role, access.RoleAuthority), Authority: who.Asker(), Kind: "token", Digest: who.Digest}
			if certificate := who.Enrolled(); certificate != nil {
				e.Kind, e.Expires = "certificate", certificate.NotAfter
			}
			if who.Machine {
				e.Kind = "machine-" + e.Kind
			}
			entries = append(entries, e)
		}
		return cli.Emit(c, map[string][]accessEntry{"entries": entries}, func(w words.Printer) {
			for _, e := range entries {
				w.Printf("%q  %s  %s  %s\n  %s\n", e.Name, e.Kind, e.Role, e.Authority, e.Digest)
				if !e.Expires.IsZero() {
					w.Printf("  can sign in until %s\n", e.Expires)
				}
			}
		})
	})
}

func provinceAccessRemove() *cobra.Command {
	c := cli.Command("remove --dir DIR NAME|DIGEST", cobra.ExactArgs(1), "Remove all tokens and certificates of a name, or one by its digest")
	return cli.ProvinceDir.With(cli.Changes(c), func(p *province.Province, args []string) error {
		n, err := access.Remove(p.TokensFile(), args[0])
		if err != nil {
			return err
		}
		return cli.Emitf(c, map[string]int{"removed": n}, "entries removed: %d; copy %s to every node\n", n, p.TokensFile())
	})
}

func provinceSecondOfficer() *cobra.Command {
	c := cli.Command("second-officer --dir DIR [--above N | --off]", cobra.NoArgs, "Require a second officer for the status changes that the cluster signs, in the draft")
	above := c.Flags().Uint32("above", 100, "number of reversible changes a day that an authority may make without a second officer")
	off := c.Flags().Bool("off", false, "require no second officer")
	c.MarkFlagsMutuallyExclusive("above", "off")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		if *off {
			*above = 0
		} else if *above == 0 {
			return errors.New("--above: want at least 1")
		}
		if err := p.List.SetApprovalAbove(*above, cli.Now()); err != nil {
			return err
		}
		return cli.Emit(c, map[string]uint32{"approvalAbove": *above}, func(w words.Printer) {
			w.Printf("%s\n", review.ApprovalRule(*above))
			w.Printf("The rule applies once the trust list is signed and published.\n")
		})
	})
}
