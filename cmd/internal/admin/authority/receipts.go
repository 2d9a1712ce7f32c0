package authority

import (
	"fmt"
	"path/filepath"
	"reflect"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// SaveReceipt verifies the signed receipt in response against nationalList and stores it as
// receipts/NUMBER-DIGEST.json. signedBatch is the batch that was sent, or nil if the cluster signed
// it. Refusals: Incomplete (response is unsigned), DigestMismatch (the signed statement is about
// something else), and those of receipt.ReadBatch and Verify.
func (a *Authority) SaveReceipt(response *api.Receipt, signedBatch []byte, nationalList *national.List) error {
	if response.Envelope == "" {
		return trust.Refuse(trust.Incomplete, "the node did not sign the receipt")
	}

	signedReceipt, err := receipt.ReadBatch([]byte(response.Envelope))
	if err != nil {
		return err
	}

	want := receipt.Batch{
		Province:     a.Province,
		Authority:    a.Authority,
		Number:       response.Number,
		Digest:       response.Digest,
		Position:     response.Position,
		Recorded:     response.Recorded,
		Version:      signedReceipt.Version,
		NationalList: signedReceipt.NationalList,
		Extensions:   signedReceipt.Extensions,
	}
	if signedBatch != nil {
		want.Digest = sm3.Sum(signedBatch)
	}

	if !reflect.DeepEqual(signedReceipt.Batch, want) {
		return trust.Refuse(trust.DigestMismatch, "the signed receipt is for a different batch")
	}

	if err := signedReceipt.Verify(nationalList); err != nil {
		return err
	}

	return keydir.WriteFile(
		filepath.Join(a.dir, "receipts", fmt.Sprintf("%06d-%x.json", signedReceipt.Number, signedReceipt.Digest[:4])),
		[]byte(response.Envelope),
	)
}
