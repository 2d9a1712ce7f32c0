package sm2sig

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/emmansun/gmsm/sm2"

	"github.com/hutong-project/hutong/trust/crypto/sm2sig/fixedbase"
)

// ErrSelfTest is returned when table-based verification fails its self-test.
var ErrSelfTest = errors.New("verification with tables of known keys gave a wrong result")

// The sample of GB/T 32918.5-2017 on sm2p256v1: public key, digest e and signature.
const (
	samplePoint = "09f9df311e5421a150dd7d161e4bc5c672179fad1833fc076bb08ff356f35020" +
		"ccea490ce26775a52dc6ea718cc1aa600aed05fbf35e084a6632f6072da9ad13"
	sampleDigest    = "f0b43e94ba45accaace692ed534382eb17e6ab5a19ce7b31f4486fdfc0d28640"
	sampleSignature = "f5a03b0648d2c4630eeac513e1bb81a15944da3827d5b74143ac7eaceee720b3" +
		"b1b6aa29df212fd8763182bc0d421ca1bb9038fd1f7f42d4840b69c485bbc1aa"
)

// selfTestSignatureCount is the number of random signatures in the self-test. It spans more than
// one batch.
const selfTestSignatureCount = batchSize + 8

// selfTest checks single and batch verification against the standard's sample and the library. It
// takes about 10 ms, plus 10 ms to build the table of G.
func selfTest(newTable func(point []byte, window int) (*fixedbase.Table, error)) error {
	var checks []fixedbase.BatchItem
	var want []fixedbase.Outcome

	// addChecks adds one check with e unchanged, and one with a bit of e flipped.
	addChecks := func(table *fixedbase.Table, e [32]byte, sig fixedbase.Signature) {
		checks = append(checks, fixedbase.BatchItem{Table: table, Digest: e, Signature: sig})
		e[len(checks)%len(e)] ^= 1 << (len(checks) % 8)
		checks = append(checks, fixedbase.BatchItem{Table: table, Digest: e, Signature: sig})
		want = append(want, fixedbase.Valid, fixedbase.Invalid)
	}

	table, err := newTable(mustDecodeHex(samplePoint), fixedbase.KeyWindowBits)
	if err != nil {
		return fmt.Errorf("running the self-test: %w: %w", ErrSelfTest, err)
	}

	sig, ok := fixedbase.ParseRaw(mustDecodeHex(sampleSignature))
	if !ok {
		return fmt.Errorf("running the self-test: %w: cannot parse the sample", ErrSelfTest)
	}

	e := [32]byte(mustDecodeHex(sampleDigest))
	addChecks(table, e, sig)

	key, err := Generate(nil)
	if err != nil {
		return fmt.Errorf("running the self-test: %w", err)
	}

	if table, err = newTable(key.public.Point()[1:], fixedbase.KeyWindowBits); err != nil {
		return fmt.Errorf("running the self-test: %w: %w", ErrSelfTest, err)
	}

	for range selfTestSignatureCount {
		if _, err := rand.Read(e[:]); err != nil {
			return fmt.Errorf("running the self-test: %w", err)
		}

		// Without options the library signs e as a digest. Only the self-test may do this.
		der, err := key.localKey.Sign(rand.Reader, e[:], nil)
		if err != nil {
			return fmt.Errorf("running the self-test: %w", err)
		}

		if !sm2.VerifyASN1(key.public.point, e[:], der) {
			return errors.New("running the self-test: the library rejects its own signature")
		}

		if sig, ok = fixedbase.ParseDER(der); !ok {
			return fmt.Errorf("running the self-test: %w: cannot parse a valid signature", ErrSelfTest)
		}

		addChecks(table, e, sig)
	}

	outcomes := make([]fixedbase.Outcome, len(checks))
	fixedbase.VerifyBatch(checks, outcomes)
	for i := range checks {
		got := checks[i].Table.Verify(&checks[i].Digest, &checks[i].Signature)
		if got != want[i] || outcomes[i] != want[i] {
			return fmt.Errorf("running the self-test: %w: signature %d gave %d alone and %d in a batch, expected %d",
				ErrSelfTest, i, got, outcomes[i], want[i])
		}
	}

	return nil
}

func mustDecodeHex(s string) []byte {
	b, err := hex.DecodeString(s)
	if err != nil {
		panic(err) // cannot happen: s is one of this file's constants
	}

	return b
}
