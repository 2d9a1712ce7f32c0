//go:build release

package benchmarks

import (
	"archive/zip"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A document is a credential of any format, with the inputs of the operations that no verdict on it
// can avoid.
type document struct {
	text   string           // as presented: a code, or the bytes of a file
	digest []byte           // as it appears in a verdict
	handle trusttest.Handle // of an HT1 code

	issuerKey     *sm2sig.PublicKey
	signedMessage []byte
	derSignature  []byte
	hashedData    []byte // in addition to the signed message and the deflated parts
	deflatedParts []deflatedPart
}

type deflatedPart struct {
	data     string // shares memory with the document's text where possible
	isHashed bool
}

func newDocument(text string, issuerKey *sm2sig.PrivateKey) *document {
	d := &document{text: text, issuerKey: issuerKey.Public()}
	c := d.parse()
	d.digest = []byte(c.Digest.String())
	d.signedMessage = c.Message
	d.derSignature = sm2sig.RawToDER(c.Signature)
	return d
}

func (d *document) parse() *credential.Credential { return trusttest.Must(formats.Read(d.text, nil)) }

// verifyWithLibrary verifies the issuer's signature with the SM2 library alone.
func (d *document) verifyWithLibrary() error {
	if !sm2sig.ReferenceVerify(d.issuerKey, d.signedMessage, d.derSignature) {
		return fmt.Errorf("%w: the SM2 library rejected the signature", errWrongResult)
	}

	return nil
}

// newCode issues an HT1 code.
func newCode(issuer *trusttest.Authority) *document {
	const (
		zlibHeaderSize   = 2
		zlibChecksumSize = 4
	)

	text, handle := issuer.Issue()
	compressed := trusttest.Must(qrcodetest.FromBase45(strings.TrimPrefix(text, "HT1:")))
	deflated := compressed[zlibHeaderSize : len(compressed)-zlibChecksumSize]

	d := newDocument(text, issuer.Key)
	d.handle = handle
	d.deflatedParts = []deflatedPart{{data: string(deflated)}}
	return d
}

// A sealer seals files for one issuer, dated an hour ago.
type sealer struct {
	issuer *trusttest.Authority
	value  ofdtest.Value
}

// publishSealers publishes a trust list that also allows sealed files, and returns a sealer for each
// issuer. The seal maker is listed directly, and each signer through the provincial CA. The files
// have no status handle, so their anchors claim no coverage.
func (f *fixture) publishSealers(tb testing.TB) (sealers []*sealer) {
	maker := f.certify("seal maker", "")
	anchors := []list.Anchor{trusttest.Anchor("maker", f.Issuers[0].Code, maker.Certificate)}
	anchors[0].Roles = []list.Role{list.RoleSealMaker}

	for _, issuer := range f.Issuers {
		signer := f.certify("seal "+issuer.ID, issuer.Code)
		seal := ofdtest.Seal{
			Version:   4,
			Maker:     maker,
			Signers:   [][]byte{signer.Certificate.Raw},
			CreatedAt: signer.Certificate.NotBefore,
			NotBefore: signer.Certificate.NotBefore,
			NotAfter:  signer.Certificate.NotAfter,
		}
		value := ofdtest.Value{Form: ofdtest.FormV4, Signer: signer, Seal: seal.Make(tb), Time: now().Add(-time.Hour)}
		sealers = append(sealers, &sealer{issuer: issuer, value: value})

		anchor := trusttest.Anchor("seal-"+issuer.ID, issuer.Code, f.CA.Certificate)
		anchor.Subjects = []string{issuer.Code}
		anchor.CredentialTypes = issuer.Types
		anchor.Formats = []string{ofd.Format, pdf.Format}
		anchor.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
		anchors = append(anchors, anchor)
	}

	err := f.PublishList(tb.Context(), func(l *list.List) { l.Anchors = append(l.Anchors, anchors...) })
	if err != nil {
		tb.Fatal(err)
	}

	return sealers
}

func (f *fixture) certify(name, organizationCode string) ofdtest.Identity {
	key := trusttest.NewKey()
	template := certs.Template{CommonName: name, OrganizationCode: organizationCode}
	return ofdtest.Identity{Certificate: f.CA.Certify(template, key.Public()), Key: key}
}

// sealOFD returns a file with one page.
func (s *sealer) sealOFD(tb testing.TB, serial string, page []byte, resources ofdtest.Files) *document {
	licence := trusttest.Must(identifier.NewLicence(sample.CredentialType, s.issuer.Code, serial, 1))
	files := ofdtest.Document("ZZBS", licence.Text(), "有效期截止日期", "20991231")
	files = append(files.WithFile("Doc_0/Pages/Page_0/Content.xml", page), resources...)
	files = files.Sign(tb, ofdtest.SignOptions{Value: s.value})

	d := newDocument(string(files.Zip(tb)), s.value.Signer.Key)
	archive := trusttest.Must(zip.NewReader(strings.NewReader(d.text), int64(len(d.text))))
	for _, file := range archive.File {
		offset := trusttest.Must(file.DataOffset())
		isUnsigned := strings.HasSuffix(file.Name, "Signatures.xml") || strings.HasSuffix(file.Name, "SignedValue.dat")
		part := deflatedPart{data: d.text[offset:][:file.CompressedSize64], isHashed: !isUnsigned}
		d.deflatedParts = append(d.deflatedParts, part)
	}

	return d
}

// sealPDF returns a file of 1.3 MB, the size of a patent certificate. If withZ is set, the seal signs
// SM3(Z ‖ range) and is attached to an annotation, as the patent office's is. In both cases, the
// unavoidable cost is one pass of SM3.
func (s *sealer) sealPDF(tb testing.TB, withZ bool) *document {
	const (
		scanBytes      = 1_220_000
		signatureBytes = 40_000 // reserved for the signature value, which takes two digits per byte
	)

	unsealed := pdfbuild.New(pdfbuild.Page{Lines: []string{s.issuer.Code}, PaddingBytes: scanBytes})
	file := pdftest.Seal(tb, unsealed, pdftest.SignatureSpec{
		Value:     s.value,
		HashWithZ: withZ,
		Placement: pdfbuild.Signature{AnnotationOnly: withZ, ReservedBytes: signatureBytes},
	}).Data

	d := newDocument(string(file), s.value.Signer.Key)
	gapStart, gapEnd := pdftest.ContentsRange(file)
	d.hashedData = slices.Concat(file[:gapStart], file[gapEnd:])
	return d
}

// pageOfText returns the XML of an OFD page.
func pageOfText(lineCount int, text string) []byte {
	const lineFormat = `<ofd:TextObject ID="%d" Boundary="%d %d 100 8" Font="3" Size="4">` +
		`<ofd:TextCode X="0" Y="4">第%d行 %s</ofd:TextCode></ofd:TextObject>`

	page := []byte(`<ofd:Page xmlns:ofd="http://www.ofdspec.org/2016"><ofd:Content>`)
	for line := range lineCount {
		page = fmt.Appendf(page, lineFormat, line, line%7, line*8, line, text)
	}

	return append(page, `</ofd:Content></ofd:Page>`...)
}

// randomBytes returns n random bytes limited to the bits of mask. Fewer bits make them
// compressible.
func randomBytes(n int, mask byte) []byte {
	data := make([]byte, n)
	_, _ = rand.Read(data) // never fails
	for i := range data {
		data[i] &= mask
	}

	return data
}
