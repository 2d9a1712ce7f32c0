package bench

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
	"github.com/hutong-project/hutong/trust/identifier"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// documentsEach is how many documents of a format there are.
var documentsEach = map[string]int{"qr": 512, "sd-jwt": 512, "ofd": 32}

// What a verifier asks of whoever shows an SD-JWT.
const (
	benchNonce    = "n-0001"
	benchAudience = "https://hall.example"
)

// A document is one credential of any format, with the operations that a verdict on it cannot avoid.
type document struct {
	text            string // as it is presented: a text, or the bytes of a file
	nonce, audience string // what is asked of the holder
	signed          []signed
	hashed          [][]byte // beside what is signed and packed
	packed          []packed
	unpacked        int
}

// A packed is a deflated part of a document.
type packed struct {
	data   string // a part of the text: there are a thousand documents
	hashed int    // bytes of what comes out, where that is hashed; else 0
}

type signed struct {
	key          *sm2sig.PublicKey
	message, der []byte
}

// makeDocuments makes documents of some formats, and has the province grant them.
func (s *subject) makeDocuments(ctx context.Context, names []string) (map[string][]*document, error) {
	seals, err := s.newSealing()
	if err != nil {
		return nil, err
	}
	err = s.Publish(ctx, func(l *list.List) {
		for i := range l.Anchors {
			l.Anchors[i].Formats = append(l.Anchors[i].Formats, sdjwt.Format)
		}
		l.Anchors = append(l.Anchors, seals.anchors(s.Province)...)
	})
	if err != nil {
		return nil, err
	}
	makers := map[string]func(*sample.Issuer) (*document, error){"qr": makeQR, "sd-jwt": makeSDJWT, "ofd": seals.makeOFD}
	made := make(map[string][]*document)
	for _, name := range names {
		for n := range documentsEach[name] {
			d, err := makers[name](s.Issuers[n%issuers])
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			made[name] = append(made[name], d)
		}
	}
	s.seals = seals
	return made, nil
}

// signedBy reads a document back and takes from it what the issuer signed.
func signedBy(text string, key *sm2sig.PublicKey) (signed, error) {
	c, err := formats.Read(text, nil)
	if err != nil {
		return signed{}, fmt.Errorf("reading what was just made: %w", err)
	}
	return signed{key, c.Message, sm2sig.DER(c.Signature)}, nil
}

func makeQR(is *sample.Issuer) (*document, error) {
	text, _, err := is.Issue()
	if err != nil {
		return nil, err
	}
	compressed, err := qrcodetest.FromBase45(strings.TrimPrefix(text, "HT1:"))
	if err != nil {
		return nil, err
	}
	by, err := signedBy(text, is.Key())
	const zlibHeader, zlibSum = 2, 4
	return &document{text: text, signed: []signed{by}, packed: []packed{{data: string(compressed[zlibHeader : len(compressed)-zlibSum])}}}, err
}

// makeSDJWT makes a presentation of two claims out of four, with the holder's proof for one verifier.
func makeSDJWT(is *sample.Issuer) (*document, error) {
	holder, err := sm2sig.Generate(rand.Reader)
	if err != nil {
		return nil, err
	}
	now := trust.TimeOf(time.Now())
	contents := sdjwt.Contents{
		Province: sample.Code, Anchor: is.Anchor, Type: sample.CredentialType, Authority: is.Authority,
		Issued: now.Add(-24 * time.Hour), Expires: now.Add(365 * 24 * time.Hour), Holder: sdjwt.HolderSM2(holder.Public()),
	}
	_, _ = rand.Read(contents.Handle[:])
	for name, value := range map[string]string{"name": "张三", "number": "310***********0011", "address": "上海市黄浦区", "born": "1990-01-01"} {
		contents.Hidden = append(contents.Hidden, strictjson.Member{Name: name, Value: strictjson.Value{Kind: strictjson.String, Text: value}})
	}
	token, err := sdjwt.Issue(rand.Reader, contents, is.Signer())
	if err == nil {
		token, err = sdjwt.Present(token, "name", "born")
	}
	if err != nil {
		return nil, err
	}
	shown := token
	if token, err = sdjwt.Bind(shown, benchAudience, benchNonce, now, holder); err != nil {
		return nil, err
	}
	by, err := signedBy(string(token), is.Key())
	if err != nil {
		return nil, err
	}
	proof := token[len(shown):]
	end := bytes.LastIndexByte(proof, '.')
	signature, err := base64.RawURLEncoding.DecodeString(string(proof[end+1:]))
	if err != nil {
		return nil, err
	}
	parts := bytes.Split(shown, []byte("~"))
	return &document{
		text: string(token), nonce: benchNonce, audience: benchAudience,
		signed: []signed{by, {holder.Public(), proof[:end], sm2sig.DER(signature)}},
		hashed: append(parts[1:len(parts)-1], shown), // the disclosures, and sd_hash
	}, nil
}

// A sealing is who seals OFD files: one signer an issuer, under the provincial CA, and the maker of their seals.
type sealing struct {
	maker   ofdtest.Holder
	signers map[*sample.Issuer]ofdtest.Holder
	seals   map[*sample.Issuer][]byte
	listed  []string // authorities
}

func (s *subject) newSealing() (*sealing, error) {
	x := &sealing{signers: map[*sample.Issuer]ofdtest.Holder{}, seals: map[*sample.Issuer][]byte{}}
	certify := func(name, code string) (ofdtest.Holder, error) {
		c, key, err := s.Certify(certs.Template{CommonName: name, OrganizationCode: code})
		return ofdtest.Holder{Certificate: c, Key: key}, err
	}
	var err error
	if x.maker, err = certify("maker of seals", ""); err != nil {
		return nil, err
	}
	for _, is := range s.Issuers {
		by, err := certify("seal "+is.Anchor, is.Authority)
		if err != nil {
			return nil, err
		}
		x.signers[is], x.listed = by, append(x.listed, is.Authority)
		err = making(func(t testing.TB) {
			c := by.Certificate
			x.seals[is] = ofdtest.Seal{
				Version: 4, Maker: x.maker, Signers: [][]byte{c.Raw}, Created: c.NotBefore, From: c.NotBefore, Until: c.NotAfter,
			}.Make(t)
		})
		if err != nil {
			return nil, err
		}
	}
	return x, nil
}

// anchors are what the trust list needs: the CA speaks for each issuer's signer, and the maker is listed itself. A file has
// no status handle, so no coverage is claimed.
func (x *sealing) anchors(p *sample.Province) []list.Anchor {
	maker := p.Anchor("maker", x.listed[0], x.maker.Certificate.Raw)
	maker.Roles, maker.CredentialTypes = []list.Role{list.RoleSealMaker}, []string{}
	all := []list.Anchor{maker}
	for i, authority := range x.listed {
		a := p.Anchor(fmt.Sprintf("seal-%02d", i+1), authority, p.CA())
		a.Subjects, a.CredentialTypes, a.Formats = []string{authority}, []string{sample.CredentialType}, []string{ofd.Format}
		a.StatusCoverage = list.Coverage{Kind: list.CoverageNone}
		all = append(all, a)
	}
	return all
}

// makeOFD makes a file of about 100 KB with one seal: a page of text, and a font and a picture that do not pack.
func (x *sealing) makeOFD(is *sample.Issuer) (*document, error) {
	return x.seal(is, "20260001", pageOfText(400, "上海市黄浦区"), ofdtest.Files{{Name: "Doc_0/Res/font.ttf", Data: noise(60<<10, 0xff)}, {Name: "Doc_0/Res/picture.png", Data: noise(30<<10, 0xff)}})
}

// seal makes a file of one page, with the files that it shows beside it, sealed by an issuer an hour ago.
func (x *sealing) seal(is *sample.Issuer, serial string, page []byte, shown ofdtest.Files) (*document, error) {
	number, err := identifier.NewLicence(sample.CredentialType, is.Authority, serial, 1)
	if err != nil {
		return nil, err
	}
	by := x.signers[is]
	var file []byte
	err = making(func(t testing.TB) {
		files := ofdtest.Document("ZZBS", number.Text(), "有效期截止日期", "20991231").With("Doc_0/Pages/Page_0/Content.xml", page)
		value := ofdtest.Value{Form: ofdtest.V4, Signer: by, Seal: x.seals[is], Time: trust.TimeOf(time.Now().Add(-time.Hour))}
		file = append(files, shown...).Sign(t, ofdtest.Signing{Value: value}).Zip(t)
	})
	if err != nil {
		return nil, err
	}
	first, err := signedBy(string(file), by.Key.Public())
	if err != nil {
		return nil, err
	}
	d := &document{text: string(file), signed: []signed{first}}
	return d, d.unzip()
}

func pageOfText(lines int, text string) []byte {
	var page strings.Builder
	page.WriteString(`<ofd:Page xmlns:ofd="http://www.ofdspec.org/2016"><ofd:Content>`)
	for line := range lines {
		fmt.Fprintf(&page, `<ofd:TextObject ID="%d" Boundary="%d %d 100 8" Font="3" Size="4"><ofd:TextCode X="0" Y="4">第%d行 %s</ofd:TextCode></ofd:TextObject>`, line, line%7, line*8, line, text)
	}
	page.WriteString(`</ofd:Content></ofd:Page>`)
	return []byte(page.String())
}

// noise returns n random bytes of the bits in mask: with fewer bits they pack.
func noise(n int, mask byte) []byte {
	data := make([]byte, n)
	_, _ = rand.Read(data)
	for i := range data {
		data[i] &= mask
	}
	return data
}

// unzip fills in what is packed, and of that what is hashed: every file but those of the signature, which sign or list themselves.
func (d *document) unzip() error {
	r, err := zip.NewReader(strings.NewReader(d.text), int64(len(d.text)))
	if err != nil {
		return err
	}
	for _, f := range r.File {
		at, err := f.DataOffset()
		if err != nil {
			return err
		}
		p := packed{data: d.text[at : at+int64(f.CompressedSize64)]}
		if !strings.HasSuffix(f.Name, "Signatures.xml") && !strings.HasSuffix(f.Name, "SignedValue.dat") {
			p.hashed = int(f.UncompressedSize64)
		}
		d.packed, d.unpacked = append(d.packed, p), d.unpacked+int(f.UncompressedSize64)
	}
	return nil
}

// making runs a maker of test data outside a test: what would end the test is the error.
func making(f func(testing.TB)) (err error) {
	defer func() {
		if failed, ok := recover().(makingFailed); ok {
			err = failed.error
		}
	}()
	f(maker{})
	return nil
}

type makingFailed struct{ error }

// A maker is what packages of test data ask of a test.
type maker struct{ testing.TB }

func (maker) Helper() {}

func (maker) Fatal(args ...any) { panic(makingFailed{fmt.Errorf("making test data: %v", args)}) }
