package issuer

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
)

func issuerImportCRL() *cobra.Command {
	c := cli.Command("import-crl --node URL FILE…", cobra.MinimumNArgs(1), "Import CRLs of the authority's CA into the status log, for all provinces")
	c.Long = `Reads CRLs (DER, PEM or base64) and logs the entries that the status log lacks. The CA must be one of the authority's anchors
or must have certified one. If the import is interrupted, run the same command again.`
	return cli.WithNode(c, authorityToken, func(n *client.Client, token string, files []string) (err error) {
		crls := make([]*certs.CRL, len(files))
		for i, file := range files { // read all files before the first import
			if crls[i], err = readCRL(file); err != nil {
				return fmt.Errorf("%s: %w", file, err)
			}
		}
		out := make([]*crlOutput, len(files))
		for i, file := range files {
			if out[i], err = importCRL(c, n, token, crls[i]); err != nil {
				return fmt.Errorf("%s: %w", file, err)
			}
			out[i].File = file
		}
		return cli.Emit(c, out, func(w words.Printer) {
			for _, o := range out {
				w.Printf("%s: CRL %s of %s, valid until %s, %d entries: %d new, %d changed, %d lifted, %d kept, in %d batches\n",
					o.File, o.Number, o.Issuer, o.NextUpdate, o.Entries, o.New, o.Changed, o.Lifted, o.Kept, o.Batches)
				for _, d := range o.Defects {
					w.Printf("  accepted despite a defect: %s\n", phrase.Message(d))
				}
			}
		})
	})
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

// importCRL sends one CRL until the node has logged all of it.
func importCRL(c *cobra.Command, n *client.Client, token string, crl *certs.CRL) (*crlOutput, error) {
	out := &crlOutput{
		Issuer: crl.IssuerText, Number: crl.Number, ThisUpdate: crl.ThisUpdate, NextUpdate: crl.NextUpdate,
		Entries: crl.Len, Defects: append([]string{}, crl.Defects...),
	}
	for {
		part, err := whileBusy(c.Context(), cli.Stderr(c), func() (api.CRLImport, error) { return n.ImportCRL(c.Context(), token, crl.Raw) })
		if err != nil {
			return nil, err
		}
		out.New, out.Changed, out.Lifted = out.New+part.New, out.Changed+part.Changed, out.Lifted+part.Lifted
		out.Kept, out.Batches = part.Kept, out.Batches+len(part.Receipts)
		switch {
		case part.Complete:
			return out, nil
		case len(part.Receipts) == 0:
			return nil, fmt.Errorf("the node reports an incomplete import but no missing events: %w", client.ErrResponse)
		}
	}
}

func readCRL(file string) (*certs.CRL, error) {
	data, err := readBounded(file, 2*certs.MaxCRLSize) // base64 adds a third
	if err != nil {
		return nil, err
	}
	der, err := certs.CRLFromFile(data)
	if err != nil {
		return nil, err
	}
	return certs.ParseCRL(der)
}

// readBounded reads a file of at most limit bytes.
func readBounded(file string, limit int64) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(data)) > limit {
		return nil, trust.Refuse(trust.TooLarge, "%s has more than %d bytes", file, limit)
	}
	return data, err
}
