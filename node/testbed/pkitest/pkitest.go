// Package pkitest makes what a province has before it installs Hutong: a root, a licensed CA, a
// maker of electronic seals, issuing authorities, and licences that were sealed last year. OpenSSL
// 3 makes every key, certificate and CRL, so that tests meet X.509 that this project did not write.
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
	Province    string // default: 310000
	Authorities int
	Partitions  int    // of the CA's CRL; default: 1
	LDAP        string // such as ldap://127.0.0.1:3890; "": certificates name no distribution point
	Base        string // the DN above the partitions; default: ou=crl,o=ca,c=cn
}

// A PKI is a root with one licensed CA. It is not safe for concurrent use.
type PKI struct {
	Options
	Root, CA, Maker *Party
	Authorities     []*Party

	t      ofdtest.T
	dir    string
	now    time.Time
	serial int // the last number of a certificate or a CRL
}

// A Party is a certificate with its key.
type Party struct {
	ofdtest.Identity
	Profile
	File, KeyFile string // PEM; the key is not encrypted
}

// A Profile describes a certificate to issue.
type Profile struct {
	Name        string
	Code        string    // 统一社会信用代码, for extension 1.2.156.10260.4.1.4; may be ""
	From, Until time.Time // default: from two years ago until in three years
	Partition   int       // of the CRL that covers it, from 0
	Extensions  []string  // lines of OpenSSL's configuration; default: the key usage of a signer
	KeyOf       *Party    // certify this party's key again; nil: a new key
	By          *Party    // default: the PKI's CA

	selfSigned bool
}

// CAExtensions are the Profile.Extensions of a CA.
var CAExtensions = []string{"basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign,cRLSign"}

// distID is the default user ID of GM/T 0009. OpenSSL 3.0 uses an empty one unless told.
const distID = "distid:1234567812345678"

// New makes a PKI in dir, which it creates. Authority i is a state organ whose certificate is in
// partition i mod Partitions. The seal maker has no code, and is in partition 0. Each certificate
// takes two runs of OpenSSL.
func New(t ofdtest.T, dir string, o Options) *PKI {
	t.Helper()
	o.Province = cmp.Or(o.Province, "310000")
	o.Partitions = max(o.Partitions, 1)
	o.Base = cmp.Or(o.Base, "ou=crl,o=ca,c=cn")
	p := &PKI{Options: o, t: t, now: time.Now().Truncate(time.Second)}
	var err error
	p.dir, err = filepath.Abs(dir)
	p.check(err)
	p.check(os.MkdirAll(dir, 0o700))
	from := p.now.AddDate(-10, 0, 0)
	until := p.now.AddDate(10, 0, 0)
	p.Root = p.Issue(Profile{Name: "Test ROOTCA", From: from, Until: until, Extensions: CAExtensions, selfSigned: true})
	p.CA = p.Issue(Profile{Name: "Test Licensed CA", From: from, Until: until, Extensions: CAExtensions, By: p.Root})
	p.Maker = p.Issue(Profile{Name: "示例电子印章系统"})
	for i := range o.Authorities {
		p.Authorities = append(p.Authorities, p.Issue(Profile{
			Name:      fmt.Sprintf("示例第%d局", i+1),
			Code:      p.Code("11", i),
			Partition: i % o.Partitions,
		}))
	}

	return p
}

// Code returns the n-th credit code of the province for a kind of body: 11 for state organs, 91 for
// companies.
func (p *PKI) Code(kind string, n int) string {
	code, err := identifier.MakeUSCC(kind, p.Province, fmt.Sprintf("%08d", 70_000_000+n))
	p.check(err)
	return string(code)
}

// DN returns the entry of a partition, such as cn=crl0,ou=crl,o=ca,c=cn.
func (p *PKI) DN(partition int) string { return fmt.Sprintf("cn=crl%d,%s", partition, p.Base) }

// Address returns the distribution point of a partition.
func (p *PKI) Address(partition int) string {
	return p.LDAP + "/" + p.DN(partition) + "?certificateRevocationList?base?objectClass=cRLDistributionPoint"
}

// Issue makes a certificate.
func (p *PKI) Issue(f Profile) *Party {
	p.t.Helper()
	f.From = cmp.Or(f.From, p.now.AddDate(-2, 0, 0))
	f.Until = cmp.Or(f.Until, p.now.AddDate(3, 0, 0))
	f.By = cmp.Or(f.By, p.CA)
	lines := append([]string{"subjectKeyIdentifier=hash"}, f.Extensions...)
	if f.Extensions == nil {
		lines = append(lines, "keyUsage=critical,digitalSignature,nonRepudiation")
	}

	if f.Code != "" {
		lines = append(lines, "1.2.156.10260.4.1.4=ASN1:PRINTABLESTRING:"+f.Code)
	}

	if p.LDAP != "" && p.CA != nil && f.By == p.CA {
		lines = append(lines, "crlDistributionPoints=point")
	}

	config := p.configure(lines, f.Partition, "")
	name := filepath.Join(p.dir, fmt.Sprint(p.serial))
	x := &Party{Profile: f, File: name + ".pem", KeyFile: name + ".key"}
	key := []string{"-newkey", "sm2", "-noenc", "-keyout", x.KeyFile}
	if f.KeyOf != nil {
		x.KeyFile = f.KeyOf.KeyFile
		key = []string{"-key", f.KeyOf.KeyFile}
	}

	p.openssl(append([]string{
		"req", "-new", "-config", os.DevNull, "-utf8", "-subj", "/C=CN/CN=" + f.Name, "-sm3", "-sigopt", distID,
		"-out", "request",
	}, key...)...)
	by := []string{"-selfsign", "-keyfile", x.KeyFile}
	if !f.selfSigned {
		by = []string{"-cert", f.By.File, "-keyfile", f.By.KeyFile}
	}

	p.openssl(append(
		[]string{
			"ca", "-config", config, "-batch", "-notext", "-preserveDN", "-extensions", "extensions",
			"-sigopt", distID, "-vfyopt", distID, "-startdate", stamp(f.From), "-enddate", stamp(f.Until),
			"-in", "request", "-out", x.File,
		},
		by...,
	)...)
	var err error
	x.Certificate, err = certs.Parse(p.readPEM(x.File))
	p.check(err)
	x.Key = p.readKey(x.KeyFile)
	return x
}

// CRL returns the DER of a new CRL of the CA for a partition, valid for a day. It revokes these parties
// for key compromise, since the start of their certificates, so that all their licences are invalid.
func (p *PKI) CRL(partition int, revoked ...*Party) []byte {
	p.t.Helper()
	var index strings.Builder
	for _, x := range revoked {
		fmt.Fprintf(&index, "R\t%s\t%s,keyCompromise\t%s\tunknown\t/CN=%[3]s\n",
			stamp(x.Until)[2:], stamp(x.From)[2:], strings.ToUpper(x.Certificate.SerialText))
	}

	lines := []string{"authorityKeyIdentifier=keyid"}
	if p.LDAP != "" {
		lines = append(lines, "issuingDistributionPoint=critical,@point")
	}

	p.openssl(
		"ca", "-config", p.configure(lines, partition, index.String()), "-gencrl", "-crldays", "1",
		"-crlexts", "extensions", "-sigopt", distID, "-cert", p.CA.File, "-keyfile", p.CA.KeyFile, "-out", "crl",
	)
	return p.readPEM(filepath.Join(p.dir, "crl"))
}

// configure takes the next serial number, writes the files of one run of openssl ca, and returns
// the name of its configuration.
func (p *PKI) configure(extensions []string, partition int, index string) string {
	p.serial++
	config := "[ca]\ndefault_ca=own\n[own]\ndatabase=index\nserial=serial\ncrlnumber=serial\nnew_certs_dir=.\ndefault_md=sm3\npolicy=policy\n" +
		"[policy]\ncountryName=optional\ncommonName=supplied\n[point]\nfullname=@names\n[names]\nURI=" +
		p.Address(
			partition,
		) +
		"\n[extensions]\n" + strings.Join(
		extensions,
		"\n",
	) + "\n"
	for name, text := range map[string]string{
		"openssl.cnf": config,
		"index":       index,
		"serial":      fmt.Sprintf("10%06X\n", p.serial),
	} {
		p.check(os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
	}

	return "openssl.cnf"
}

func stamp(t time.Time) string { return t.UTC().Format("20060102150405Z") }

func (p *PKI) openssl(args ...string) {
	p.t.Helper()
	run := exec.Command("openssl", args...)
	run.Dir = p.dir
	if out, err := run.CombinedOutput(); err != nil {
		p.t.Fatal(fmt.Sprintf("openssl %s: %v\n%s", strings.Join(args, " "), err, out))
	}
}

func (p *PKI) readPEM(file string) []byte {
	text, err := os.ReadFile(file)
	p.check(err)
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
	p.check(err)
	_, err = asn1.Unmarshal(info.Key, &ec)
	p.check(err)
	key, err := sm2sig.FromScalar(ec.Scalar)
	p.check(err)
	return key
}

func (p *PKI) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}
