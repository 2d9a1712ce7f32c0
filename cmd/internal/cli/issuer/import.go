package issuer

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/issuing/statustable"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
)

type importFlags struct {
	assumeYes         bool
	doubtsNodeAddress string
	doubtsTokenFile   string
}

func newImportCommand() *cobra.Command {
	c := cli.Command("import FILE…", cobra.MinimumNArgs(1),
		"Import a spreadsheet of statuses, CRLs from the authority's CA, or the national list of invalidated seals")
	c.Long = `A spreadsheet of statuses is a CSV file with the columns identifier (or handle) and status, and
optionally reason, effective and successor. It cannot reinstate credentials:
the status valid is accepted only in the output of hutong issuer show --doubts, and only for a
subject that is still in doubt.

A CRL may be in DER, PEM or base64 format. Its CA must be one of the authority's anchors, or
must have certified one of them.

A list of seals is a JSON array or a CSV file with the fields sealCode, sealName,
revocationTime and optionally invalidType. A seal without an invalidType is treated as lost.

The command adds only what is missing from the status log, so you can safely run it again after
an interruption or with a longer list.`
	flags := new(importFlags)
	c.Flags().BoolVar(&flags.assumeYes, "yes", false, "do not ask for confirmation")
	c.Flags().
		StringVar(&flags.doubtsNodeAddress, "doubts-node", "", "address of the other province's node that listed the statuses in doubt")
	c.Flags().StringVar(&flags.doubtsTokenFile, "doubts-token-file", "", "file with an access token for --doubts-node")
	addOperatorFlag(c)
	return withAuthority(c, func(s *sender, files []string) error {
		crls := make([]*certs.CRL, len(files))
		for i, file := range files { // read all files before the first import
			content, err := readImportFile(file)
			switch {
			case errors.As(err, new(*userfile.TooLargeError)):
				return trust.Refuse(trust.TooLarge, "%v", err)
			case err != nil:
				return fmt.Errorf("%s: %w", file, err)
			case content.crl != nil:
				crls[i] = content.crl
			case len(files) > 1:
				return fmt.Errorf("%s is not a CRL, so it must be imported on its own", file)
			case content.statuses != nil:
				importer := statusImporter{sender: s, cmd: c, flags: flags}
				return importer.run(content.statuses)
			default:
				return s.importSeals(c, content.seals, flags.assumeYes)
			}
		}

		if s.authorityProfileErr != nil { // a CRL names no authority that the node could compare with the token's
			return s.authorityProfileErr
		}

		return s.importCRLs(c, files, crls)
	})
}

func (s *sender) importCRLs(c *cobra.Command, files []string, crls []*certs.CRL) error {
	results := make([]*crlOutput, len(files))
	for i, file := range files {
		var err error
		if results[i], err = importCRL(c, s.nodeClient, s.token, crls[i]); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}

		results[i].File = file
	}

	return cli.Emit(c, results, func(w i18n.Printer) {
		for i, result := range results {
			w.Printf("%s: CRL %s of %s, valid until %s, %d entries: %d new, %d changed, %d lifted, %d kept, in %d batches\n",
				result.File, result.Number, result.Issuer, result.NextUpdate, result.Entries, result.New,
				result.Changed, result.Lifted, result.Kept, result.Batches)
			for _, d := range result.Defects {
				w.Printf("  accepted despite a defect: %s\n", phrase.Message(d))
			}

			if result.New+result.Changed > 0 && omitsReason(crls[i]) {
				w.Printf("The CRL revokes certificates without giving a reason. If one of them belongs to an authority, that authority's earlier licences may be indeterminate until it affirms them; see docs/reference/authorities.md.\n")
			}

			w.Printf("Unless the nodes fetch this CA's CRLs, keep importing them, the next one by %s. Otherwise all licences under this CA become indeterminate after the grace period.\n",
				result.NextUpdate)
		}
	})
}

// omitsReason reports whether crl has an entry without a reason, which may mean that the key was
// stolen.
func omitsReason(crl *certs.CRL) bool {
	for e := range crl.Entries() {
		if e.Reason == certs.Unspecified {
			return true
		}
	}

	return false
}

type crlOutput struct {
	File       string     `json:"file"`
	Issuer     string     `json:"issuer"`
	Number     string     `json:"number,omitzero"`
	ThisUpdate trust.Time `json:"thisUpdate"`
	NextUpdate trust.Time `json:"nextUpdate"`
	Entries    int        `json:"entries"`
	New        int        `json:"new"`
	Changed    int        `json:"changed"`
	Lifted     int        `json:"lifted"`
	Kept       int        `json:"kept"`
	Batches    int        `json:"batches"`
	Defects    []string   `json:"defects"`
}

// importCRL sends a CRL repeatedly until the node has logged all of it.
func importCRL(c *cobra.Command, nodeClient *client.Client, token string, crl *certs.CRL) (*crlOutput, error) {
	out := &crlOutput{
		Issuer:     crl.IssuerText,
		Number:     crl.Number,
		ThisUpdate: crl.ThisUpdate,
		NextUpdate: crl.NextUpdate,
		Entries:    crl.EntryCount,
		Defects:    append([]string{}, crl.Defects...),
	}
	for {
		response, err := retryWhileBusy(c.Context(), cli.Stderr(c), func() (api.CRLImport, error) {
			return nodeClient.ImportCRL(c.Context(), token, crl.Raw)
		})
		if err != nil {
			return nil, err
		}

		out.New += response.New
		out.Changed += response.Changed
		out.Lifted += response.Lifted
		out.Kept = response.Kept
		out.Batches += len(response.Receipts)
		switch {
		case response.Complete:
			return out, nil
		case len(response.Receipts) == 0:
			return nil, fmt.Errorf("the node reports an incomplete import but no missing events: %w",
				client.ErrUnexpectedResponse)
		}
	}
}

// importContent is the content of a file to import. At most one field is set.
type importContent struct {
	crl      *certs.CRL
	seals    []authority.EndedSeal
	statuses *statustable.Table
}

// readImportFile reads a file, and detects its type from the content.
func readImportFile(file string) (content importContent, _ error) {
	data, err := userfile.Read(file, max(2*certs.MaxCRLSize, authority.MaxSealListBytes)) // base64 adds a third
	if err != nil {
		return content, err
	}

	der, err := certs.CRLFromFile(data)
	if err != nil {
		return content, err
	}

	if len(der) > 1 && der[0] == 0x30 && der[1] >= 0x80 { // a long SEQUENCE; no text starts like this
		content.crl, err = certs.ParseCRL(der)
		return content, err
	}

	if authority.IsSealList(data) {
		content.seals, err = authority.ReadSealList(data)
		return content, err
	}

	content.statuses, err = statustable.Read(data)
	if errors.Is(err, statustable.ErrNoStatusColumn) {
		return content, trust.Refuse(trust.Malformed, "the file is not a CRL, and no row has the heading status (状态), or sealCode for a list of seals")
	}

	return content, err
}
