package sm2sig

import (
	"encoding/binary"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/emmansun/gmsm/sm2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// The sample of GB/T 32918.5-2017 on sm2p256v1, with the default user id.
const (
	sampleD       = "3945208f7b2144b13f36e38ac6d39f95889393692860b51a42fb81ef4df7c5b8"
	sampleX       = "09f9df311e5421a150dd7d161e4bc5c672179fad1833fc076bb08ff356f35020"
	sampleY       = "ccea490ce26775a52dc6ea718cc1aa600aed05fbf35e084a6632f6072da9ad13"
	sampleZA      = "b2e14c5c79c6df5b85f4fe7ed8db7a262b9da7e07ccb0ea9f4747b8ccda8a4f3"
	sampleE       = "f0b43e94ba45accaace692ed534382eb17e6ab5a19ce7b31f4486fdfc0d28640"
	sampleR       = "f5a03b0648d2c4630eeac513e1bb81a15944da3827d5b74143ac7eaceee720b3"
	sampleS       = "b1b6aa29df212fd8763182bc0d421ca1bb9038fd1f7f42d4840b69c485bbc1aa"
	sampleMessage = "message digest"

	curveOrder = "fffffffeffffffffffffffffffffffff7203df6b21c6052b53bbf40939d54123"
	zeroScalar = "0000000000000000000000000000000000000000000000000000000000000000"
)

// The sample of GB/T 32918.5 gives the private key d, the public point (x, y), the prefix ZA, the
// digest e and the signature (r, s).
func TestSampleOfTheStandard(t *testing.T) {
	k := newKeyFromScalar(t, sampleD)
	public, err := ParsePublicKey(unhex(t, hex.EncodeToString([]byte(spkiPrefix))+"04"+sampleX+sampleY))
	if err != nil {
		t.Fatal(err)
	}

	if !k.Public().Equal(public) {
		t.Errorf("public key of d = %x, want %x", k.Public().Bytes(), public.Bytes())
	}

	if got := public.za.String(); got != sampleZA {
		t.Errorf("ZA = %s, want %s", got, sampleZA)
	}

	if got := sm3.Sum(public.za[:], []byte(sampleMessage)).String(); got != sampleE {
		t.Errorf("e = %s, want %s", got, sampleE)
	}

	if !public.VerifyRaw([]byte(sampleMessage), unhex(t, sampleR+sampleS)) {
		t.Error("VerifyRaw(sample) = false, want true")
	}

	if !public.Verify([]byte(sampleMessage), unhex(t, "3046022100"+sampleR+"022100"+sampleS)) {
		t.Error("Verify(sample) = false, want true")
	}
}

// The ZA of random keys, the prefix that SM2 hashes before a message, matches the formula of GB/T
// 32918.2 for the default user ID.
func TestZA(t *testing.T) {
	for range 8 {
		k := newKey(t).Public()
		if got, want := k.za, computeZA(k, "1234567812345678"); got != want {
			t.Errorf("za of %s = %s, want %s", k, got, want)
		}
	}
}

// computeZA is ZA = SM3(ENTL ‖ ID ‖ a ‖ b ‖ xG ‖ yG ‖ xA ‖ yA), written from GB/T 32918.2 alone.
func computeZA(k *PublicKey, id string) trust.Digest {
	const abG = "fffffffeffffffffffffffffffffffffffffffff00000000fffffffffffffffc" +
		"28e9fa9e9d9f5e344d5a9e4bcf6509a7f39789f515ab8f92ddbcbd414d940e93" +
		"32c4ae2c1f1981195f9904466a39c9948fe30bbff2660be1715a4589334c74c7" +
		"bc3736a2f4f6779c59bdcee36b692153d0a9877cc62a474002df32e52139f0a0"
	curve, err := hex.DecodeString(abG)
	if err != nil {
		panic(err)
	}

	return sm3.Sum(binary.BigEndian.AppendUint16(nil, uint16(8*len(id))), []byte(id), curve, k.spki[len(spkiPrefix)+1:])
}

// newKeyFromScalar returns the key with the scalar d, whose leading zeros may be left out.
func newKeyFromScalar(t testing.TB, d string) *PrivateKey {
	t.Helper()
	key, err := sm2.NewPrivateKey(unhex(t, strings.Repeat("0", 64-len(d))+d))
	if err != nil {
		t.Fatal(err)
	}

	k, err := newPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}

	return k
}

func newKey(t testing.TB) *PrivateKey {
	t.Helper()
	k, err := Generate(nil)
	if err != nil {
		t.Fatal(err)
	}

	return k
}

func unhex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(s)
	if err != nil {
		t.Fatal(err)
	}

	return b
}
