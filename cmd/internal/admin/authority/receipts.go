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

// KeepReceipt checks the signed receipt in r under the national list l and stores it as
// receipts/NUMBER-DIGEST.json. signed is the batch that was sent, or nil if the cluster signed it.
// Refusals: Incomplete (r is unsigned), DigestMismatch (the signed statement is about something
// else), and those of receipt.ReadBatch and Verify.
func (a *Authority) KeepReceipt(r *api.Receipt, signed []byte, l *national.List) error {
	if r.Envelope == "" {
		return trust.Refuse(trust.Incomplete, "the node did not sign the receipt")
	}

	d, err := receipt.ReadBatch([]byte(r.Envelope))
	if err != nil {
		return err
	}

	want := receipt.Batch{
		Province:     a.Province,
		Authority:    a.Authority,
		Number:       r.Number,
		Digest:       r.Digest,
		Position:     r.Position,
		Recorded:     r.Recorded,
		Version:      d.Version,
		NationalList: d.NationalList,
		Extensions:   d.Extensions,
	}
	if signed != nil {
		want.Digest = sm3.Sum(signed)
	}

	if !reflect.DeepEqual(d.Batch, want) {
		return trust.Refuse(trust.DigestMismatch, "the signed receipt is about another batch")
	}

	if err := d.Verify(l); err != nil {
		return err
	}

	return keydir.Write(
		filepath.Join(a.dir, "receipts", fmt.Sprintf("%06d-%x.json", d.Number, d.Digest[:4])),
		[]byte(r.Envelope),
	)
}
