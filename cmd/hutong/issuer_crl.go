package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/revocation"
	"github.com/hutong-project/hutong/trust/statuslog"
)

func issuerImportCRL() *cobra.Command {
	c := command("import-crl --dir DIR --node URL FILE…", cobra.MinimumNArgs(1), "Import CRLs of the authority's CA into the status log, for all provinces")
	c.Long = `Reads CRLs (DER, PEM or base64) and logs the entries that the status log lacks. The CA must be one of the authority's anchors
or must have certified one. If the import is interrupted, run the same command again.`
	ca := c.Flags().String("ca", "", "certificate of the CA, to verify the CRLs locally before anything is signed")
	return withSender(c, func(s *sender, files []string) (err error) {
		crls := make([]*certs.CRL, len(files))
		for i, file := range files { // read all files before the first import
			if crls[i], err = readCRL(file, *ca); err != nil {
				return fmt.Errorf("%s: %w", file, err)
			}
		}
		if err := s.connect(); err != nil {
			return err
		}
		out := make([]*crlOutput, len(files))
		for i, file := range files {
			if out[i], err = s.importCRL(c.Context(), crls[i]); err != nil {
				return fmt.Errorf("%s: %w", file, err)
			}
			out[i].File = file
		}
		return emit(c, out, func(w io.Writer) {
			for _, o := range out {
				fmt.Fprintf(w, "%s: CRL %s of %s, valid until %s, %d entries: %d new, %d changed, %d lifted, %d kept, in %d batches\n",
					o.File, o.Number, o.Issuer, o.NextUpdate, o.Entries, o.New, o.Changed, o.Lifted, o.Kept, o.Batches)
				for _, d := range o.Defects {
					fmt.Fprintf(w, "  accepted despite a defect: %s\n", d)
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

// importCRL imports one CRL. The node compares it with the log and plans the events. The authority signs only events that its own
// reading of the CRL confirms.
func (s *sender) importCRL(ctx context.Context, crl *certs.CRL) (*crlOutput, error) {
	out := &crlOutput{
		Issuer: crl.IssuerText, Number: crl.Number, ThisUpdate: crl.ThisUpdate, NextUpdate: crl.NextUpdate,
		Entries: crl.Len, Defects: append([]string{}, crl.Defects...),
	}
	for {
		plan, err := whileBusy(ctx, s.notices, func() (httpapi.CRLImport, error) { return s.node.ImportCRL(ctx, s.token, crl.Raw, !s.operator) })
		if err != nil {
			return nil, err
		}
		out.New, out.Changed, out.Lifted = out.New+plan.New, out.Changed+plan.Changed, out.Lifted+plan.Lifted
		out.Kept, out.Batches = plan.Kept, out.Batches+len(plan.Receipts)
		if !s.operator {
			n, err := s.signCRL(ctx, crl, &plan)
			out.Batches += n
			if err != nil {
				return nil, err
			}
		}
		switch {
		case plan.Complete:
			return out, nil
		case len(plan.Events)+len(plan.Receipts) == 0:
			return nil, fmt.Errorf("the node reports an incomplete import but no missing events: %w", client.ErrResponse)
		}
	}
}

// signCRL signs and pushes the events of a plan and returns the number of batches. The node supplies the CA's certificate, so signCRL
// first verifies the CRL with it.
func (s *sender) signCRL(ctx context.Context, crl *certs.CRL, plan *httpapi.CRLImport) (batches int, err error) {
	ca, err := certs.Parse(plan.CA)
	if err == nil {
		err = crl.CheckSignatureFrom(ca)
	}
	if err != nil {
		return 0, fmt.Errorf("the CA that the node names: %w", err)
	}
	planned := plan.Events
	events := make([]statuslog.Event, len(planned))
	for i := range planned {
		if events[i], err = planned[i].Read(); err != nil {
			return 0, fmt.Errorf("event %d of the node's plan: %w", i, err)
		}
	}
	if err := revocation.CheckPlan(crl, ca, events); err != nil {
		return 0, err
	}
	for batch := range slices.Chunk(events, statuslog.MaxEvents) {
		if _, err := s.push(batch, s.post(ctx, new(httpapi.Receipt))); err != nil {
			return batches, err
		}
		batches++
	}
	return batches, nil
}

// readCRL reads one CRL. If ca is not empty, it verifies the CRL with a certificate in that file.
func readCRL(file, ca string) (*certs.CRL, error) {
	data, err := readBounded(file, 2*certs.MaxCRLSize) // base64 adds a third
	if err != nil {
		return nil, err
	}
	der, err := certs.CRLFromFile(data)
	if err != nil {
		return nil, err
	}
	crl, err := certs.ParseCRL(der)
	if err != nil || ca == "" {
		return crl, err
	}
	text, err := readBounded(ca, certs.MaxPEMSize)
	if err != nil {
		return nil, err
	}
	signers, err := certs.ParseFile(text)
	if err != nil {
		return nil, err
	}
	for _, c := range signers {
		if err = crl.CheckSignatureFrom(c); err == nil {
			return crl, nil
		}
	}
	return nil, trust.Refuse(trust.BadSignature, "CRL: under the certificate in %s: %v", ca, err)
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
