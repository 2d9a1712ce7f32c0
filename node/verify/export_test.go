package verify

import (
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/verify/ndjson"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	MaxBatches   = maxConcurrentBatches
	MaxID        = maxLineIDBytes
	FormType     = formMediaType
	MaxFormParts = maxFormParts
	MaxFormValue = maxFormValueBytes
)

var MaxFiles = maxConcurrentFiles()

// Parts points to what tests watch or replace in a Handler.
type Parts struct {
	FileQueue   **limit.FairQueue
	BatchSlots  **limit.Slots
	Cores       *chan struct{}
	Now         *func() trust.Time
	ReceiptKeys *[]*sm2sig.PrivateKey
}

func (h *Handler) Parts() Parts {
	return Parts{&h.fileQueue, &h.batchSlots, &h.coreSlotsCh, &h.baseVerifier.Now, &h.receiptSigner.headKeys}
}

func (h *Handler) LineHandler(c *route.Call, defaults verdict.Request) ndjson.Handler {
	return h.newLineHandler(c, defaults)
}
