package national

import (
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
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
	anchorImpact // of all revocations in the draft; empty without a node
}

func newRootCRLAction(ws *workspace) action {
	c := ws.cmd
	return action{"crl", 1, 1, "", ws.newDraftEditRunner(func(coord *coordinator.Coordinator, args []string) error {
		crl, err := userfile.Parse(args[0], 2*certs.MaxCRLSize, parseCRL)
		if err != nil {
			return err
		}

		now := cli.Now()
		result, err := coord.ImportCRL(crl, now)
		if err != nil {
			return err
		}

		out := importCRLOutput{
			Issuer:     crl.IssuerText,
			ThisUpdate: crl.ThisUpdate,
			NextUpdate: crl.NextUpdate,
			Entries:    crl.EntryCount,
			CRLImport:  *result,
		}
		if ws.isFlagSet("node") || ws.probeNode() {
			draftList, err := coord.DraftList(now)
			if err != nil {
				return err
			}

			out.anchorImpact = assessImpact(
				c.Context(),
				coord,
				ws.nodeAddresses,
				func(d *list.Document) []*list.AcceptedAnchor {
					return anchorsWithRevokedPath(d, draftList, now)
				},
			)
		}

		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("CRL of %s, issued %s, with %d entries\n", out.Issuer, out.ThisUpdate, out.Entries)
			w.Printf("in the draft: %d new, %d made more severe, %d holds lifted, %d kept despite this CRL\n",
				out.New, out.Changed, out.Lifted, out.Kept)
			out.print(w)
			if out.NextUpdate <= now {
				w.Printf("The CRL's next update was due %s. Its revocations count, but the root may have revoked more certificates since; get the newest CRL.\n",
					out.NextUpdate)
			}

			if crl.HasFreshestCRL {
				w.Printf("The CRL refers to a delta CRL, which may contain additional revocations; import that too.\n")
			}

			w.Printf("Sign and publish the list to put this change into force.\n")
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

// anchorsWithRevokedPath returns the anchors of trustList whose path contains a certificate that
// nationalList revokes. nationalList must contain the province.
func anchorsWithRevokedPath(
	trustList *list.Document,
	nationalList *national.Document,
	now trust.Time,
) []*list.AcceptedAnchor {
	entry, _ := nationalList.Province(trustList.Province)
	evaluation := list.Evaluate(trustList, entry, nationalList.Roots)
	revoked := evaluation.RevokedAnchors(nationalList, now)
	return slices.DeleteFunc(evaluation.Anchors, func(a *list.AcceptedAnchor) bool {
		return !slices.ContainsFunc(revoked, func(r list.RefusedAnchor) bool { return r.ID == a.ID })
	})
}
