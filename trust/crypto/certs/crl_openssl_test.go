//go:build integration

package certs_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// revokedIndex is an "openssl ca" database with one revocation per line.
const revokedIndex = "R\t360101000000Z\t260501000000Z\t05\tunknown\t/CN=a\n" +
	"R\t360101000000Z\t260502000000Z,keyTime,20260401000000Z\tFFFF\tunknown\t/CN=b\n" +
	"R\t360101000000Z\t260503000000Z,holdInstruction,holdInstructionNone\t7001\tunknown\t/CN=c\n" +
	"R\t360101000000Z\t260504000000Z,superseded\t08\tunknown\t/CN=d\n" +
	"R\t360101000000Z\t260505000000Z,cessationOfOperation\t09\tunknown\t/CN=e\n" +
	"V\t360101000000Z\t\t0A\tunknown\t/CN=valid\n"

const opensslConfig = `[ca]
default_ca = c
[c]
database = index.txt
crlnumber = crlnumber
default_crl_days = 30
crl_extensions = e
[e]
authorityKeyIdentifier = keyid
[delta]
authorityKeyIdentifier = keyid
2.5.29.27 = critical,DER:02:01:09
[indirect]
issuingDistributionPoint = critical,@point
[point]
indirectCRL = TRUE
[part]
issuingDistributionPoint = critical,@users
[users]
onlyuser = TRUE
`

// We parse and verify CRLs that OpenSSL creates with each algorithm. revokedIndex is the CA's
// database of the five wanted entries, and opensslConfig defines the extension sections part, delta
// and indirect.
func TestOpenSSLMakesCRLs(t *testing.T) {
	openssl := tier.RequireTool(t, "openssl")
	want := []certs.RevokedEntry{ // OpenSSL sorts them
		{SerialDER: []byte{2, 1, 5}, RevokedAt: date("2026-05-01")},
		{SerialDER: []byte{2, 1, 8}, RevokedAt: date("2026-05-04"), Reason: certs.Superseded},
		{SerialDER: []byte{2, 1, 9}, RevokedAt: date("2026-05-05"), Reason: certs.CessationOfOperation},
		{SerialDER: []byte{2, 2, 0x70, 1}, RevokedAt: date("2026-05-03"), Reason: certs.CertificateHold},
		{
			SerialDER:      []byte{2, 3, 0, 0xff, 0xff},
			RevokedAt:      date("2026-05-02"),
			Reason:         certs.KeyCompromise,
			InvalidityDate: date("2026-04-01"),
		},
	}
	const userID = "distid:1234567812345678"
	for _, c := range []struct {
		name   string
		key    []string
		digest string
		sigopt []string
	}{
		{"SM2", []string{"-algorithm", "SM2"}, "sm3", []string{"-sigopt", userID}},
		{"P-256", []string{"-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"}, "sha256", nil},
		{"RSA PKCS #1", []string{"-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"}, "sha256", nil},
		{
			"RSA PSS",
			[]string{"-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"},
			"sha256",
			[]string{"-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			runOpenSSL := func(args ...string) {
				t.Helper()
				cmd := exec.Command(openssl, args...)
				cmd.Dir = dir
				if out, err := cmd.CombinedOutput(); err != nil {
					if args[0] == "genpkey" && strings.Contains(string(out), "not found") {
						tier.SkipOrFail(t, "an openssl with these keys: "+string(out))
					}

					t.Fatalf("openssl %s: %v\n%s", strings.Join(args, " "), err, out)
				}
			}

			for name, text := range map[string]string{
				"index.txt": revokedIndex,
				"crlnumber": "0FA0\n",
				"ca.cnf":    opensslConfig,
			} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}

			runOpenSSL(append([]string{"genpkey", "-out", "key.pem"}, c.key...)...)
			runOpenSSL(append(
				[]string{
					"req", "-x509", "-new", "-key", "key.pem", "-" + c.digest, "-subj", "/C=CN/CN=OpenSSL CA",
					"-days", "36500", "-addext", "keyUsage=critical,keyCertSign,cRLSign", "-out", "ca.pem",
				},
				c.sigopt...,
			)...)
			makeCRL := func(more ...string) (*certs.CRL, error) {
				runOpenSSL(slices.Concat(
					[]string{
						"ca", "-gencrl", "-config", "ca.cnf", "-cert", "ca.pem", "-keyfile", "key.pem",
						"-md", c.digest, "-out", "crl.pem", "-crl_lastupdate", "20260601000000Z",
						"-crl_nextupdate", "20260701000000Z",
					},
					c.sigopt,
					more,
				)...)
				data, err := os.ReadFile(filepath.Join(dir, "crl.pem"))
				if err != nil {
					t.Fatal(err)
				}

				der, err := certs.CRLFromFile(data)
				if err != nil {
					t.Fatal(err)
				}

				return certs.ParseCRL(der)
			}

			ca := readCertificate(t, dir, "ca.pem")
			crl, err := makeCRL()
			if err != nil {
				t.Fatal(err)
			}

			if err := crl.CheckSignatureFrom(ca); err != nil {
				t.Errorf("CheckSignatureFrom = %v, want nil", err)
			}

			if got := slices.Collect(crl.Entries()); !slices.EqualFunc(got, want, isSameEntry) {
				t.Errorf("entries %+v, want %+v", got, want)
			}

			if crl.Number != "4000" {
				t.Errorf("crl.Number = %q, want \"4000\"", crl.Number)
			}

			if crl.ThisUpdate != date("2026-06-01") {
				t.Errorf("crl.ThisUpdate = %v, want %v", crl.ThisUpdate, date("2026-06-01"))
			}

			if crl.NextUpdate != date("2026-07-01") {
				t.Errorf("crl.NextUpdate = %v, want %v", crl.NextUpdate, date("2026-07-01"))
			}

			if len(crl.Defects) > 0 {
				t.Errorf("crl.Defects = %v, want none", crl.Defects)
			}

			part, err := makeCRL("-crlexts", "part")
			if err != nil {
				t.Fatal(err)
			}

			if part.RawPartition == nil {
				t.Error("a partitioned CRL: RawPartition is not set")
			}

			if part.EntryCount != len(want) {
				t.Errorf("a partitioned CRL: EntryCount = %v, want %v", part.EntryCount, len(want))
			}

			if c.sigopt != nil && c.name == "SM2" {
				c.sigopt = nil
				crl, err := makeCRL()
				if err != nil {
					t.Fatal(err)
				}

				err = crl.CheckSignatureFrom(ca)
				if !errors.Is(err, certs.ErrSignature) || !strings.Contains(err.Error(), userID) {
					t.Errorf("signed without a user id: CheckSignatureFrom = %v, want ErrSignature and how the CA has to sign",
						err)
				}
			}

			delta, err := makeCRL("-crlexts", "delta")
			if err != nil {
				t.Fatal(err)
			}

			if !delta.IsDelta {
				t.Error("IsDelta of a delta CRL = false, want true")
			}

			if crl.IsDelta {
				t.Error("IsDelta of a complete CRL = true, want false")
			}

			_, err = makeCRL("-crlexts", "indirect")
			if err == nil || !strings.Contains(err.Error(), "indirect CRLs") {
				t.Errorf("ParseCRL(an indirect CRL) = %v, want it rejected as such", err)
			}
		})
	}
}

func TestOpenSSLAcceptsOurCRL(t *testing.T) {
	openssl := tier.RequireTool(t, "openssl")
	ca := newCRLIssuer(t)
	der, err := certs.MakeCRL(certs.CRLTemplate{
		ThisUpdate: date("2026-06-01"),
		NextUpdate: date("2026-07-01"),
		Entries: []certs.RevokedEntry{
			{
				SerialDER:      []byte{2, 2, 0, 0xab},
				RevokedAt:      date("2026-05-01"),
				Reason:         certs.KeyCompromise,
				InvalidityDate: date("2026-04-01"),
			},
		},
	}, ca.Certificate, ca.key)
	if err != nil {
		t.Fatal(err)
	}

	path := filepath.Join(t.TempDir(), "crl.der")
	if err := os.WriteFile(path, der, 0o600); err != nil {
		t.Fatal(err)
	}

	out, err := exec.Command(openssl, "crl", "-inform", "DER", "-in", path, "-noout", "-text").CombinedOutput()
	if err != nil {
		t.Fatalf("openssl crl: %v: %s", err, out)
	}

	for _, line := range []string{
		"Version 2",
		"SM2-with-SM3",
		"Serial Number: AB",
		"Revocation Date: May  1 00:00:00 2026",
		"Key Compromise",
		"Apr  1 00:00:00 2026 GMT",
	} {
		if !strings.Contains(string(out), line) {
			t.Errorf("openssl does not show %q in\n%s", line, out)
		}
	}
}
