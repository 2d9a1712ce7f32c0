//go:build integration

package sealcheck_test

import (
	"bytes"
	stdasn1 "encoding/asn1"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/der"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// An opensslDir runs OpenSSL in a directory that contains the document.
type opensslDir struct {
	*testing.T
	dir string
}

func newOpenSSLDir(t *testing.T) opensslDir {
	tier.RequireTool(t, "openssl")
	openssl := opensslDir{t, t.TempDir()}
	openssl.writeFile("document", document)
	return openssl
}

func (openssl opensslDir) writeFile(name string, data []byte) {
	if err := os.WriteFile(filepath.Join(openssl.dir, name), data, 0o600); err != nil {
		openssl.Fatal(err)
	}
}

func (openssl opensslDir) run(args string) []byte {
	openssl.Helper()
	var messages bytes.Buffer
	c := exec.CommandContext(openssl.Context(), "openssl", strings.Fields(args)...)
	c.Dir = openssl.dir
	c.Stderr = &messages
	out, err := c.Output()
	if err != nil {
		openssl.Fatalf("openssl %s: %v: %s", args, err, &messages)
	}

	return out
}

// withTimestamp adds a timestamp to a CMS message as an unsigned attribute. It uses indefinite
// lengths, as streaming signers do.
func withTimestamp(t *testing.T, message []byte, stamp func(signature []byte) []byte) []byte {
	v, err := eseal.ParseValue(message)
	if err != nil {
		t.Fatal(err)
	}

	_, signature := v.TimestampToken()
	var rebuild func(element []byte, depth int) []byte
	rebuild = func(element []byte, depth int) []byte {
		var outer, last stdasn1.RawValue
		_, err := stdasn1.Unmarshal(element, &outer)
		for rest := outer.Bytes; len(rest) > 0 && err == nil; {
			rest, err = stdasn1.Unmarshal(rest, &last)
		}

		if err != nil {
			t.Fatal(err)
		}

		if depth == 0 { // SignerInfo
			attribute := der.Sequence(der.OID(1, 2, 840, 113549, 1, 9, 16, 2, 14), der.Set(stamp(signature)))
			return der.Sequence(outer.Bytes, der.Tagged(1, attribute))
		}

		return slices.Concat(
			[]byte{element[0], 0x80},
			bytes.TrimSuffix(outer.Bytes, last.FullBytes),
			rebuild(last.FullBytes, depth-1),
			[]byte{0, 0},
		)
	}

	return rebuild(message, 4)
}

const stamperConfig = `[tsa]
default_tsa = t
[t]
serial = serial
signer_digest = sha384
default_policy = 1.2.3
digests = sha1, sha256, sha512, sm3
`

// CMS signatures made by OpenSSL pass if their algorithm is accepted. With any other algorithm the
// outcome is unknown, but the signature is still compared with the content.
func TestOpenSSLSigns(t *testing.T) {
	openssl := newOpenSSLDir(t)
	openssl.run("req -x509 -newkey rsa:2048 -nodes -subj /CN=long -keyout long.key -out long.pem")
	openssl.run("req -x509 -newkey rsa:1024 -nodes -subj /CN=short -keyout short.key -out short.pem")
	openssl.run("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ec -keyout ec.key -out ec.pem")
	openssl.writeFile("sha256", openssl.run("dgst -sha256 -binary document"))
	openssl.writeFile("sha1", openssl.run("dgst -sha1 -binary document"))
	const long = "-signer long.pem -inkey long.key -md sha256 "
	for options, want := range map[string]sealcheck.Outcome{
		long + "-in document":                                              sealcheck.Passed,
		long + "-in document -noattr":                                      sealcheck.Passed,
		long + "-in document -keyid -certfile short.pem":                   sealcheck.Passed,
		long + "-in document -nodetach -stream":                            sealcheck.Passed, // BER
		long + "-in sha256 -nodetach -noattr":                              sealcheck.Passed,
		"-signer long.pem -inkey long.key -md sha384 -in document":         sealcheck.Passed,
		"-signer long.pem -inkey long.key -md sha512 -in document -noattr": sealcheck.Passed,
		"-signer long.pem -inkey long.key -md sha224 -in document":         sealcheck.Unknown,
		"-signer ec.pem -inkey ec.key -md sha256 -in document":             sealcheck.Unknown,
		long + "-in sha1 -nodetach":                                        sealcheck.Unknown,
		long + "-in document -keyopt rsa_padding_mode:pss":                 sealcheck.Unknown,
		"-signer long.pem -inkey long.key -md sha1 -in document":           sealcheck.Unknown,
		"-signer short.pem -inkey short.key -in document -noattr":          sealcheck.Unknown,
		"-signer short.pem -inkey short.key -md sha1 -in document ":        sealcheck.Unknown,
	} {
		value := openssl.run("cms -sign -binary -outform DER " + options)
		assertOutcomeAndTamperingFails(t, options, value, want)
		s := readSignature(t, value, document)
		got := s.Credential("PDF").Algorithm
		if s.CheckUsable() != nil || (certs.Algorithm(got).Family() == certs.RS256) != (want == sealcheck.Passed) {
			t.Errorf("%s: algorithm %s, unusable: %v", options, got, s.CheckUsable())
		}

		if s.Examination.IsMatch() != (want == sealcheck.Unknown) {
			t.Errorf("%s: examination = %d, want a match only if the algorithm is not accepted", options, s.Examination)
		}

		// OpenSSL 3.0 signs with RSA-PSS on request. Its name must differ from that of PKCS #1 v1.5.
		if want := "RSA-PSS-2048/SHA-256"; strings.HasSuffix(options, ":pss") && got != want {
			t.Errorf("%s: algorithm = %q, want %q", options, got, want)
		}

		if got := verifyOutcome(s, sealcheck.TrustOptions{}); got != sealcheck.Unknown {
			t.Errorf("%s without a grant of RSA: %v, want unknown", options, got)
		}
	}
}

// A timestamp proves the age of a signature, so a weak one must not count even if its authority is
// trusted.
func TestWeakTimestampDoesNotCount(t *testing.T) {
	message := ofdtest.Value{Form: ofdtest.FormMessage, Signer: ofdtest.NewRootCA(t, "signer")}.Make(t, document)
	for _, row := range []struct {
		bits, digest string
		want         sealcheck.Code
	}{
		{"2048", "sha256", sealcheck.CodeStamped},
		{"1024", "sha256", sealcheck.CodeStampNotCounted},
		{"2048", "sha1", sealcheck.CodeStampNotCounted},
	} {
		t.Run(row.bits+"/"+row.digest, func(t *testing.T) {
			openssl := newOpenSSLDir(t)
			openssl.writeFile("tsa.cnf", []byte(strings.Replace(stamperConfig, "sha384", row.digest, 1)))
			openssl.run("req -x509 -newkey rsa:" + row.bits +
				" -nodes -subj /CN=tsa -keyout tsa.key -out tsa.pem -addext extendedKeyUsage=critical,timeStamping")
			stamper, err := certs.Parse(openssl.run("x509 -in tsa.pem -outform DER"))
			if err != nil {
				t.Fatal(err)
			}

			value := withTimestamp(t, message, func(signature []byte) []byte {
				openssl.writeFile("signature", signature)
				openssl.run("ts -query -data signature -cert -out query -sha256")
				return openssl.run("ts -reply -config tsa.cnf -queryfile query -signer tsa.pem -inkey tsa.key -token_out")
			})

			opts := sealcheck.EmptyTrustOptions()
			opts.FindTimestamper = func(trust.Time, func(*certs.Certificate) bool) *certs.Certificate { return stamper }
			s := readSignature(t, value, document).Verify(opts, valueNotYetVerified)
			if !s.HasCode(row.want) || (s.StampedAt != 0) != (row.want == sealcheck.CodeStamped) {
				t.Errorf("stamped %v with %v, want %s", s.StampedAt, s.Checks, row.want)
			}
		})
	}
}

// A timestamp in an unsigned CMS attribute counts only if its algorithms are accepted and it covers
// the signature.
func TestTimestampAttribute(t *testing.T) {
	openssl := newOpenSSLDir(t)
	a := ofdtest.NewAuthority(t, "")
	openssl.writeFile("tsa.cnf", []byte(stamperConfig))
	openssl.run("req -x509 -newkey rsa:2048 -nodes -subj /CN=tsa -keyout tsa.key -out tsa.pem -addext extendedKeyUsage=critical,timeStamping")
	stamper, err := certs.Parse(openssl.run("x509 -in tsa.pem -outform DER"))
	if err != nil {
		t.Fatal(err)
	}

	stampWithOpenSSL := func(digest string, more ...byte) func([]byte) []byte {
		return func(signature []byte) []byte {
			openssl.writeFile("signature", slices.Concat(signature, more))
			openssl.run("ts -query -data signature -cert -out query -" + digest)
			return openssl.run("ts -reply -config tsa.cnf -queryfile query -signer tsa.pem -inkey tsa.key -token_out")
		}
	}

	stampWithSM2 := func(value []byte) []byte {
		return ofdtest.Stamp{Signer: a.Maker, Time: ofdtest.SignedAt}.Make(t, value)
	}
	message := ofdtest.Value{Form: ofdtest.FormMessage, Signer: a.Signer, WithAttributes: true}.Make(t, document)
	for name, c := range map[string]struct {
		stamp    func([]byte) []byte
		allowRSA bool
		want     sealcheck.Code
	}{
		"SM2": {stamp: stampWithSM2, allowRSA: false, want: sealcheck.CodeStamped},
		"RSA": {
			stamp:    stampWithOpenSSL("sha256"),
			allowRSA: true,
			want:     sealcheck.CodeStamped,
		},
		"RSA with an SM3 imprint": {
			stamp:    stampWithOpenSSL("sm3"),
			allowRSA: true,
			want:     sealcheck.CodeStamped,
		},
		"RSA with a SHA-512 imprint": {
			stamp:    stampWithOpenSSL("sha512"),
			allowRSA: true,
			want:     sealcheck.CodeStamped,
		},
		"RSA without a grant": {
			stamp:    stampWithOpenSSL("sha256"),
			allowRSA: false,
			want:     sealcheck.CodeStampNotCounted,
		},
		"a SHA-1 imprint": {
			stamp:    stampWithOpenSSL("sha1"),
			allowRSA: true,
			want:     sealcheck.CodeStampNotCounted,
		},
		"no token": {
			stamp:    func([]byte) []byte { return der.Sequence(der.Int(1)) },
			allowRSA: true,
			want:     sealcheck.CodeStampNotCounted,
		},
		"over a different message": {
			stamp:    stampWithOpenSSL("sha256", 0),
			allowRSA: true,
			want:     sealcheck.CodeStampInvalid,
		},
	} {
		value := withTimestamp(t, message, c.stamp)
		assertOutcomeAndTamperingFails(t, name, value, sealcheck.Passed)
		s := readSignature(t, value, document).Verify(sealcheck.TrustOptions{
			Now:      trust.TimeOf(time.Now().Add(time.Hour)),
			AllowRSA: c.allowRSA,
			FindTimestamper: func(_ trust.Time, named func(*certs.Certificate) bool) *certs.Certificate {
				if named(stamper) {
					return stamper
				}

				return a.Maker.Certificate
			},
		}, valueNotYetVerified)
		if !s.HasCode(c.want) || (s.StampedAt != 0) != (c.want == sealcheck.CodeStamped) {
			t.Errorf("%s: stamped %v with %v, want %s", name, s.StampedAt, s.Checks, c.want)
		}
	}
}
