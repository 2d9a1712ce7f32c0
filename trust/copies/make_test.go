package copies

import (
	"bytes"
	"errors"
	"html"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	authority = "11990000000000001G"
	licenceID = "1.2.156.3005.2.11990000000000001G001.11990000000000001G.TEST000000000001.001.I"
	stamp     = `<ofd:StampAnnot ID="1" PageRef="1" Boundary="9 9 40 40"/>`
)

// sealV4 is the version of the seal format that most tests use.
const sealV4 = 4

var copyOptions = Options{
	Cause: CauseOf(&query.Query{
		From:          "310000",
		Authority:     authority,
		AuthorityName: "示例区教育局（招生办）",
		Purpose:       "入学登记",
		ID:            query.NewID(),
	}),
	Now: ofdtest.Now,
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

func newSealer(t testing.TB, version int) Sealer {
	a := ofdtest.NewAuthority(t, authority)
	return newSealerFor(t, a.Signer, a.Maker, version)
}

func newSealerFor(t testing.TB, signer, maker ofdtest.Identity, version int) Sealer {
	certificate := signer.Certificate.Raw
	seal := ofdtest.Seal{
		Version:   version,
		Maker:     maker,
		Signers:   [][]byte{certificate},
		CreatedAt: ofdtest.NotBefore,
		NotBefore: ofdtest.NotBefore,
		NotAfter:  ofdtest.NotAfter,
	}
	return Sealer{Key: signer.Key, Certificate: certificate, Seal: seal.Make(t)}
}

func newLicence(more ...string) ofdbuild.Files {
	return ofdbuild.Document(append([]string{"ZZBS", licenceID, "ZZMC", "示例许可证", "CZZT", "示例甲"}, more...)...)
}

func sealWith(s Sealer, f ofdbuild.Files) ofdbuild.Files {
	return must(f.Seal(s.Seal, s.Key, s.Certificate, ofdtest.SignedAt, stamp))
}

// Make copies only an intact original that the sealer itself issued, and never copies a copy. The
// fields JZJZZSY (cause) and JZJYXQJZSJ (expiry) mark a file as a copy.
func TestMakeChecksTheOriginal(t *testing.T) {
	s := newSealer(t, sealV4)
	other := newSealer(t, sealV4)
	good := sealWith(s, newLicence())
	for name, row := range map[string]struct {
		files ofdbuild.Files
		want  error
	}{
		"good":         {good, nil},
		"sealed twice": {sealWith(s, good), nil},
		"placeholders": {sealWith(s, newLicence("JZJZZSY", "无", "JZJYXQJZSJ", "null")), nil},
		"missing resources": {
			sealWith(s, ofdbuild.Files(ofdtest.Files(newLicence()).WithoutFile("Doc_0/PublicRes.xml"))),
			nil,
		},
		"unsigned":                   {newLicence(), ErrInvalidOriginal},
		"altered":                    {good.WithFile(ofdbuild.PageFile, []byte("<Page/>")), ErrInvalidOriginal},
		"extended":                   {good.WithFile("Doc_0/more.xml", []byte("<Page/>")), ErrInvalidOriginal},
		"forged under the same name": {sealWith(other, newLicence()), ErrInvalidOriginal},
		"forged with the certificate": {
			sealWith(Sealer{Key: other.Key, Certificate: s.Certificate, Seal: s.Seal}, newLicence()),
			ErrInvalidOriginal,
		},
		"sealed jointly":  {sealWith(other, good), ErrInvalidOriginal},
		"no identifier":   {sealWith(s, ofdbuild.Document("ZZMC", "证")), ErrInvalidOriginal},
		"unreadable page": {sealWith(s, newLicence().WithFile(ofdbuild.PageFile, []byte("<"))), ErrInvalidOriginal},
		"sealed tomorrow": {
			must(newLicence().Seal(s.Seal, s.Key, s.Certificate, copyOptions.Now+86400)),
			ErrInvalidOriginal,
		},
		"only a cause": {sealWith(s, newLicence("JZJZZSY", "贷款")), ErrCopyOfCopy},
	} {
		file, err := Make(must(row.files.Zip()), copyOptions, s)
		if !errors.Is(err, row.want) {
			t.Errorf("%s: Make = %v, want %v", name, err, row.want)
		} else if err == nil {
			must(ofd.Read(file, nil))
			if _, err := Make(file, copyOptions, s); !errors.Is(err, ErrCopyOfCopy) {
				t.Errorf("%s: Make of the copy = %v, want ErrCopyOfCopy", name, err)
			}
		}
	}
}

// Make accepts a successor of the original's signer and every seal version. It rejects invalid
// options, and a successor that has no seal of its own.
func TestMakeChecksSealerAndOptions(t *testing.T) {
	s := newSealer(t, sealV4)
	successor := newSealer(t, sealV4)
	original := must(sealWith(s, newLicence()).Zip())
	successor.OriginalSigners = []*certs.Certificate{must(certs.Parse(s.Certificate))}
	must(Make(original, copyOptions, successor))
	successor.Seal = nil
	for _, o := range []Options{copyOptions, asPDF(copyOptions)} {
		if _, err := Make(original, o, successor); !errors.Is(err, ErrInvalidSealer) {
			t.Errorf("Make with another signer's seal = %v, want ErrInvalidSealer", err)
		}
	}

	for _, version := range []int{1, 5} {
		s := newSealer(t, version)
		must(Make(must(sealWith(s, newLicence()).Zip()), copyOptions, s))
		must(Make(must(sealWith(s, newLicence()).Zip()), asPDF(copyOptions), s))
	}

	for name, change := range map[string]func(*Options){
		"no cause":             func(o *Options) { o.Cause = " " },
		"reversed text":        func(o *Options) { o.Cause += "\u202e" },
		"png":                  func(o *Options) { o.Format = "png" },
		"ended":                func(o *Options) { o.ExpiresAt = o.Now },
		"91 days":              func(o *Options) { o.ExpiresAt = o.Now + 91*86400 },
		"after the seal's end": func(o *Options) { o.Now = ofdtest.NotAfter + 86400 },
	} {
		o := copyOptions
		change(&o)
		if _, err := Make(original, o, s); err == nil {
			t.Errorf("%s: Make succeeded", name)
		}

		if _, err := Make(original, asPDF(o), s); err == nil && o.Format == "" {
			t.Errorf("%s: Make of a PDF succeeded", name)
		}
	}
}

// Both pages of a copy, one of them in GBK, keep their text 证照 and gain the requester, purpose and
// expiry that follow from copyOptions. The seal keeps its place, but the signature is new.
func TestEveryPageIsMarked(t *testing.T) {
	s := newSealer(t, sealV4)
	files := sealWith(s, newLicence().
		WithFile(
			"Doc_0/Document.xml",
			[]byte(
				`<Document><Pages><Page BaseLoc="Pages/Page_0/Content.xml"/><Page BaseLoc="2.xml"/></Pages></Document>`,
			),
		).
		WithFile("Doc_0/2.xml",
			[]byte("<?xml version='1.0' encoding='GBK'?><Page><Content>\xd6\xa4\xd5\xd5</Content></Page>")))
	p := must(ofd.Open(must(Make(must(files.Zip()), copyOptions, s)), nil))
	page := []string{"证照", authority, "入学登记", "2026-01-31 00:00:00"}
	for path, texts := range map[string][]string{
		ofdbuild.PageFile:                  page,
		"Doc_0/2.xml":                      page,
		"CopyRes.xml":                      {"宋体"},
		"Doc_0/Signs/Sign_0/Signature.xml": {stamp},
	} {
		for _, text := range texts {
			if data, _ := p.File("/" + path); !bytes.Contains(data, []byte(text)) {
				t.Errorf("%s is missing %q", path, text)
			}
		}
	}

	const value = "Doc_0/Signs/Sign_0/SignedValue.dat"
	if data, _ := p.File("/" + value); bytes.Equal(data, files.Data(value)) {
		t.Error("the copy contains the original's signature")
	}
}

func FuzzPage(f *testing.F) {
	s := newSealer(f, sealV4)
	f.Add([]byte("<Page><Area><PhysicalBox>0 0 85 54</PhysicalBox></Area></Page>"))
	f.Fuzz(func(t *testing.T, page []byte) {
		for _, o := range []Options{copyOptions, asPDF(copyOptions)} {
			_, err := Make(must(sealWith(s, newLicence().WithFile(ofdbuild.PageFile, page)).Zip()), o, s)
			if err != nil && !errors.Is(err, ErrInvalidOriginal) {
				t.Error(err)
			}
		}
	})
}

// The issuer seals a licence, and a second accepted signer seals it again. Make copies it, unless a
// file was added between the two seals.
func TestCosignerCannotAddContent(t *testing.T) {
	s := newSealer(t, sealV4)
	a := ofdtest.NewAuthority(t, authority)
	a.Signer = a.Issue(
		t,
		certs.Template{CommonName: "Cosigner", NotBefore: ofdtest.NotBefore, NotAfter: ofdtest.NotAfter},
	)
	s.OriginalSigners = []*certs.Certificate{a.Signer.Certificate}
	good := sealWith(s, newLicence())
	for want, files := range map[error]ofdbuild.Files{
		nil:                good,
		ErrInvalidOriginal: good.WithFile("Doc_0/more.xml", []byte("<Page/>")),
	} {
		_, err := Make(must(sealWith(newSealerFor(t, a.Signer, a.Maker, sealV4), files).Zip()), copyOptions, s)
		if !errors.Is(err, want) {
			t.Errorf("Make = %v, want %v", err, want)
		}
	}
}

// A copy records only one key and one seal of its original, and not the seal's validity period.
// Make therefore rejects an original whose verdict would depend on anything else. "Stamped" means
// that the signature has a timestamp, and until is the expiry of the seal. All signatures state the
// time SignedAt.
func TestCopyHidesNothingOfItsOriginal(t *testing.T) {
	s := newSealer(t, sealV4)
	a := ofdtest.NewAuthority(t, authority)
	s.OriginalSigners = []*certs.Certificate{a.Signer.Certificate}
	signOptions := func(by ofdtest.Identity, until trust.Time, stamp *ofdtest.Stamp) ofdtest.SignOptions {
		seal := ofdtest.Seal{Version: 4, Maker: a.Maker, Signers: [][]byte{by.Certificate.Raw}, NotAfter: until}
		return ofdtest.SignOptions{
			Value: ofdtest.Value{Form: ofdtest.FormV4, Signer: by, Seal: seal.Make(t), Stamp: stamp},
		}
	}

	plain := ofdtest.Files(newLicence())
	own := ofdtest.Identity{Certificate: must(certs.Parse(s.Certificate)), Key: s.Key}
	cosigning := signOptions(a.Signer, ofdtest.NotAfter, nil)
	cosigning.ShouldCover = func(name string) bool { return name == ofdbuild.PageFile }
	for name, row := range map[string]struct {
		files ofdtest.Files
		want  error
	}{
		"stamped": {
			plain.Sign(
				t,
				signOptions(own, ofdtest.NotAfter, &ofdtest.Stamp{Signer: a.Maker, Time: ofdtest.SignedAt + 2}),
			),
			nil,
		},
		"stamped after the seal's end": {
			plain.Sign(
				t,
				signOptions(own, ofdtest.SignedAt+1, &ofdtest.Stamp{Signer: a.Maker, Time: ofdtest.SignedAt + 2}),
			),
			ErrInvalidOriginal,
		},
		"sealed just after its end": {plain.Sign(t, signOptions(own, ofdtest.SignedAt-1, nil)), ErrInvalidOriginal},
		"another key signed first": {
			plain.Sign(t, cosigning).Sign(t, signOptions(own, ofdtest.NotAfter, nil)),
			ErrInvalidOriginal,
		},
	} {
		if _, err := Make(row.files.Zip(t), copyOptions, s); !errors.Is(err, row.want) {
			t.Errorf("%s: Make = %v, want %v", name, err, row.want)
		}
	}
}

// If Read accepts a copy, it has parsed the field that describes the original. JZJZZSY is the
// copy's cause.
func FuzzOriginalField(f *testing.F) {
	s := newSealer(f, sealV4)
	item := ofd.OriginalItem(&ofd.Signature{
		Signature: sealcheck.Signature{Signer: must(certs.Parse(s.Certificate)), SigningTime: 1},
	})
	for _, value := range []string{item.Value, "0" + item.Value[1:], "1 AAAA", ""} {
		f.Add(value)
	}

	f.Fuzz(func(t *testing.T, value string) {
		file := must(sealWith(s, newLicence("JZJZZSY", "贷款", item.Name, html.EscapeString(value))).Zip())
		c, err := ofd.Read(file, nil)
		if err == nil && (c.Original == nil || c.Original.IssuedAt <= 0) {
			t.Error("Read ignored the field")
		}
	})
}
