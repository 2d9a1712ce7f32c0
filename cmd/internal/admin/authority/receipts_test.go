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
	shanghai := w.Admit("310000")
	nationalList := w.NextNational(nil).List
	stranger := trusttest.NewWorld(trusttest.Config{})
	stranger.Admit("330000")
	a := &Authority{Request: Request{Province: shanghai.Code, Authority: "A"}, dir: t.TempDir()}
	if err := os.Mkdir(filepath.Join(a.dir, "receipts"), 0o700); err != nil {
		t.Fatal(err)
	}

	batch := []byte("batch")
	statement := receipt.Batch{
		Province:  shanghai.Code,
		Authority: "A",
		Number:    1,
		Digest:    sm3.Sum(batch),
		Position:  3,
		Recorded:  1000,
	}
	signed := string(trusttest.Must(statement.Sign(&nationalList, []*sm2sig.PrivateKey{shanghai.HeadKey()})))
	r := api.Receipt{Number: 1, Digest: statement.Digest, Position: 3, Recorded: 1000, Envelope: signed}
	unsigned := r
	wrongPosition := r
	unsigned.Envelope = ""
	wrongPosition.Position = 4
	for want, err := range map[trust.RefusalCode]error{
		trust.Incomplete:     a.SaveReceipt(&unsigned, batch, &nationalList),
		trust.DigestMismatch: a.SaveReceipt(&r, []byte("another"), &nationalList),
		trust.UnknownKey:     a.SaveReceipt(&r, batch, &stranger.NextNational(nil).List),
	} {
		if got, refused := trust.AsRefusal(err); !refused || got.Code != want {
			t.Errorf("SaveReceipt() = %v, want %s", err, want)
		}
	}

	if a.SaveReceipt(&wrongPosition, batch, &nationalList) == nil {
		t.Error("SaveReceipt() accepts a statement about another position")
	}

	countReceipts := func() int { return len(trusttest.Must(filepath.Glob(filepath.Join(a.dir, "receipts", "*")))) }
	if n := countReceipts(); n != 0 {
		t.Errorf("%d refused receipts were kept", n)
	}

	if err := a.SaveReceipt(&r, batch, &nationalList); err != nil || countReceipts() != 1 {
		t.Errorf("SaveReceipt() = %v with %d files, want one", err, countReceipts())
	}
}
