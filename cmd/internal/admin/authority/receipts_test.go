package authority

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

func TestOnlyAProofOfTheSentBatchIsKept(t *testing.T) {
	w := trusttest.NewWorld(trusttest.Config{})
	own := w.Admit("310000")
	before := w.NextNational(nil).List
	stranger := trusttest.NewWorld(trusttest.Config{})
	stranger.Admit("330000")
	a := &Authority{Request: Request{Province: own.Code, Authority: "A"}, dir: t.TempDir()}
	if err := os.Mkdir(filepath.Join(a.dir, "receipts"), 0o700); err != nil {
		t.Fatal(err)
	}

	batch := []byte("batch")
	statement := receipt.Batch{
		Province:  own.Code,
		Authority: "A",
		Number:    1,
		Digest:    sm3.Sum(batch),
		Position:  3,
		Recorded:  1000,
	}
	signed := string(trusttest.Must(statement.Sign(&before, []*sm2sig.PrivateKey{own.HeadKey()})))
	r := api.Receipt{Number: 1, Digest: statement.Digest, Position: 3, Recorded: 1000, Envelope: signed}
	unsigned := r
	moved := r
	unsigned.Envelope = ""
	moved.Position = 4
	for want, err := range map[trust.RefusalCode]error{
		trust.Incomplete:     a.SaveReceipt(&unsigned, batch, &before),
		trust.DigestMismatch: a.SaveReceipt(&r, []byte("another"), &before),
		trust.UnknownKey:     a.SaveReceipt(&r, batch, &stranger.NextNational(nil).List),
	} {
		if got, refused := trust.AsRefusal(err); !refused || got.Code != want {
			t.Errorf("SaveReceipt() = %v, want %s", err, want)
		}
	}

	if a.SaveReceipt(&moved, batch, &before) == nil {
		t.Error("SaveReceipt() accepts a statement about another position")
	}

	kept := func() int { return len(trusttest.Must(filepath.Glob(filepath.Join(a.dir, "receipts", "*")))) }
	if n := kept(); n != 0 {
		t.Errorf("%d refused receipts were kept", n)
	}

	if err := a.SaveReceipt(&r, batch, &before); err != nil || kept() != 1 {
		t.Errorf("SaveReceipt() = %v with %d files, want one", err, kept())
	}
}
