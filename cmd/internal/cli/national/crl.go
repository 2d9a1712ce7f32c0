package national

import (
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

type importCRLOutput struct {
	Issuer     string     `json:"issuer"`
	ThisUpdate trust.Time `json:"thisUpdate"`
	NextUpdate trust.Time `json:"nextUpdate"`
	Entries    int        `json:"entries"`
	coordinator.CRLImport
	impact // of all revocations in the draft; empty without a node
}

func rootCRL(ws *workspace) action {
	c := ws.c
	return action{"crl", 1, 1, "", ws.editing(func(f *coordinator.Coordinator, args []string) error {
		crl, err := keydir.ParseFile(args[0], parseCRL)
		if err != nil {
			return err
		}

		now := cli.Now()
		done, err := f.ImportCRL(crl, now)
		if err != nil {
			return err
		}

		out := importCRLOutput{
			Issuer:     crl.IssuerText,
			ThisUpdate: crl.ThisUpdate,
			NextUpdate: crl.NextUpdate,
			Entries:    crl.EntryCount,
			CRLImport:  *done,
		}
		if ws.typed("node") || ws.probe() {
			n, err := f.DraftList(now)
			if err != nil {
				return err
			}

			out.impact = impactAt(c.Context(), f, ws.node, func(d *list.Document) []*list.AcceptedAnchor {
				return underRevoked(d, n, now)
			})
		}

		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("CRL of %s, made %s, with %d entries\n", out.Issuer, out.ThisUpdate, out.Entries)
			w.Printf("in the draft: %d new, %d made worse, %d holds lifted, %d kept against this CRL\n",
				out.New, out.Changed, out.Lifted, out.Kept)
			out.print(w)
			if out.NextUpdate <= now {
				w.Printf(
					"Its next update was due %s. Its revocations count, but the root may have made more: get the newest CRL.\n",
					out.NextUpdate,
				)
			}

			if crl.HasFreshestCRL {
				w.Printf("It names a delta CRL, which may have further revocations: import that too.\n")
			}

			w.Printf("Sign the list and publish it to put this into force.\n")
		})
	})}
}

func parseCRL(file []byte) (*certs.CRL, error) {
	der, err := certs.CRLFromFile(file)
	if err != nil {
		return nil, err
	}

	return certs.ParseCRL(der)
}

// underRevoked returns the anchors of d with a certificate in their path that n revokes. n must
// have the province.
func underRevoked(d *list.Document, n *national.Document, now trust.Time) []*list.AcceptedAnchor {
	entry, _ := n.Province(d.Province)
	e := list.Evaluate(d, entry, n.Roots)
	revoked := e.RevokedAnchors(n, now)
	return slices.DeleteFunc(e.Anchors, func(a *list.AcceptedAnchor) bool {
		return !slices.ContainsFunc(revoked, func(r list.RefusedAnchor) bool { return r.ID == a.ID })
	})
}
