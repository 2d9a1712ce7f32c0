package sm2sig

import "github.com/emmansun/gmsm/sm2"

// ReferenceVerify verifies a DER signature using only the library. It is the baseline for tests and
// benchmarks of Verify.
func ReferenceVerify(k *PublicKey, message, der []byte) bool {
	return k != nil && k.point != nil && sm2.VerifyASN1WithSM2(k.point, nil, message, der)
}

// RawToDER converts a raw signature to DER. It returns nil if rs has the wrong length.
func RawToDER(rs []byte) []byte {
	if len(rs) != RawSignatureSize {
		return nil
	}

	return appendDER(make([]byte, 0, maxDERSize), (*[RawSignatureSize]byte)(rs))
}
