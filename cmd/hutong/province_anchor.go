package main

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/list"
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
	// StatusKeys are those of a withdrawn anchor that stay good.
	StatusKeys []trust.KeyID `json:"statusKeys,omitzero"`
}

func (a *app) emitAnchor(x *list.Anchor) error {
	out := anchorOutput{x.ID, x.Name, x.Authority, x.CredentialTypes, x.Formats, x.Status, x.Since, x.Reason, nil}
	for _, k := range x.StatusKeys {
		if x.Status == list.Withdrawn && k.Until == nil {
			out.StatusKeys = append(out.StatusKeys, k.Key.ID())
		}
	}
	return a.emit(out, func(w io.Writer) {
		fmt.Fprintf(w, "%s %s (%s) is %s since %s in the draft\n", out.ID, out.Name, out.Authority, out.Status, out.Since)
		for _, t := range out.Types {
			fmt.Fprintf(w, "  may issue %s\n", t)
		}
		for _, id := range out.StatusKeys {
			fmt.Fprintf(w, "  its status key %s stays good, to revoke what was issued; if it was stolen, too, end it with `hutong province status-key close`\n", id.Short())
		}
		fmt.Fprintln(w, "Sign the list and publish it to put this into force.")
	})
}

func (a *app) anchorAdd() *cobra.Command {
	var dir, signer, coverage, since string
	var roles []string
	var g province.AnchorGrant
	c := &cobra.Command{
		Use: "add --dir DIR ISSUER.json (--type CODE | --role ROLE)", Args: cobra.ExactArgs(1),
		Short: "Issue an authority's certificate and grant it credential types in the draft",
		RunE: func(_ *cobra.Command, args []string) error {
			if err := errors.Join(oneOf("signer", signer, "self", "operator"), oneOf("coverage", coverage, "log", "none")); err != nil {
				return err
			}
			g.Signer, g.Coverage = list.SignerKind(signer), list.CoverageKind(coverage)
			var err error
			if g.Roles, err = readRoles(roles); err != nil {
				return err
			}
			request, err := keydir.Read(args[0])
			if err != nil {
				return err
			}
			if g.Since, err = optionalTime("since", since); err != nil {
				return err
			}
			passphrase, err := a.passphrase()
			if err != nil {
				return err
			}
			return changing(dir, province.Load, func(p *province.Province) error {
				x, err := p.AnchorAdd(request, g, passphrase, a.now())
				if err != nil {
					return err
				}
				return a.emitAnchor(x)
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	c.Flags().StringArrayVar(&g.Types, "type", nil, "credential type that the authority may issue; may be repeated")
	c.Flags().StringArrayVar(&g.Formats, "format", []string{"HT1"}, "format that it may issue in: HT1, HC1, OFD or sd-jwt; may be repeated")
	addRoles(c, &roles)
	c.Flags().StringVar(&signer, "signer", "self", "who signs its status batches: self, or operator when it cannot")
	c.Flags().StringVar(&coverage, "coverage", "log", "log: all its status changes reach the status log; none: they do not")
	c.Flags().StringVar(&since, "since", "", "from when on, such as 2026-11-22T08:00:00Z (default: now)")
	c.Flags().BoolVar(&g.Force, "force", false, "list it although the national list does not grant the types; nodes will refuse it")
	c.MarkFlagsOneRequired("type", "role")
	return require(c, "dir")
}

// addRoles adds --role.
func addRoles(c *cobra.Command, roles *[]string) {
	c.Flags().StringArrayVar(roles, "role", nil, "what the authority is listed as: issuer (default), sealMaker (of electronic seals) or timeStamp; may be repeated")
}

func readRoles(names []string) (roles []list.Role, err error) {
	for _, name := range names {
		if err := oneOf("role", name, string(list.RoleIssuer), string(list.RoleSealMaker), string(list.RoleTimeStamp)); err != nil {
			return nil, err
		}
		roles = append(roles, list.Role(name))
	}
	return roles, nil
}

// anchorTerms changes what an authority was granted.
func (a *app) anchorTerms() *cobra.Command {
	var dir, signer, coverage string
	var lists, listKeys []string
	var t province.AnchorTerms
	c := &cobra.Command{
		Use: "change --dir DIR ID", Args: cobra.ExactArgs(1),
		Short: "Change an anchor's types, formats, name, status signer, coverage or status lists in the draft",
		RunE: func(_ *cobra.Command, args []string) error {
			if err := errors.Join(oneOf("signer", signer, "", "self", "operator"), oneOf("coverage", coverage, "", "log", "none")); err != nil {
				return err
			}
			t.Signer, t.Coverage = list.SignerKind(signer), list.CoverageKind(coverage)
			var err error
			if t.AddLists, err = readStatusLists(lists, listKeys); err != nil {
				return err
			}
			return changing(dir, province.Load, func(p *province.Province) error {
				x, changes, err := p.AnchorTerms(args[0], t, a.now())
				if err != nil {
					return err
				}
				printChanges(a.shown(), "In the draft:", changes)
				return a.emitAnchor(x)
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	c.Flags().StringArrayVar(&t.AddTypes, "add-type", nil, "credential type that it may issue from now on, too; may be repeated")
	c.Flags().StringArrayVar(&t.DropTypes, "drop-type", nil, "credential type that was listed by mistake; may be repeated")
	c.Flags().StringArrayVar(&t.AddFormats, "add-format", nil, "format that it may issue in, too: HT1, HC1, OFD or sd-jwt; may be repeated")
	c.Flags().StringArrayVar(&t.DropFormats, "drop-format", nil, "format that was listed by mistake; may be repeated")
	c.Flags().StringVar(&t.Name, "name", "", "its name, for people")
	c.Flags().StringVar(&signer, "signer", "", "operator: the cluster may sign its status changes, too")
	c.Flags().StringVar(&coverage, "coverage", "", "log: from now on all its status changes reach the status log; none: they do not")
	c.Flags().BoolVar(&t.Force, "force", false, "add types that nodes will refuse, or that look misspelt")
	c.Flags().StringArrayVar(&lists, "add-status-list", nil, "https address of a Token Status List that its credentials name; may be repeated")
	c.Flags().StringArrayVar(&listKeys, "status-list-key", nil, "file with a public key or certificate that signs the added lists (default: the anchor's own); may be repeated")
	c.Flags().StringArrayVar(&t.DropLists, "drop-status-list", nil, "address of a status list that the credentials no longer name; may be repeated")
	c.MarkFlagsOneRequired("add-type", "drop-type", "add-format", "drop-format", "name", "signer", "coverage", "add-status-list", "drop-status-list")
	return require(c, "dir")
}

// readStatusLists returns the lists at these addresses, each signed by one of the keys in files.
func readStatusLists(addresses, files []string) (lists []list.StatusList, err error) {
	if len(files) > 0 && len(addresses) == 0 {
		return nil, errors.New("--status-list-key goes with the address of a status list")
	}
	var keys [][]byte
	for _, file := range files {
		data, err := keydir.Read(file)
		if err != nil {
			return nil, err
		}
		key, err := publicKey(data)
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", file, err)
		}
		keys = append(keys, key)
	}
	for _, address := range addresses {
		lists = append(lists, list.StatusList{URI: address, Keys: keys})
	}
	return lists, nil
}

// publicKey returns the SubjectPublicKeyInfo, in DER, of a public key in PEM or of the first certificate in a file.
func publicKey(data []byte) ([]byte, error) {
	if block, _ := pem.Decode(data); block != nil && block.Type == "PUBLIC KEY" {
		if !certs.UsableKey(block.Bytes) {
			return nil, errors.New("the public key is neither one for SM2, nor on P-256, nor of RSA with 2,048 to 8,192 bits")
		}
		return block.Bytes, nil
	}
	certificates, err := certs.ParseFile(data)
	if err != nil {
		return nil, fmt.Errorf("neither a public key in PEM nor a certificate: %w", err)
	}
	return certificates[0].RawSPKI, nil
}

func (a *app) anchorWithdraw() *cobra.Command {
	return a.anchorChange("withdraw", "Withdraw an anchor; what was issued before keeps its answer", list.Withdrawn)
}

func (a *app) anchorSuspend() *cobra.Command {
	return a.anchorChange("suspend", "Suspend an anchor: what it issues from then on cannot be decided", list.Suspended)
}

func (a *app) anchorGrant() *cobra.Command {
	return a.anchorChange("grant", "End the suspension or withdrawal of an anchor", list.Granted)
}

func (a *app) anchorChange(verb, short string, status list.Status) *cobra.Command {
	var dir, since, compromised string
	change := province.AnchorChange{Status: status}
	c := &cobra.Command{
		Use: verb + " --dir DIR ID", Short: short, Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			var err error
			if change.Since, err = optionalTime("since", since); err != nil {
				return err
			}
			if change.CompromisedSince, err = optionalTime("compromised-since", compromised); err != nil {
				return err
			}
			if c.Flags().Changed("compromised-since") != c.Flags().Changed("last-trusted") {
				return errors.New("--compromised-since and --last-trusted go together: a stolen key writes its own dates, so the log's position decides")
			}
			return changing(dir, province.Load, func(p *province.Province) error {
				x, err := p.AnchorChange(args[0], change, a.now())
				if err != nil {
					return err
				}
				return a.emitAnchor(x)
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	c.Flags().StringVar(&change.Reason, "reason", "", "why, for people")
	c.Flags().StringVar(&since, "since", "", "from when on, such as 2026-11-22T08:00:00Z (default: now)")
	require(c, "dir")
	if status == list.Granted {
		return c
	}
	if status == list.Withdrawn {
		c.Flags().StringVar(&compromised, "compromised-since", "", "the key was stolen at this time")
		c.Flags().Uint64Var(&change.LastTrustedIndex, "last-trusted", 0, "with it: the last position of the status log from before")
	}
	return require(c, "reason")
}
