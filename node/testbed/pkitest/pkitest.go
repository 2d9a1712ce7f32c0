// Package pkitest makes what a province has before it installs Hutong: a root, a licensed CA, a
// maker of electronic seals, issuing authorities, and licences that were sealed last year. OpenSSL
// 3 makes every key, certificate and CRL, so that tests run against X.509 data that this project
// did not write.
package pkitest

import (
	"cmp"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// Options describe a PKI.
type Options struct {
	Province          string // default: 310000
	AuthorityCount    int
	CRLPartitionCount int    // default: 1
	LDAPAddress       string // such as ldap://127.0.0.1:3890
	HTTPAddress       string // replaces LDAPAddress; without either, certificates name no distribution point
	BaseDN            string // the DN above the partitions; default: ou=crl,o=ca,c=cn
}

// A PKI is a root with one licensed CA. It is not safe for concurrent use.
type PKI struct {
	Options
	Root, CA, SealMaker *Party
	Authorities         []*Party

	t      ofdtest.T
	dir    string
	now    time.Time
	serial int // the last number of a certificate or a CRL
}

// A Party is a certificate with its key.
type Party struct {
	ofdtest.Identity
	Profile
	CertificateFile, KeyFile string // PEM; the key is not encrypted
}

// A Profile describes a certificate to issue.
type Profile struct {
	Name                string
	Organization        string    // may be ""
	Code                string    // 统一社会信用代码, for extension 1.2.156.10260.4.1.4; may be ""
	NotBefore, NotAfter time.Time // default: two years ago, and three years from now
	Partition           int       // the CRL partition that covers the certificate, counted from 0
	Extensions          []string  // lines of OpenSSL's configuration; default: the key usage of a signer
	KeyOf               *Party    // certify this party's key again; nil: a new key
	Issuer              *Party    // default: the PKI's CA

	selfSigned bool
}

// CAExtensions are the Profile.Extensions of a CA.
var CAExtensions = []string{"basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign,cRLSign"}

// distID is the default user ID of GM/T 0009. OpenSSL 3.0 uses an empty one by default.
const distID = "distid:1234567812345678"

// New makes a PKI in dir, which it creates. Authority i is a state organ whose certificate is in
// partition i mod CRLPartitionCount. The seal maker has no code, and is in partition 0. Each
// certificate takes two runs of OpenSSL.
func New(t ofdtest.T, dir string, opts Options) *PKI {
	t.Helper()
	opts.Province = cmp.Or(opts.Province, "310000")
	opts.CRLPartitionCount = max(opts.CRLPartitionCount, 1)
	opts.BaseDN = cmp.Or(opts.BaseDN, "ou=crl,o=ca,c=cn")
	p := &PKI{Options: opts, t: t, now: time.Now().Truncate(time.Second)}
	var err error
	p.dir, err = filepath.Abs(dir)
	p.requireNoError(err)
	p.requireNoError(os.MkdirAll(dir, 0o700))
	notBefore := p.now.AddDate(-10, 0, 0)
	notAfter := p.now.AddDate(10, 0, 0)
	p.Root = p.Issue(
		Profile{
			Name:       "Test ROOTCA",
			NotBefore:  notBefore,
			NotAfter:   notAfter,
			Extensions: CAExtensions,
			selfSigned: true,
		},
	)
	p.CA = p.Issue(
		Profile{
			Name:       "Test Licensed CA",
			NotBefore:  notBefore,
			NotAfter:   notAfter,
			Extensions: CAExtensions,
			Issuer:     p.Root,
		},
	)
	p.SealMaker = p.Issue(Profile{Name: "示例电子印章系统"})
	for i := range opts.AuthorityCount {
		p.Authorities = append(p.Authorities, p.Issue(Profile{
			Name:      fmt.Sprintf("示例第%d局", i+1),
			Code:      p.CreditCode("11", i),
			Partition: i % opts.CRLPartitionCount,
		}))
	}

	return p
}

// CreditCode returns the n-th credit code of the province for a kind of body: 11 for state organs,
// 91 for companies.
func (p *PKI) CreditCode(kind string, n int) string {
	code, err := identifier.MakeUSCC(kind, p.Province, fmt.Sprintf("%08d", 70_000_000+n))
	p.requireNoError(err)
	return string(code)
}

// DN returns the entry of a partition, such as cn=crl0,ou=crl,o=ca,c=cn.
func (p *PKI) DN(partition int) string { return fmt.Sprintf("cn=crl%d,%s", partition, p.BaseDN) }

// DistributionPoint returns the distribution point of a partition.
func (p *PKI) DistributionPoint(partition int) string {
	if p.HTTPAddress != "" {
		return fmt.Sprintf("%s/crl%d.crl", p.HTTPAddress, partition)
	}

	return p.LDAPAddress + "/" + p.DN(partition) + "?certificateRevocationList?base?objectClass=cRLDistributionPoint"
}

func (p *PKI) hasDistributionPoints() bool { return p.LDAPAddress != "" || p.HTTPAddress != "" }

// Issue makes a certificate.
func (p *PKI) Issue(profile Profile) *Party {
	p.t.Helper()
	profile.NotBefore = cmp.Or(profile.NotBefore, p.now.AddDate(-2, 0, 0))
	profile.NotAfter = cmp.Or(profile.NotAfter, p.now.AddDate(3, 0, 0))
	profile.Issuer = cmp.Or(profile.Issuer, p.CA)
	extensions := append([]string{"subjectKeyIdentifier=hash"}, profile.Extensions...)
	if profile.Extensions == nil {
		extensions = append(extensions, "keyUsage=critical,digitalSignature,nonRepudiation")
	}

	if profile.Code != "" {
		extensions = append(extensions, "1.2.156.10260.4.1.4=ASN1:PRINTABLESTRING:"+profile.Code)
	}

	if p.hasDistributionPoints() && p.CA != nil && profile.Issuer == p.CA {
		extensions = append(extensions, "crlDistributionPoints=point")
	}

	config := p.writeCAConfig(extensions, profile.Partition, "")
	name := filepath.Join(p.dir, fmt.Sprint(p.serial))
	party := &Party{Profile: profile, CertificateFile: name + ".pem", KeyFile: name + ".key"}
	keyArgs := []string{"-newkey", "sm2", "-noenc", "-keyout", party.KeyFile}
	if profile.KeyOf != nil {
		party.KeyFile = profile.KeyOf.KeyFile
		keyArgs = []string{"-key", profile.KeyOf.KeyFile}
	}

	subject := "/C=CN/CN=" + profile.Name
	if profile.Organization != "" {
		subject = "/C=CN/O=" + profile.Organization + "/CN=" + profile.Name
	}

	p.runOpenSSL(append([]string{
		"req", "-new", "-config", os.DevNull, "-utf8", "-subj", subject, "-sm3", "-sigopt", distID,
		"-out", "request",
	}, keyArgs...)...)
	issuerArgs := []string{"-selfsign", "-keyfile", party.KeyFile}
	if !profile.selfSigned {
		issuerArgs = []string{"-cert", profile.Issuer.CertificateFile, "-keyfile", profile.Issuer.KeyFile}
	}

	p.runOpenSSL(append(
		[]string{
			"ca",
			"-config",
			config,
			"-batch",
			"-notext",
			"-preserveDN",
			"-extensions",
			"extensions",
			"-sigopt",
			distID,
			"-vfyopt",
			distID,
			"-startdate",
			formatTime(profile.NotBefore),
			"-enddate",
			formatTime(profile.NotAfter),
			"-in",
			"request",
			"-out",
			party.CertificateFile,
		},
		issuerArgs...,
	)...)
	var err error
	party.Certificate, err = certs.Parse(p.readPEM(party.CertificateFile))
	p.requireNoError(err)
	party.Key = p.readKey(party.KeyFile)
	return party
}

// CRL returns the DER of a new CRL of the CA for a partition, valid for a day. It revokes these parties
// for key compromise, since the start of their certificates, so that all their licences are invalid.
func (p *PKI) CRL(partition int, revoked ...*Party) []byte {
	p.t.Helper()
	var index strings.Builder
	for _, party := range revoked {
		fmt.Fprintf(&index, "R\t%s\t%s,keyCompromise\t%s\tunknown\t/CN=%[3]s\n",
			formatTime(party.NotAfter)[2:], formatTime(party.NotBefore)[2:],
			strings.ToUpper(party.Certificate.SerialText))
	}

	extensions := []string{"authorityKeyIdentifier=keyid"}
	if p.hasDistributionPoints() {
		extensions = append(extensions, "issuingDistributionPoint=critical,@point")
	}

	p.runOpenSSL(
		"ca",
		"-config",
		p.writeCAConfig(extensions, partition, index.String()),
		"-gencrl",
		"-crldays",
		"1",
		"-crlexts",
		"extensions",
		"-sigopt",
		distID,
		"-cert",
		p.CA.CertificateFile,
		"-keyfile",
		p.CA.KeyFile,
		"-out",
		"crl",
	)
	return p.readPEM(filepath.Join(p.dir, "crl"))
}

// writeCAConfig takes the next serial number, writes the files of one run of openssl ca, and
// returns the name of its configuration.
func (p *PKI) writeCAConfig(extensions []string, partition int, index string) string {
	p.serial++
	config := "[ca]\ndefault_ca=own\n[own]\ndatabase=index\nserial=serial\ncrlnumber=serial\nnew_certs_dir=.\ndefault_md=sm3\npolicy=policy\n" +
		"[policy]\ncountryName=optional\ncommonName=supplied\n[point]\nfullname=@names\n[names]\nURI=" +
		p.DistributionPoint(
			partition,
		) +
		"\n[extensions]\n" + strings.Join(extensions, "\n") + "\n"
	for name, text := range map[string]string{
		"openssl.cnf": config,
		"index":       index,
		"serial":      fmt.Sprintf("10%06X\n", p.serial),
	} {
		p.requireNoError(os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
	}

	return "openssl.cnf"
}

func formatTime(t time.Time) string { return t.UTC().Format("20060102150405Z") }

func (p *PKI) runOpenSSL(args ...string) {
	p.t.Helper()
	cmd := exec.Command("openssl", args...)
	cmd.Dir = p.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		p.t.Fatal(fmt.Sprintf("openssl %s: %v\n%s", strings.Join(args, " "), err, out))
	}
}

func (p *PKI) readPEM(file string) []byte {
	text, err := os.ReadFile(file)
	p.requireNoError(err)
	block, _ := pem.Decode(text)
	if block == nil {
		p.t.Fatal(file, " is not PEM")
	}

	return block.Bytes
}

// readKey reads an unencrypted PKCS #8 file, which the product refuses.
func (p *PKI) readKey(file string) *sm2sig.PrivateKey {
	var info struct {
		Version   int
		Algorithm asn1.RawValue
		Key       []byte
	}
	var ec struct {
		Version int
		Scalar  []byte
	}
	_, err := asn1.Unmarshal(p.readPEM(file), &info)
	p.requireNoError(err)
	_, err = asn1.Unmarshal(info.Key, &ec)
	p.requireNoError(err)
	key, err := sm2sig.FromScalar(ec.Scalar)
	p.requireNoError(err)
	return key
}

func (p *PKI) requireNoError(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}
