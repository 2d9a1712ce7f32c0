package bench

import (
	"archive/zip"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// documentCounts is the number of documents per format.
var documentCounts = map[string]int{"qr": 512, "ofd": 32, "pdf": fixtureIssuers, "pdf-z": fixtureIssuers}

// A document is a credential of any format, with the inputs of the operations that no verdict on it
// can avoid.
type document struct {
	text                string           // as presented: a text, or the bytes of a file
	digest              []byte           // as it appears in a verdict
	handle              trusttest.Handle // of an HT1 code
	signature           *signature       // the issuer's signature
	hashedData          []byte           // in addition to the signed and the deflated data
	deflatedParts       []deflatedPart
	uncompressedSize    int             // in bytes
	indeterminateReason verdict.Finding // if set, the verdict must be indeterminate for this reason alone
}

type deflatedPart struct {
	data       string // shares memory with the document's text where possible
	hashedSize int    // uncompressed bytes if the part is hashed, otherwise 0
}

func newDocument(text string, issuerKey *sm2sig.PrivateKey) *document {
	d := &document{text: text}
	c := d.parse()
	d.digest = []byte(c.Digest.String())
	d.signature = newSignature(issuerKey.Public(), c.Message, c.Signature)
	return d
}

func (d *document) parse() *credential.Credential { return must(formats.Read(d.text, nil)) }

func makeQR(a *trusttest.Authority) *document {
	const (
		zlibHeaderSize   = 2
		zlibChecksumSize = 4
	)
	text, handle := a.Issue()
	compressed := must(qrcodetest.FromBase45(strings.TrimPrefix(text, "HT1:")))
	d := newDocument(text, a.Key)
	d.handle = handle
	d.deflatedParts = []deflatedPart{{data: string(compressed[zlibHeaderSize : len(compressed)-zlibChecksumSize])}}
	return d
}

// panicOnFatal lets the builders of test files run outside a test.
type panicOnFatal struct{}

func (panicOnFatal) Helper() {}

func (panicOnFatal) Fatal(args ...any) { panic(fmt.Sprint(args...)) }

// A sealer has a signer and a seal for each issuer.
type sealer struct {
	issuers         []*trusttest.Authority
	signatureValues map[*trusttest.Authority]ofdtest.Value
}

// grantFormats publishes a trust list that also allows sealed files. The seal maker is listed
// directly, and each signer through the provincial CA. OFD files have no status handle, so their
// anchors claim no coverage.
func (f *fixture) grantFormats(ctx context.Context) (*sealer, error) {
	certify := func(name, code string) ofdtest.Identity {
		key := trusttest.NewKey()
		return ofdtest.Identity{
			Certificate: f.CA.Certify(certs.Template{CommonName: name, OrganizationCode: code}, key.Public()),
			Key:         key,
		}
	}

	seals := &sealer{f.Issuers, map[*trusttest.Authority]ofdtest.Value{}}
	maker := certify("seal maker", "")
	anchors := []list.Anchor{trusttest.Anchor("maker", f.Issuers[0].Code, maker.Certificate)}
	anchors[0].Roles = []list.Role{list.RoleSealMaker}
	for _, issuer := range f.Issuers {
		signer := certify("seal "+issuer.ID, issuer.Code)
		certificate := signer.Certificate
		seal := ofdtest.Seal{
			Version:   4,
			Maker:     maker,
			Signers:   [][]byte{certificate.Raw},
			CreatedAt: certificate.NotBefore,
			NotBefore: certificate.NotBefore,
			NotAfter:  certificate.NotAfter,
		}
		seals.signatureValues[issuer] = ofdtest.Value{
			Form:   ofdtest.FormV4,
			Signer: signer,
			Seal:   seal.Make(panicOnFatal{}),
			Time:   now().Add(-time.Hour),
		}
		anchor := trusttest.Anchor("seal-"+issuer.ID, issuer.Code, f.CA.Certificate)
		anchor.Subjects = []string{issuer.Code}
		anchor.CredentialTypes = issuer.Types
		anchor.Formats = []string{ofd.Format, pdf.Format}
		anchor.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
		anchors = append(anchors, anchor)
	}

	return seals, f.PublishList(ctx, func(l *list.List) { l.Anchors = append(l.Anchors, anchors...) })
}

// makeDocuments builds the documents of the named formats.
func (s *sealer) makeDocuments(formatNames []string) map[string][]*document {
	builders := map[string]func(*trusttest.Authority) *document{
		"qr":    makeQR,
		"ofd":   s.makeOFD,
		"pdf":   s.pdfMaker(false),
		"pdf-z": s.pdfMaker(true),
	}
	documentsByFormat := map[string][]*document{}
	for _, name := range formatNames {
		for n := range documentCounts[name] {
			documentsByFormat[name] = append(documentsByFormat[name], builders[name](s.issuers[n%fixtureIssuers]))
		}
	}

	return documentsByFormat
}

// makeOFD returns a sealed file of about 100 KB: a page of text, and an incompressible font and image.
func (s *sealer) makeOFD(a *trusttest.Authority) *document {
	resources := ofdtest.Files{
		{Name: "Doc_0/Res/font.ttf", Data: randomBytes(60<<10, 0xff)},
		{Name: "Doc_0/Res/picture.png", Data: randomBytes(30<<10, 0xff)},
	}
	return s.makeSealedOFD(a, "20260001", pageOfText(400, "上海市黄浦区"), resources)
}

// makeSealedOFD returns a one-page file that an issuer sealed an hour ago.
func (s *sealer) makeSealedOFD(
	issuer *trusttest.Authority,
	serial string,
	page []byte,
	resources ofdtest.Files,
) *document {
	licenceID := must(identifier.NewLicence(sample.CredentialType, issuer.Code, serial, 1))
	files := ofdtest.Document("ZZBS", licenceID.Text(), "有效期截止日期",
		"20991231").WithFile("Doc_0/Pages/Page_0/Content.xml", page)
	files = append(files, resources...).Sign(panicOnFatal{}, ofdtest.SignOptions{Value: s.signatureValues[issuer]})
	doc := newDocument(string(files.Zip(panicOnFatal{})), s.signatureValues[issuer].Signer.Key)
	for _, f := range must(zip.NewReader(strings.NewReader(doc.text), int64(len(doc.text)))).File {
		part := deflatedPart{data: doc.text[must(f.DataOffset()):][:f.CompressedSize64]}

		// The signature does not cover these two files.
		if !strings.HasSuffix(f.Name, "Signatures.xml") && !strings.HasSuffix(f.Name, "SignedValue.dat") {
			part.hashedSize = int(f.UncompressedSize64)
		}

		doc.deflatedParts = append(doc.deflatedParts, part)
		doc.uncompressedSize += int(f.UncompressedSize64)
	}

	return doc
}

func pageOfText(lines int, text string) []byte {
	var page strings.Builder
	page.WriteString(`<ofd:Page xmlns:ofd="http://www.ofdspec.org/2016"><ofd:Content>`)
	for line := range lines {
		fmt.Fprintf(&page,
			`<ofd:TextObject ID="%d" Boundary="%d %d 100 8" Font="3" Size="4"><ofd:TextCode X="0" Y="4">第%d行 %s</ofd:TextCode></ofd:TextObject>`,
			line, line%7, line*8, line, text)
	}

	page.WriteString(`</ofd:Content></ofd:Page>`)
	return []byte(page.String())
}

// randomBytes returns n random bytes limited to the bits of mask. Fewer bits make them
// compressible.
func randomBytes(n int, mask byte) []byte {
	data := make([]byte, n)
	_, _ = rand.Read(data)
	for i := range data {
		data[i] &= mask
	}

	return data
}
