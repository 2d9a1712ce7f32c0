package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/keydir"
	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/trust/list"
)

// anchorImport lists a certificate that somebody else has issued.
func (a *app) anchorImport() *cobra.Command {
	var dir, since, request, signer, coverage string
	var roles []string
	var lists, listKeys []string
	var i province.ImportedAnchor
	c := &cobra.Command{
		Use: "import --dir DIR CERT.pem (--request ISSUER.json | --id ID --name NAME --authority CODE) [--type TYPE | --role ROLE] --format FORMAT", Args: cobra.ExactArgs(1),
		Short: "Grant credential types to a certificate that is there already, of a licensed CA or a partner, in the draft",
		RunE: func(_ *cobra.Command, args []string) error {
			if err := errors.Join(oneOf("signer", signer, "self", "operator"), oneOf("coverage", coverage, "log", "none")); err != nil {
				return err
			}
			i.Signer, i.Coverage = list.SignerKind(signer), list.CoverageKind(coverage)
			certificate, err := keydir.Read(args[0])
			if err != nil {
				return err
			}
			if request != "" {
				if i.Request, err = keydir.Read(request); err != nil {
					return err
				}
			}
			if i.Since, err = optionalTime("since", since); err != nil {
				return err
			}
			if i.Roles, err = readRoles(roles); err != nil {
				return err
			}
			if i.Lists, err = readStatusLists(lists, listKeys); err != nil {
				return err
			}
			return changing(dir, province.Load, func(p *province.Province) error {
				x, err := p.AnchorImport(certificate, i, a.now())
				if err != nil {
					return err
				}
				return a.emitAnchor(x)
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	c.Flags().StringVar(&request, "request", "", "the authority's issuer.json: its id, name and code, and the key with which it signs changes of status")
	c.Flags().StringVar(&signer, "signer", "self", "who signs its status batches: self, with the key of --request, or operator")
	c.Flags().StringVar(&coverage, "coverage", "none", "log: all its status changes reach the status log; none: they do not")
	c.Flags().StringVar(&i.ID, "id", "", "of the anchor: a-z, 0-9, point and hyphen; unique for ever")
	c.Flags().StringVar(&i.Name, "name", "", "of the issuer, for people")
	c.Flags().StringVar(&i.Authority, "authority", "", "the issuer's code: 统一社会信用代码, or a partner's own")
	c.Flags().StringArrayVar(&i.Types, "type", nil, "credential type that it may issue; may be repeated (default: those that the certificate itself names)")
	addRoles(c, &roles)
	c.Flags().StringArrayVar(&i.Formats, "format", nil, "format that it may issue in, such as HC1; may be repeated")
	c.Flags().StringArrayVar(&i.Subjects, "subject", nil, "of a CA: organisation code, or SM3 of the subject name, of an end entity that it speaks for; may be repeated")
	c.Flags().StringArrayVar(&lists, "status-list", nil, "https address of a Token Status List that its credentials name; may be repeated")
	c.Flags().StringArrayVar(&listKeys, "status-list-key", nil, "file with a public key or certificate that signs these lists (default: the certificate itself); may be repeated")
	c.Flags().StringVar(&since, "since", "", "from when on, such as 2026-11-22T08:00:00Z (default: now)")
	c.Flags().BoolVar(&i.Force, "force", false, "list it although every node will refuse it")
	return require(c, "dir", "format")
}
