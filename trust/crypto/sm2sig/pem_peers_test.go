package sm2sig

import (
	"bytes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"regexp"
	"testing"

	"github.com/emmansun/gmsm/sm3"
	"github.com/emmansun/gmsm/sm4"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

// TestKeyFileByGmSSLsRules stands in for GmSSL, which Debian does not have. It spells out the bytes
// that GmSSL 3.1 requires in pbkdf2_prf_from_der, sm2_private_key_info_decrypt_from_der and
// sm2_private_key_from_der, and uses no ASN.1 or PKCS#8 library. EncryptPEMForGmSSL must write
// exactly those bytes, and DecryptPEM must read them.
func TestKeyFileByGmSSLsRules(t *testing.T) {
	const (
		curve = "06082a811ccf5501822d"
		// The blanks are the rounds, then the salt, the IV and the encrypted key. HMAC-SM3 has no
		// parameters.
		layout = "30820106" + "3061" + "06092a864886f70d01050d" + "3054" +
			"3034" + "06092a864886f70d01050c" + "3027" + "0410%[2]s" + "0203%06[1]x" + "020110" + "300b" +
			"06092a811ccf5501831102" +
			"301c" + "06082a811ccf55016802" + "0410%[3]s" + "0481a0%[4]s"
	)
	k := newKeyFromScalar(t, "00"+sampleD[2:]) // the scalar must keep its 32 bytes
	spki := k.Public().Bytes()
	plain := must(hex.DecodeString(fmt.Sprintf(
		"308193"+"020100"+"3013"+"06072a8648ce3d0201"+curve+
			"0479"+"3077"+"020101"+"0420%064x"+"a00a"+curve+"a144"+"034200%x"+"0a0a0a0a0a0a0a0a0a0a",
		k.localKey.D,
		spki[len(spki)-65:],
	)))
	encrypt := func(rounds int, salt, iv []byte) []byte {
		out := make([]byte, len(plain))
		cipher.NewCBCEncrypter(
			must(sm4.NewCipher(must(pbkdf2.Key(sm3.New, string(passphrase), salt, rounds, 16)))),
			iv,
		).CryptBlocks(out, plain)
		return must(
			hex.DecodeString(fmt.Sprintf(
				layout,
				rounds,
				hex.EncodeToString(salt),
				hex.EncodeToString(iv),
				hex.EncodeToString(out),
			)),
		)
	}

	block, _ := pem.Decode(must(k.EncryptPEMForGmSSL(passphrase)))
	found := regexp.MustCompile(
		"^" + fmt.Sprintf(layout, DefaultPBKDF2Rounds, "(.{32})", "(.{32})", ".{320}") + "$",
	).FindStringSubmatch(hex.EncodeToString(block.Bytes))
	if found == nil || block.Type != "ENCRYPTED PRIVATE KEY" {
		t.Fatalf("EncryptPEMForGmSSL() = %s %x, want GmSSL's layout", block.Type, block.Bytes)
	}

	salt := must(hex.DecodeString(found[1]))
	iv := must(hex.DecodeString(found[2]))
	if want := encrypt(DefaultPBKDF2Rounds, salt, iv); !bytes.Equal(block.Bytes, want) {
		t.Errorf("EncryptPEMForGmSSL() = %x, want %x", block.Bytes, want)
	}

	got, err := DecryptPEM(pemOf(encryptedPEMType, encrypt(65536, salt, iv)), passphrase)
	if err != nil || !got.localKey.Equal(k.localKey) {
		t.Errorf("DecryptPEM(a file as `gmssl sm2keygen` writes it) = %v, %v, want %v", got, err, k)
	}
}
