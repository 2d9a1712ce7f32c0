package statuslog

import (
	"crypto/rand"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// The values were computed with OpenSSL 3.0: printf of the input into `openssl dgst -sm3`, with
// -hmac for the identifier.
func TestSubjectKnownAnswers(t *testing.T) {
	handle := []byte("0123456789abcdef")
	tests := []struct {
		name string
		got  trust.Subject
		want string
	}{
		{"HandleSubject", HandleSubject(handle), "dd47ef4b1f30f43014fdea85a411b5f33c5bad1c01eefda1ef887c211965b2e0"},
		{
			"IdentifierSubject",
			IdentifierSubject([]byte("subject key"), "1.2.156.3005.2.11100000000013338W001.X"),
			"387433c35246802a1ada37930a169cd69bb9928e5ceb705a12d52389aa2c563b",
		},
		{
			"CertificateSubject",
			CertificateSubject(certs.Name("0\x02xx"), []byte("\x02\x01\x05")),
			"7c31978eb4786f4907a18f3e04d5d44b03e4e1c33f2c093848efb54b2d98fe87",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if tt.got.String() != tt.want {
				t.Errorf("%s = %s, want %s", tt.name, tt.got, tt.want)
			}
		})
	}
}

// A CA has one series of CRLs for each of its keys, whatever certificate it has for it.
func TestCRLSubject(t *testing.T) {
	newCA := func(name string, key *sm2sig.PrivateKey) *certs.Certificate {
		der, err := certs.CreateSelfSigned(rand.Reader, certs.Template{
			CommonName: name,
			NotBefore:  1,
			NotAfter:   2,
			IsCA:       true,
		}, key)
		if err != nil {
			t.Fatal(err)
		}

		ca, err := certs.Parse(der)
		if err != nil {
			t.Fatal(err)
		}

		return ca
	}

	var keys [2]*sm2sig.PrivateKey
	for i := range keys {
		var err error
		if keys[i], err = sm2sig.Generate(rand.Reader); err != nil {
			t.Fatal(err)
		}
	}

	id := keys[0].Public().ID()
	name := "0\x1e1\x0b0\x09\x06\x03U\x04\x06\x0c\x02cn1\x0f0\x0d\x06\x03U\x04\x03\x0c\x06the ca"
	got := CRLSubject(newCA("The CA", keys[0]), nil)
	part := []byte("0\x00")
	if want := trust.Subject(sm3.Sum([]byte("hutong/crl/v1\x00"), []byte(name), id[:])); got != want {
		t.Errorf("CRLSubject = %s, want %s", got, want)
	}

	if CRLSubject(newCA("THE  ca", keys[0]), nil) != got {
		t.Error("a renewed certificate of the CA has another series")
	}

	for name, other := range map[string]trust.Subject{
		"another key": CRLSubject(newCA("The CA", keys[1]), nil),
		"another CA":  CRLSubject(newCA("A CA", keys[0]), nil),
		"a part":      CRLSubject(newCA("The CA", keys[0]), part),
	} {
		t.Run(name, func(t *testing.T) {
			if other == got {
				t.Errorf("%s has the same series", name)
			}
		})
	}
}

func TestIdentifierSubjectTakesEitherCase(t *testing.T) {
	key := []byte("subject key")
	upper := IdentifierSubject(key, "1.2.156.ABC.X")
	for name, same := range map[string]string{
		"lower case": "1.2.156.abc.x",
		"mixed case": "1.2.156.aBc.X",
	} {
		t.Run(name, func(t *testing.T) {
			if got := IdentifierSubject(key, same); got != upper {
				t.Errorf("IdentifierSubject(%q) = %s, want %s", same, got, upper)
			}
		})
	}

	for name, other := range map[string]string{
		"another letter": "1.2.156.ABC.Y",
		"leading space":  " 1.2.156.ABC.X",
		"trailing NUL":   "1.2.156.ABC.X\x00",
		"empty":          "",
	} {
		t.Run(name, func(t *testing.T) {
			if IdentifierSubject(key, other) == upper {
				t.Errorf("IdentifierSubject(%q) is that of 1.2.156.ABC.X, want another", other)
			}
		})
	}

	if IdentifierSubject([]byte("another key"), "1.2.156.ABC.X") == upper {
		t.Error("IdentifierSubject under another key is the same, want another")
	}
}

// The known answer of docs/formats/writers.md was computed with OpenSSL.
func TestFileSubject(t *testing.T) {
	const want = "2fd02479132c74b99eda3b79548dcf9e0228136fd2a4c6779328be7d12955d5f"
	if got := FileSubject([]byte("subject key"), [32]byte{31: 1}).String(); got != want {
		t.Errorf("FileSubject() = %s, want %s", got, want)
	}
}
