package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/authority"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/revocation"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// A crlImport is how the command line names what is to be taken in.
type crlImport struct {
	dir, node, tokenFile, ca string
	operator                 bool
}

func (a *app) issuerImportCRL() *cobra.Command {
	var in crlImport
	c := &cobra.Command{
		Use: "import-crl --dir DIR --node URL FILE…", Args: cobra.MinimumNArgs(1),
		Short: "Take CRLs of the authority's CA into the status log, so that all provinces know them",
		Long: "Reads CRLs (DER, PEM or base64) of a CA that certified one of the authority's anchors, or that is one, and states what they say and the\n" +
			"log does not say yet. What breaks off is repaired by the same command again.",
		RunE: func(c *cobra.Command, files []string) error { return a.importCRLs(c.Context(), &in, files) },
	}
	c.Flags().StringVar(&in.dir, "dir", "", "the authority's folder")
	c.Flags().StringVar(&in.node, "node", "", "address of a node of the own province, such as http://127.0.0.1:8101")
	c.Flags().StringVar(&in.tokenFile, "token-file", "", "file with the access token (else the environment's "+tokenVariable+")")
	c.Flags().StringVar(&in.ca, "ca", "", "certificate of the CA: verify the CRLs here, too, before anything is signed")
	c.Flags().BoolVar(&in.operator, "operator", false, "have the cluster sign with its operator key, for an authority that cannot")
	return require(c, "dir", "node")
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

func (a *app) importCRLs(ctx context.Context, in *crlImport, files []string) error {
	crls := make([]*certs.CRL, len(files))
	for i, file := range files { // all are read before the first is taken in
		var err error
		if crls[i], err = readCRL(file, in.ca); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	var passphrase []byte
	if !in.operator {
		var err error
		if passphrase, err = a.passphrase(); err != nil {
			return err
		}
	}
	f, err := authority.Load(in.dir, passphrase)
	if err != nil {
		return err
	}
	access, err := token(in.tokenFile)
	if err != nil {
		return err
	}
	node, err := client.New(in.node)
	if err != nil {
		return err
	}
	defer node.Close()
	out := []crlOutput{}
	for i, crl := range crls {
		done, err := a.importCRL(ctx, f, node, access, crl, in.operator)
		if err != nil {
			return fmt.Errorf("%s: %w", files[i], err)
		}
		done.File = files[i]
		out = append(out, *done)
	}
	return a.emit(out, func(w io.Writer) {
		for _, o := range out {
			fmt.Fprintf(w, "%s: CRL %s of %s, good until %s, %d entries: %d new, %d changed, %d lifted, %d kept, in %d batches\n",
				o.File, o.Number, o.Issuer, o.NextUpdate, o.Entries, o.New, o.Changed, o.Lifted, o.Kept, o.Batches)
			for _, d := range o.Defects {
				fmt.Fprintf(w, "  odd, and taken all the same: %s\n", d)
			}
		}
	})
}

// importCRL takes one CRL in. The node compares it with the log; where the authority signs, it signs what its own reading
// of the CRL bears out, nothing else that a node may say.
func (a *app) importCRL(ctx context.Context, f *authority.Authority, node *client.Client, access string, crl *certs.CRL, operator bool) (*crlOutput, error) {
	out := &crlOutput{
		Issuer: crl.IssuerText, Number: crl.Number, ThisUpdate: crl.ThisUpdate, NextUpdate: crl.NextUpdate,
		Entries: crl.Len, Defects: append([]string{}, crl.Defects...),
	}
	for {
		answer, err := node.ImportCRL(ctx, access, crl.Raw, !operator)
		if err != nil {
			return nil, err
		}
		out.New, out.Changed, out.Lifted = out.New+answer.New, out.Changed+answer.Changed, out.Lifted+answer.Lifted
		out.Kept, out.Batches = answer.Kept, out.Batches+len(answer.Receipts)
		if !operator {
			n, err := a.signCRL(ctx, f, node, access, crl, &answer)
			out.Batches += n
			if err != nil {
				return nil, err
			}
		}
		switch {
		case answer.Complete:
			return out, nil
		case len(answer.Events)+len(answer.Receipts) == 0:
			return nil, fmt.Errorf("the node says neither that the import is complete nor what is missing: %w", client.ErrResponse)
		}
	}
}

// signCRL signs and pushes the events of a plan, and returns how many batches they were. The node names the CA's certificate; that the list
// is signed with its key is verified here.
func (a *app) signCRL(ctx context.Context, f *authority.Authority, node *client.Client, access string, crl *certs.CRL, plan *httpapi.CRLImport) (batches int, err error) {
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
		done, err := f.Push(batch, a.now(), func(signed []byte) error {
			_, err := node.PushBatch(ctx, access, signed)
			return authority.Answer(err)
		})
		a.tellRestored(done)
		if err != nil {
			return batches, err
		}
		batches++
	}
	return batches, nil
}

// readCRL reads a file of one CRL and, where ca is given, verifies it under that certificate.
func readCRL(file, ca string) (*certs.CRL, error) {
	data, err := readBounded(file, 2*certs.MaxCRLSize) // as text it takes a third more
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
