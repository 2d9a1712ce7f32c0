package province_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Every SM2 certificate that setting up a federation creates, even for a very long name, must meet
// the GmSSL library's limits on name length, lifetime, key usage and chain size.
func TestCertificatesByGmSSLsRules(t *testing.T) {
	nodes := trusttest.Must(province.LayOutNodes([]string{"10.0.0.1"}, 7100, 1))
	w := newWorld(t, province.Options{NodeAddresses: nodes}, licence)
	w.joinFederation()
	trusttest.Must(0, w.province.SetTLCP(province.ConnectionKinds(), []string{"front.example"}, protector, now.Std()))
	w.installBundles()
	trusttest.Must(login.CreateCertificate(filepath.Join(w.dir, "wang.pem"), "王芳", 365, protector))
	const longName = "上海市浦东新区城市管理行政执法局陆家嘴金融贸易区执法大队"
	trusttest.Must(coordinator.Create(filepath.Join(w.dir, "long"), protector, coordinator.Options{
		OperatorName:  longName,
		RootNotBefore: now - 20*365*86400,
	}, now))
	trusttest.Must(authority.Create(filepath.Join(w.dir, "a"), protector, shanghai, police, longName, "a"))
	request := trusttest.Must(os.ReadFile(filepath.Join(w.dir, "a", authority.RequestFile)))
	trusttest.Must(
		w.province.TrustList.AddAnchor(request, province.AnchorGrant{Types: []string{licence}}, protector, now),
	)

	files := map[string][]*certs.Certificate{}
	trustList := w.publishTrustList(now)
	for _, a := range list.Evaluate(trustList, w.province.NationalEntry(), w.province.NationalList.Roots).Anchors {
		files["anchor "+a.ID] = a.Path
	}

	_ = filepath.WalkDir(w.dir, func(path string, _ fs.DirEntry, _ error) error {
		if filepath.Ext(path) == ".tar" { // it has copies of several files
			return nil
		}

		text, _ := os.ReadFile(path) // a directory has none
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			if c, err := certs.Parse(block.Bytes); block.Type == "CERTIFICATE" && err == nil && c.SM2Key() != nil {
				name := filepath.ToSlash(trusttest.Must(filepath.Rel(w.dir, path)))
				files[name] = append(files[name], c)
			}
		}

		return nil
	})

	for _, want := range []string{
		"national/root.pem",
		"long/root.pem",
		"310000/tlcp-ca.pem",
		"310000/nodes/node-1/tlcp-federation.pem",
		"anchor a",
		"wang.pem",
	} {
		if files[want] == nil {
			t.Errorf("found no certificate in %s", want)
		}
	}

	for name, all := range files {
		size := 0
		for i, c := range all {
			size += len(c.Raw)
			isForEncryption := i == 1 && !c.IsCA // the second certificate of a pair
			if err := checkGmSSLRules(c.Raw, isForEncryption); err != nil {
				t.Errorf("certificate %d of %s: %v", i+1, name, err)
			}

			if c.IsCA && !c.InForce(now+8*365*86400) {
				t.Errorf("the CA in %s ends at %s, want at least eight more years", name, c.NotAfter)
			}
		}

		if strings.Contains(name, "tlcp") && size > 2048 {
			t.Errorf("%s has %d bytes of certificates; the handshake of GmSSL 3.1 holds 2048", name, size)
		}
	}

	if _, err := new(tlcpcert.CA).IssuePair(tlcpcert.Subject{Name: longName}, nil, nil, now.Std()); err == nil {
		t.Error("IssuePair(a pair with a name of 84 bytes) = no error, want one")
	}
}

// The test helper checkGmSSLRules must report all five faults of a deliberately bad certificate.
func TestGmSSLsRulesRefuse(t *testing.T) {
	const forSigning = false
	public, key, _ := ed25519.GenerateKey(nil)
	c := &x509.Certificate{
		Subject:               pkix.Name{CommonName: strings.Repeat("局", 22)},
		NotBefore:             now.Std(),
		NotAfter:              now.Std().AddDate(0, 0, 3654),
		BasicConstraintsValid: true,
	}
	err := checkGmSSLRules(trusttest.Must(x509.CreateCertificate(rand.Reader, c, c, public, key)), forSigning)
	for _, want := range []string{"SM2", "empty sequence", "3,653 days", "66 bytes", "key usage"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("checkGmSSLRules() = %v, want an error with %q", err, want)
		}
	}
}

// checkGmSSLRules stands in for GmSSL, which Debian does not have. It applies the rules of
// x509_cert_check in GmSSL 3.1 with encoding/asn1 alone. encrypts says that the certificate is the
// second of a pair.
func checkGmSSLRules(der []byte, encrypts bool) error {
	var c struct {
		TBS struct {
			Version    int `asn1:"explicit,tag:0"`
			Serial     *big.Int
			Algorithm  pkix.AlgorithmIdentifier
			Issuer     pkix.RDNSequence
			Validity   struct{ From, Until time.Time }
			Subject    pkix.RDNSequence
			Key        asn1.RawValue
			Extensions []pkix.Extension `asn1:"explicit,tag:3"`
		}
	}
	if _, err := asn1.Unmarshal(der, &c); err != nil {
		return err
	}

	var violations []error
	require := func(holds bool, format string, args ...any) {
		if !holds {
			violations = append(violations, fmt.Errorf(format, args...))
		}
	}

	tbs := c.TBS
	require(tbs.Version == 2 && tbs.Algorithm.Algorithm.String() == "1.2.156.10197.1.501",
		"not version 3 with SM2 and SM3")
	require(tbs.Validity.Until.Sub(tbs.Validity.From) <= 3653*24*time.Hour, "valid for more than 3,653 days")
	require(len(tbs.Issuer) > 0 && len(tbs.Subject) > 0, "a name is empty")
	limits := map[string]int{"2.5.4.6": 2, "2.5.4.10": 64, "2.5.4.11": 64, "2.5.4.3": 64} // bytes of C, O, OU and CN
	for _, a := range slices.Concat(slices.Concat(tbs.Issuer, tbs.Subject)...) {
		text, _ := a.Value.(string)
		isValid := text != "" && utf8.ValidString(text) && len(text) <= limits[a.Type.String()]
		require(isValid, "attribute %s has %d bytes", a.Type, len(text))
	}

	var constraints struct {
		CA      bool `asn1:"optional"`
		PathLen int  `asn1:"optional,default:-1"`
	}
	var usage asn1.BitString
	for _, e := range tbs.Extensions {
		switch e.Id.String() {
		case "2.5.29.19":
			_, err := asn1.Unmarshal(e.Value, &constraints)
			require(err == nil && len(e.Value) > 2, "basicConstraints is an empty sequence")
		case "2.5.29.15":
			_, err := asn1.Unmarshal(e.Value, &usage)
			require(err == nil, "keyUsage is malformed")
		case "2.5.29.37":
			var purposes []asn1.ObjectIdentifier
			_, err := asn1.Unmarshal(e.Value, &purposes)
			require(err == nil && !slices.ContainsFunc(purposes, func(p asn1.ObjectIdentifier) bool {
				return p.String() != "1.3.6.1.5.5.7.3.1" && p.String() != "1.3.6.1.5.5.7.3.2"
			}), "purposes %v, want only serverAuth and clientAuth", purposes)
		case "2.5.29.17":
		default:
			require(!e.Critical, "extension %s is critical", e.Id)
		}
	}

	const (
		signature    = 0
		commitment   = 1
		encipherment = 2
		certificates = 5
		crls         = 6
	)
	hasUsage := func(bit int) bool { return usage.At(bit) == 1 }
	if constraints.CA {
		fitsCA := hasUsage(certificates) && !hasUsage(signature) && !hasUsage(commitment)
		require(fitsCA, "the key usage does not fit a CA")
		require(constraints.PathLen == 0 || tbs.Issuer.String() == tbs.Subject.String(),
			"an intermediate CA needs the path length 0")
	} else {
		fitsPlace := (encrypts && hasUsage(encipherment)) || (!encrypts && hasUsage(signature))
		require(!hasUsage(certificates) && !hasUsage(crls) && fitsPlace, "the key usage does not fit its place")
	}

	return errors.Join(violations...)
}
