package receipt_test

import (
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

func FuzzReadBatch(f *testing.F) {
	fx := newFixture()
	want := receipt.Batch{
		Version:      1,
		Province:     fx.signer.Code,
		Authority:    "A",
		Number:       7,
		Digest:       trust.Digest{1},
		Position:     9,
		Recorded:     1000,
		NationalList: 1,
	}
	good := trusttest.Must(want.Sign(fx.list, []*sm2sig.PrivateKey{fx.signer.HeadKey()}))
	genuine, err := receipt.ReadBatch(good)
	if err != nil {
		f.Fatalf("ReadBatch(a genuine receipt) = %v, want nil", err)
	}

	if err := genuine.Verify(fx.list); err != nil {
		f.Fatalf("Verify(a genuine receipt) = %v, want nil", err)
	}

	f.Add(good)
	f.Add(fx.raw) // the same key signed it, for a verdict
	f.Fuzz(func(t *testing.T, data []byte) {
		d, err := receipt.ReadBatch(data)
		if err == nil && d.Verify(fx.list) == nil && !reflect.DeepEqual(d.Batch, want) {
			t.Errorf("Verify accepts %+v, which nobody signed", d.Batch)
		}
	})
}
