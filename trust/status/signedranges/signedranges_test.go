package signedranges_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/signedranges"
)

// Read returns the digests of the ranges that the authority itself signed, and whether they cover
// the whole file.
func TestRead(t *testing.T) {
	const code = "11310000002420084Y"
	own := ofdtest.NewAuthority(t, code)
	other := ofdtest.NewAuthority(t, "11310000002420164J")
	seal := func(f pdfbuild.File, by ofdtest.Identity) (pdfbuild.File, trust.Digest) {
		f = pdftest.Seal(t, f, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: by}})
		from, to := pdftest.ContentsRange(f.Data)
		return f, sm3.Sum(f.Data[:from], f.Data[to:])
	}

	once, first := seal(pdftest.Document(), own.Signer)
	twice, second := seal(once, own.Signer)
	countersigned, _ := seal(once, other.Signer)
	thrice, third := seal(countersigned, own.Signer)
	sealedByOther, _ := seal(pdftest.Document(), other.Signer)
	withSHA1 := pdftest.Seal(t, pdftest.Document(), pdftest.SignatureSpec{
		Value: ofdtest.Value{Signer: own.Signer, DigestAlgorithm: []int{1, 3, 14, 3, 2, 26}},
	})
	secondSigner := ofdtest.NewRootCA(t, "second key")
	twoKeys, secondKeyRange := seal(once, secondSigner)
	impostor, _ := seal(once, ofdtest.NewAuthority(t, code).Signer)
	sign := func(f ofdtest.Files, by ofdtest.Identity) ofdtest.Files {
		return f.Sign(t, ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: by}})
	}

	bare := sign(ofdtest.Document(), own.Signer)
	bareTwice := sign(bare, secondSigner)
	ofdRanges := []trust.Digest{
		sm3.Sum(bare.Data("Doc_0/Signs/Sign_0/Signature.xml")),
		sm3.Sum(bareTwice.Data("Doc_0/Signs/Sign_1/Signature.xml")),
	}
	issuer := []list.Role{list.RoleIssuer}
	secondAnchor := list.Anchor{Authority: code, Roles: issuer, Certificate: secondSigner.Certificate.Raw}
	neighbour := list.Anchor{Authority: "another", Roles: issuer, Certificate: other.Signer.Certificate.Raw}
	for name, anchor := range map[string]list.Anchor{
		"listed signer": {Authority: code, Roles: issuer, Certificate: own.Signer.Certificate.Raw},
		"listed CA": {
			Authority:   code,
			Roles:       issuer,
			Certificate: own.CA.Certificate.Raw,
			Subjects:    []string{code},
		},
	} {
		r := signedranges.NewReader([]list.Anchor{neighbour, anchor, secondAnchor}, code)
		for _, c := range []struct {
			name   string
			data   []byte
			ranges []trust.Digest
			whole  bool
			err    error
		}{
			{name: "signed once", data: once.Data, ranges: []trust.Digest{first}, whole: true},
			{name: "signed twice", data: twice.Data, ranges: []trust.Digest{first, second}, whole: true},
			{
				name:   "another has signed in between",
				data:   thrice.Data,
				ranges: []trust.Digest{first, third},
				whole:  true,
			},
			{name: "countersigned", data: countersigned.Data, ranges: []trust.Digest{first}},
			{name: "two keys", data: twoKeys.Data, ranges: []trust.Digest{first, secondKeyRange}, whole: true},
			{name: "countersigned under the authority's code", data: impostor.Data, ranges: []trust.Digest{first}},
			{name: "an OFD", data: bare.Zip(t), ranges: ofdRanges[:1], whole: true},
			{name: "an OFD with two keys", data: bareTwice.Zip(t), ranges: ofdRanges, whole: true},
			{name: "a countersigned OFD", data: sign(bare, other.Signer).Zip(t), ranges: ofdRanges[:1], whole: true},
			{name: "an extended OFD", data: bare.WithFile("Doc_0/more.xml", nil).Zip(t), ranges: ofdRanges[:1]},
			{
				name: "an altered OFD",
				data: bare.WithFile("Doc_0/Document.xml", nil).Zip(t),
				err:  signedranges.ErrAltered,
			},
			{
				name: "an OFD with an identifier",
				data: sign(ofdtest.Document("ZZBS", "1"), own.Signer).Zip(t),
				err:  signedranges.ErrHasIdentifier,
			},
			{name: "extended", data: slices.Concat(once.Data, []byte("%\n")), ranges: []trust.Digest{first}},
			{name: "altered", data: pdftest.AlterPageText(once.Data), err: signedranges.ErrAltered},
			{name: "with SHA-1", data: withSHA1.Data, err: signedranges.ErrAlgorithmNotAccepted},
			{name: "another's", data: sealedByOther.Data, err: signedranges.ErrNotSealedByAuthority},
			{name: "rewritten", data: pdftest.SimulateResave(once.Data), err: credential.ErrRewritten},
			{name: "unsigned", data: pdftest.Document().Data, err: credential.ErrUnsigned},
		} {
			t.Run(name+"/"+c.name, func(t *testing.T) {
				got, err := r.Read(string(c.data))
				if !errors.Is(err, c.err) {
					t.Errorf("Read() = %v, want %v", err, c.err)
				}

				if !slices.Equal(got.Ranges, c.ranges) {
					t.Errorf("Ranges = %v, want %v", got.Ranges, c.ranges)
				}

				if got.Whole != c.whole {
					t.Errorf("Whole = %t, want %t", got.Whole, c.whole)
				}
			})
		}
	}
}

// ReadIssued accepts only a file that is as its authority sealed it. ZZBS is the metadata field for
// the identifier, and ZZBFJGDM that for the issuer's code.
func TestReadIssued(t *testing.T) {
	own := ofdtest.NewRootCA(t, "own")
	anchor := list.Anchor{Authority: "own", Roles: []list.Role{list.RoleIssuer}, Certificate: own.Certificate.Raw}
	r := signedranges.NewReader([]list.Anchor{anchor}, "own")
	sign := func(by ofdtest.Identity) ofdtest.Files {
		signing := ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: by}}
		return ofdtest.Document("ZZBS", "1").Sign(t, signing)
	}

	renamed := ofdtest.Document("ZZBS", "2").Data("OFD.xml")
	byOwn := ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: own}}
	bare := ofdtest.Document().Sign(t, byOwn)
	namesOther := ofdtest.Document("ZZBS", "1", "ZZBFJGDM", "11310000002420164J").Sign(t, byOwn)
	withSHA1 := byOwn
	withSHA1.Value.DigestAlgorithm = []int{1, 3, 14, 3, 2, 26}
	reissued := sign(own).WithFile("OFD.xml", bytes.Replace(sign(own).Data("OFD.xml"), []byte(">1<"), []byte(">2<"), 1))
	byOther := ofdtest.SignOptions{
		Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: ofdtest.NewRootCA(t, "other")},
	}
	for name, c := range map[string]struct {
		files ofdtest.Files
		want  error
	}{
		"as issued":              {sign(own), nil},
		"another identifier":     {sign(own).WithFile("OFD.xml", renamed), signedranges.ErrAltered},
		"another signer":         {sign(ofdtest.NewRootCA(t, "other")), signedranges.ErrNotSealedByAuthority},
		"another issuer":         {namesOther, signedranges.ErrIssuerMismatch},
		"changed, signed again":  {reissued.Sign(t, byOwn), nil},
		"changed, countersigned": {reissued.Sign(t, byOther), signedranges.ErrAltered},
		"with SHA-1": {
			ofdtest.Document("ZZBS", "1").Sign(t, withSHA1),
			signedranges.ErrAlgorithmNotAccepted,
		},
		"bare":              {bare, nil},
		"bare and extended": {bare.WithFile("Doc_0/more.xml", nil), signedranges.ErrChangedAfterSealing},
	} {
		t.Run(name, func(t *testing.T) {
			if _, _, err := r.ReadIssued(string(c.files.Zip(t))); !errors.Is(err, c.want) {
				t.Errorf("ReadIssued = %v, want %v", err, c.want)
			}
		})
	}
}

// A weak signature is examined, but a match must not let an authority affirm the file.
func TestWeakSignatureCannotBeAffirmed(t *testing.T) {
	short := ofdtest.NewRSAIdentity(t, "short", 1024)
	long := ofdtest.NewRSAIdentity(t, "long", 2048)
	issuer := []list.Role{list.RoleIssuer}
	r := signedranges.NewReader([]list.Anchor{
		{Authority: "own", Roles: issuer, Certificate: short.Certificate.Raw},
		{Authority: "own", Roles: issuer, Certificate: long.Certificate.Raw},
	}, "own")
	seal := func(f pdfbuild.File, value ofdtest.Value) pdfbuild.File {
		return pdftest.Seal(t, f, pdftest.SignatureSpec{Value: value})
	}

	strong := ofdtest.Value{Form: ofdtest.FormMessage, Signer: long}
	shortKey := ofdtest.Value{Form: ofdtest.FormMessage, Signer: short}
	withSHA1 := ofdtest.Value{Form: ofdtest.FormMessage, Signer: long, DigestAlgorithm: ofdtest.SHA1}
	bare := ofdtest.Value{Form: ofdtest.FormBareRSA, Signer: long}
	blank := pdftest.Document()
	licence := ofdtest.Document("ZZBS", "1")
	byStrong := ofdtest.SignOptions{Value: strong}
	byShortKey := licence.Sign(t, ofdtest.SignOptions{Value: shortKey})
	otherIdentifier := bytes.Replace(byShortKey.Data("OFD.xml"), []byte(">1<"), []byte(">2<"), 1)
	notAccepted := signedranges.ErrAlgorithmNotAccepted
	for name, row := range map[string]struct {
		file []byte
		want error
	}{
		"strong":            {seal(blank, strong).Data, nil},
		"a short key":       {seal(blank, shortKey).Data, notAccepted},
		"SHA-1":             {seal(blank, withSHA1).Data, notAccepted},
		"bare":              {seal(blank, bare).Data, notAccepted},
		"weak, then strong": {seal(seal(blank, withSHA1), strong).Data, notAccepted},
		"strong, then weak": {seal(seal(blank, strong), withSHA1).Data, signedranges.ErrChangedAfterSealing},
		"an OFD, short key": {licence.Sign(t, ofdtest.SignOptions{Value: shortKey}).Zip(t), notAccepted},
		"an OFD, SHA-1 refs": {
			licence.Sign(t, ofdtest.SignOptions{Value: strong, CheckMethod: "SHA1"}).Zip(t),
			notAccepted,
		},
		"an OFD, weak, then strong": {
			licence.Sign(t, ofdtest.SignOptions{Value: withSHA1}).Sign(t, byStrong).Zip(t),
			notAccepted,
		},
		// The identifier in an altered file must not lead an officer to somebody else's licence.
		"an altered OFD": {byShortKey.WithFile("OFD.xml", otherIdentifier).Zip(t), signedranges.ErrAltered},
		"an altered PDF": {pdftest.AlterPageText(seal(blank, shortKey).Data), signedranges.ErrAltered},
	} {
		t.Run(name, func(t *testing.T) {
			if _, _, err := r.ReadIssued(string(row.file)); !errors.Is(err, row.want) {
				t.Errorf("ReadIssued() = %v, want %v", err, row.want)
			}
		})
	}
}

// Anybody can append a broken signature that carries the issuer's certificate.
func TestBrokenLaterSignatureLeavesFileIntact(t *testing.T) {
	signer := ofdtest.NewRootCA(t, "issuer")
	impostor := ofdtest.Identity{Certificate: signer.Certificate, Key: ofdtest.NewRootCA(t, "impostor").Key}
	file := pdftest.Document()
	for _, by := range []ofdtest.Identity{signer, impostor} {
		file = pdftest.Seal(t, file, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: by}})
	}

	cred, err := pdf.Read(file.Data, nil)
	if err != nil {
		t.Fatal(err)
	}

	if err := signedranges.CheckIntact(cred); err != nil {
		t.Errorf("CheckIntact() = %v, want nil", err)
	}
}
