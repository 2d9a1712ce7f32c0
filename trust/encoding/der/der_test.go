package der_test

import (
	"bytes"
	"encoding/asn1"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

func TestMatchesStandardLibrary(t *testing.T) {
	const noASN1Params = ""
	assertMatchesStdlib := func(got []byte, value any, params string) {
		t.Helper()
		if want, err := asn1.MarshalWithParams(value, params); err != nil || !bytes.Equal(got, want) {
			t.Errorf("encoding of %T = %.20x, want %.20x (%v)", value, got, want, err)
		}
	}

	for _, n := range []int{0, 1, 127, 128, 255, 256, 65535, 65536, 1 << 24} {
		assertMatchesStdlib(der.OctetString(make([]byte, n)), make([]byte, n), noASN1Params)
		assertMatchesStdlib(der.Int(n), n, noASN1Params)
		assertMatchesStdlib(der.Int(-n), -n, noASN1Params)
		assertMatchesStdlib(der.Enum(n), asn1.Enumerated(n), noASN1Params)
	}

	const at = trust.Time(1735660800)
	assertMatchesStdlib(der.UTCTime(at), at.Std().UTC(), "utc")
	assertMatchesStdlib(der.GeneralizedTime(at), at.Std().UTC(), "generalized")
	assertMatchesStdlib(der.Sequence(der.If(true, der.Int(1)), der.If(false, der.Int(2))), []int{1}, noASN1Params)
	assertMatchesStdlib(der.Set(der.Int(1), der.Int(2)), []int{1, 2}, "set")
	assertMatchesStdlib(der.Tagged(3, der.True()), true, "explicit,tag:3")
	assertMatchesStdlib(der.BitString([]byte{0x80}), asn1.BitString{Bytes: []byte{0x80}, BitLength: 8}, noASN1Params)
	assertMatchesStdlib(der.IA5String("ES"), "ES", "ia5")
	assertMatchesStdlib(der.OID(1, 2, 156, 10197), asn1.ObjectIdentifier{1, 2, 156, 10197}, noASN1Params)
}
