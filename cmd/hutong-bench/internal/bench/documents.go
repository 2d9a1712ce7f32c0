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

// documentsEach is the number of documents per format.
var documentsEach = map[string]int{"qr": 512, "ofd": 32, "pdf": issuers, "pdf-z": issuers}

// A document is a credential of any format, with the inputs of the operations that no verdict on it
// can avoid.
type document struct {
	text         string           // as presented: a text, or the bytes of a file
	digest       []byte           // as it appears in a verdict
	handle       trusttest.Handle // of an HT1 code
	signature    *signature       // the issuer's
	hashed       []byte           // in addition to the signed and the deflated data
	deflated     []deflated
	uncompressed int             // bytes
	undecided    verdict.Finding // if set, the one reason of its indeterminate verdict
}

type deflated struct {
	data   string // shares memory with the document's text where possible
	hashed int    // uncompressed bytes if the part is hashed, otherwise 0
}

func newDocument(text string, issuer *sm2sig.PrivateKey) *document {
	d := &document{text: text}
	c := d.parse()
	d.digest = []byte(c.Digest.String())
	d.signature = newSignature(issuer.Public(), c.Message, c.Signature)
	return d
}

func (d *document) parse() *credential.Credential { return must(formats.Read(d.text, nil)) }

func makeQR(a *trusttest.Authority) *document {
	const (
		zlibHeader = 2
		zlibSum    = 4
	)
	text, handle := a.Issue()
	compressed := must(qrcodetest.FromBase45(strings.TrimPrefix(text, "HT1:")))
	d := newDocument(text, a.Key)
	d.handle = handle
	d.deflated = []deflated{{data: string(compressed[zlibHeader : len(compressed)-zlibSum])}}
	return d
}

// panicOnFatal lets the builders of test files run outside a test.
type panicOnFatal struct{}

func (panicOnFatal) Helper() {}

func (panicOnFatal) Fatal(args ...any) { panic(fmt.Sprint(args...)) }

// A sealing has a signer and a seal for each issuer.
type sealing struct {
	issuers []*trusttest.Authority
	values  map[*trusttest.Authority]ofdtest.Value
}

// grantFormats publishes a trust list that also allows sealed files. The seal maker is listed
// directly, and each signer through the provincial CA. OFD files have no status handle, so their
// anchors claim no coverage.
func (s *fixture) grantFormats(ctx context.Context) (*sealing, error) {
	certify := func(name, code string) ofdtest.Identity {
		key := trusttest.NewKey()
		return ofdtest.Identity{
			Certificate: s.CA.Certify(certs.Template{CommonName: name, OrganizationCode: code}, key.Public()),
			Key:         key,
		}
	}

	x := &sealing{s.Issuers, map[*trusttest.Authority]ofdtest.Value{}}
	maker := certify("seal maker", "")
	anchors := []list.Anchor{trusttest.Anchor("maker", s.Issuers[0].Code, maker.Certificate)}
	anchors[0].Roles = []list.Role{list.RoleSealMaker}
	for _, is := range s.Issuers {
		signer := certify("seal "+is.ID, is.Code)
		c := signer.Certificate
		seal := ofdtest.Seal{
			Version:   4,
			Maker:     maker,
			Signers:   [][]byte{c.Raw},
			CreatedAt: c.NotBefore,
			NotBefore: c.NotBefore,
			NotAfter:  c.NotAfter,
		}
		x.values[is] = ofdtest.Value{
			Form:   ofdtest.FormV4,
			Signer: signer,
			Seal:   seal.Make(panicOnFatal{}),
			Time:   now().Add(-time.Hour),
		}
		a := trusttest.Anchor("seal-"+is.ID, is.Code, s.CA.Certificate)
		a.Subjects = []string{is.Code}
		a.CredentialTypes = is.Types
		a.Formats = []string{ofd.Format, pdf.Format}
		a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
		anchors = append(anchors, a)
	}

	return x, s.Publish(ctx, func(l *list.List) { l.Anchors = append(l.Anchors, anchors...) })
}

// documents builds the documents of the named formats.
func (x *sealing) documents(names []string) map[string][]*document {
	builders := map[string]func(*trusttest.Authority) *document{
		"qr":    makeQR,
		"ofd":   x.makeOFD,
		"pdf":   x.pdfMaker(false),
		"pdf-z": x.pdfMaker(true),
	}
	all := map[string][]*document{}
	for _, name := range names {
		for n := range documentsEach[name] {
			all[name] = append(all[name], builders[name](x.issuers[n%issuers]))
		}
	}

	return all
}

// makeOFD returns a sealed file of about 100 KB: a page of text, and an incompressible font and image.
func (x *sealing) makeOFD(a *trusttest.Authority) *document {
	resources := ofdtest.Files{
		{Name: "Doc_0/Res/font.ttf", Data: noise(60<<10, 0xff)},
		{Name: "Doc_0/Res/picture.png", Data: noise(30<<10, 0xff)},
	}
	return x.seal(a, "20260001", pageOfText(400, "上海市黄浦区"), resources)
}

// seal returns a one-page file that an issuer sealed an hour ago.
func (x *sealing) seal(a *trusttest.Authority, serial string, page []byte, resources ofdtest.Files) *document {
	number := must(identifier.NewLicence(sample.CredentialType, a.Code, serial, 1))
	files := ofdtest.Document(
		"ZZBS",
		number.Text(),
		"有效期截止日期",
		"20991231",
	).WithFile("Doc_0/Pages/Page_0/Content.xml", page)
	files = append(files, resources...).Sign(panicOnFatal{}, ofdtest.SignOptions{Value: x.values[a]})
	d := newDocument(string(files.Zip(panicOnFatal{})), x.values[a].Signer.Key)
	for _, f := range must(zip.NewReader(strings.NewReader(d.text), int64(len(d.text)))).File {
		part := deflated{data: d.text[must(f.DataOffset()):][:f.CompressedSize64]}

		// the signature does not cover these
		if !strings.HasSuffix(f.Name, "Signatures.xml") && !strings.HasSuffix(f.Name, "SignedValue.dat") {
			part.hashed = int(f.UncompressedSize64)
		}

		d.deflated = append(d.deflated, part)
		d.uncompressed = d.uncompressed + int(f.UncompressedSize64)
	}

	return d
}

func pageOfText(lines int, text string) []byte {
	var page strings.Builder
	page.WriteString(`<ofd:Page xmlns:ofd="http://www.ofdspec.org/2016"><ofd:Content>`)
	for line := range lines {
		fmt.Fprintf(
			&page,
			`<ofd:TextObject ID="%d" Boundary="%d %d 100 8" Font="3" Size="4"><ofd:TextCode X="0" Y="4">第%d行 %s</ofd:TextCode></ofd:TextObject>`,
			line,
			line%7,
			line*8,
			line,
			text,
		)
	}

	page.WriteString(`</ofd:Content></ofd:Page>`)
	return []byte(page.String())
}

// noise returns n random bytes limited to the bits of mask. Fewer bits make them compressible.
func noise(n int, mask byte) []byte {
	data := make([]byte, n)
	_, _ = rand.Read(data)
	for i := range data {
		data[i] &= mask
	}

	return data
}
