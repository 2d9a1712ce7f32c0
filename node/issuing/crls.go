package issuing

import (
	"fmt"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing/crlimport"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxCRLEvents limits the events that one request appends. The client repeats a large import until
// it is complete.
const maxCRLEvents = 4 * statuslog.MaxEvents

// handleImportCRL turns a CRL into status events. The CA's signature authenticates the CRL; the
// caller only delivers it.
func (h *Handler) handleImportCRL(c *route.Call) error {
	if c.MediaType() != api.CRLMediaType {
		return errUnsupportedMediaType
	}

	if !h.crlImportMu.TryLock() {
		return fmt.Errorf("%w: another CRL is being imported", consensus.ErrBusy)
	}

	defer h.crlImportMu.Unlock()

	body, err := c.ReadBody(h.crlBodyQuota, certs.MaxCRLSize)
	if err != nil {
		return err
	}

	crl, err := certs.ParseCRL(body)
	if err != nil {
		return err
	}

	localLog, err := h.Registry.OpenLocalLog(c.R.Context(), route.Linearizable, 0, h.Now())
	if err != nil {
		return err
	}
	defer localLog.Close()

	importer, err := crlimport.Open(localLog.ReadTx, &h.certificateHolds, h.Now())
	if err != nil {
		return err
	}

	checkedCRL, err := importer.VerifyDelivered(crl, c.Principal.Authority)
	if err != nil {
		return err
	}

	plan, receipts, err := importer.Import(c.R.Context(), h.cfg.StatusLog, checkedCRL, maxCRLEvents)
	if err != nil {
		return err
	}

	resp := api.CRLImport{
		Issuer:     crl.IssuerText,
		Number:     crl.Number,
		ThisUpdate: crl.ThisUpdate,
		NextUpdate: crl.NextUpdate,
		Content:    crl.ContentDigest(),
		Entries:    crl.EntryCount,
		Defects:    append([]string{}, crl.Defects...),
		New:        plan.NewCount,
		Changed:    plan.ChangedCount,
		Lifted:     plan.LiftedCount,
		Kept:       plan.KeptWorseCount,
		Complete:   plan.IsComplete,
		Receipts:   []api.Receipt{},
	}
	for _, r := range receipts {
		resp.Receipts = append(resp.Receipts, h.signReceipt(c.Log, r))
	}

	return c.WriteJSON(resp)
}
