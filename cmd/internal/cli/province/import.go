package province

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
)

// spreadsheetExtensions select the import of a spreadsheet. Only CSV is read; the others get advice.
var spreadsheetExtensions = []string{".csv", ".tsv", ".txt", ".xlsx", ".xls", ".et", ".ods"}

func provinceAnchorImport() *cobra.Command {
	var i province.ImportedAnchor
	c := cli.Command("import --dir DIR (ANCHORS.csv [--tokens DIR] | CERT.pem (--request ISSUER.json | --id ID --name NAME --authority CODE) [--type TYPE | --role ROLE] --format FORMAT)",
		cobra.ExactArgs(1), "Add the rows of a spreadsheet, or one certificate from a licensed CA, to the draft")
	cli.ParsedFlag(c, &i.Request, keydir.Read, "request", "", "the authority's issuer.json, with its id, name, code and status key")
	cli.ParsedFlag(c, &i.Signer, signerKind, "signer", "self", "signer of its status batches: self (the key in --request) or operator")
	cli.ParsedFlag(c, &i.Coverage, coverageKind, "coverage", "none", "log: all its status changes reach the status log; none: they do not")
	intervalFlag(c, &i.Interval)
	c.Flags().StringVar(&i.ID, "id", "", "id of the anchor, which is never reused: a-z, 0-9, dot and hyphen")
	c.Flags().StringVar(&i.Name, "name", "", "display name of the issuer")
	c.Flags().StringVar(&i.Authority, "authority", "", "the issuer's unified social credit code")
	c.Flags().StringArrayVar(&i.Types, "type", nil, "credential type that it may issue; may be repeated")
	roleFlag(c, &i.Roles)
	c.Flags().StringArrayVar(&i.Formats, "format", nil, "format that it may issue in, such as OFD; may be repeated")
	c.Flags().StringArrayVar(&i.Subjects, "subject", nil, "CA only: organisation code, or SM3 of the subject name, of an end entity that it vouches for; may be repeated")
	cli.TimeFlag(c, &i.Since, "since", "start of the grant, such as 2026-11-22T08:00:00Z (default: the start of the certificate)")
	c.Flags().BoolVar(&i.Force, "force", false, "list it even if nodes will reject it, it names another authority, or it can never pass in its role")
	var ofCertificate []string
	c.Flags().VisitAll(func(f *pflag.Flag) { ofCertificate = append(ofCertificate, f.Name) })
	tokens := c.Flags().String("tokens", "", "spreadsheet only: directory for the access token of each authority that has none, as CODE.token")
	yes := c.Flags().Bool("yes", false, "spreadsheet only: import without asking")
	c.PreRun = func(*cobra.Command, []string) {
		if *tokens != "" {
			cli.Changes(c)
		}
	}
	return cli.ProvinceDir.With(c, func(p *province.Province, args []string) error {
		file, err := keydir.Read(args[0])
		if err != nil {
			return err
		}
		at, extension := slices.IndexFunc(ofCertificate, c.Flags().Changed), strings.ToLower(filepath.Ext(args[0]))
		switch isSheet := slices.Contains(spreadsheetExtensions, extension); {
		case isSheet && at < 0:
			return importSheet(c, p, file, *tokens, *yes)
		case isSheet && extension != ".txt": // CAs send certificates as text files
			return fmt.Errorf("--%s is for one certificate; a spreadsheet has its terms in its rows", ofCertificate[at])
		case *tokens != "":
			return errors.New("--tokens is for a spreadsheet; `hutong province token add` creates one token")
		}
		results, err := p.List.ImportAnchor(file, i, cli.Now())
		if err != nil {
			return err
		}
		return emitImported(c, p, results)
	})
}

func provinceAnchorRenew() *cobra.Command {
	c := cli.Command("renew --dir DIR ID CERT.pem", cobra.ExactArgs(2), "List a renewed certificate with the terms of an anchor, which stays for earlier credentials")
	force := c.Flags().Bool("force", false, "list it even if nodes will reject it, it names another authority, or it can never pass in its role")
	return cli.ProvinceDir.With(c, func(p *province.Province, args []string) error {
		file, err := keydir.Read(args[1])
		if err != nil {
			return err
		}
		results, err := p.List.RenewAnchor(args[0], file, *force, cli.Now())
		if err != nil {
			return err
		}
		return emitImported(c, p, results)
	})
}

// emitImported prints an imported anchor, after its warnings, its CAs and the addresses that nodes will call.
func emitImported(c *cobra.Command, p *province.Province, results []province.Imported) error {
	for n, r := range results {
		printWarnings(cli.Stderr(c), &r)
		if n > 0 {
			cli.PreviewWriter(c).Printf("its CA %s is listed as %s\n", r.Anchor.Name, r.Anchor.ID)
		}
		for _, address := range r.Anchor.CRLs {
			cli.PreviewWriter(c).Printf("nodes will fetch the CRL for %s from %s\n", r.Anchor.ID, address)
		}
	}
	return emitAnchor(c, p, &results[0].Anchor)
}

func printWarnings(w words.Printer, r *province.Imported) {
	for _, warning := range slices.Concat(r.Notes, r.Warnings) {
		cli.Hanging(w, 0, "warning: %s %s: %s", r.Anchor.ID, r.Anchor.Name, warning)
	}
}
