//go:build integration

package crls_test

import (
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// An opensslCA is an SM2 CA whose certificates and CRLs OpenSSL makes.
type opensslCA struct {
	t           *testing.T
	dir         string
	certificate *certs.Certificate
	crlCount    int       // CRLs
	start       time.Time // each CRL is a second younger than the one before
	extensions  string    // further lines of configuration for the next certificate or CRL
}

func newOpenSSLCA(t *testing.T, parent *trusttest.CA) *opensslCA {
	tier.RequireTool(t, "openssl")
	ca := &opensslCA{t: t, dir: t.TempDir(), start: time.Now().Add(-time.Hour)}
	ca.runOpenSSL("genpkey", "-algorithm", "SM2", "-out", "key.pem")
	publicDER := ca.runOpenSSL("pkey", "-in", "key.pem", "-pubout", "-outform", "DER")
	public := trusttest.Must(sm2sig.ParsePublicKey(publicDER))
	ca.certificate = parent.Certify(certs.Template{CommonName: "Licensed CA", IsCA: true}, public)
	ca.writeFile("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.certificate.Raw})))
	return ca
}

func (ca *opensslCA) runOpenSSL(args ...string) []byte {
	ca.t.Helper()
	var stderr strings.Builder
	cmd := exec.Command("openssl", args...)
	cmd.Dir = ca.dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		ca.t.Fatalf("openssl %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}

	return out
}

func (ca *opensslCA) writeFile(name, text string) {
	if err := os.WriteFile(filepath.Join(ca.dir, name), []byte(text), 0o600); err != nil {
		ca.t.Fatal(err)
	}
}

// pointSection returns the section "point" for names that are URIs or, as a directoryName,
// distinguished names.
func pointSection(names []string) string {
	text := "[point]\nfullname = @names\n[names]\n"
	directory := ""
	for i, name := range names {
		if strings.Contains(name, "://") {
			text += fmt.Sprintf("URI.%d = %s\n", i, name)
			continue
		}

		text += "dirName = directory\n"
		for n, part := range strings.Split(name, ",") {
			kind, value, _ := strings.Cut(part, "=")
			directory = fmt.Sprintf("%d.%s = %s\n", n, strings.ToUpper(kind), value) + directory
		}
	}

	return text + "[directory]\n" + directory
}

// withExtensions sets further extensions for the next certificate or CRL.
func (ca *opensslCA) withExtensions(extensions ...string) *opensslCA {
	ca.extensions = strings.Join(extensions, "\n") + "\n"
	return ca
}

// certify issues a certificate that names one distribution point, if point has names.
func (ca *opensslCA) certify(name string, key *sm2sig.PublicKey, point ...string) *certs.Certificate {
	ca.writeFile("leaf.pub", string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: key.Bytes()})))
	config := "[leaf]\nkeyUsage = digitalSignature\n" + ca.extensions
	ca.extensions = ""
	if len(point) > 0 {
		config += "crlDistributionPoints = point\n" + pointSection(point)
	}

	ca.writeFile("leaf.cnf", config)
	return trusttest.Must(
		certs.Parse(ca.runOpenSSL(
			"x509", "-new", "-subj", "/C=CN/CN="+name, "-force_pubkey", "leaf.pub", "-CA", "ca.pem",
			"-CAkey", "key.pem", "-sm3", "-sigopt", "distid:1234567812345678", "-extfile", "leaf.cnf",
			"-extensions", "leaf", "-outform", "DER",
		)),
	)
}

// noPoint omits a CRL's issuingDistributionPoint.
const noPoint = ""

func (ca *opensslCA) issueEmptyCRL(point string, number int) []byte {
	return ca.issueCRL(point, number, nil)
}

// issueCRL issues the next CRL. It has an issuingDistributionPoint unless point is empty. revoked gives
// OpenSSL's name of each reason.
func (ca *opensslCA) issueCRL(point string, number int, revoked map[*certs.Certificate]string) []byte {
	ca.crlCount++
	index := ""
	for c, reason := range revoked {
		index += fmt.Sprintf("R\t491231000000Z\t%s,%s\t%s\tunknown\t/CN=%[3]s\n",
			ca.start.UTC().Format("060102150405Z"), reason, strings.ToUpper(strings.TrimPrefix(c.SerialText, "00")))
	}

	ca.writeFile("index.txt", index)
	ca.writeFile("number", fmt.Sprintf("%04X\n", number))
	config := "[ca]\ndefault_ca = c\n[c]\ndatabase = index.txt\ncrlnumber = number\ncrl_extensions = e\n[e]\nauthorityKeyIdentifier = keyid\n" +
		ca.extensions
	ca.extensions = ""
	if point != "" {
		config += "issuingDistributionPoint = critical,@point\n" + pointSection([]string{point})
	}

	ca.writeFile("ca.cnf", config)
	issuedAt := ca.start.Add(time.Duration(ca.crlCount) * time.Second).UTC().Format("20060102150405Z")
	return trusttest.Must(
		certs.CRLFromFile(ca.runOpenSSL(
			"ca", "-gencrl", "-config", "ca.cnf", "-cert", "ca.pem", "-keyfile", "key.pem", "-md", "sm3",
			"-sigopt", "distid:1234567812345678", "-crl_lastupdate", issuedAt, "-crlhours", "2",
		)),
	)
}
