//go:build integration

package inspection

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func signedPDF(t *testing.T, signers ...ofdtest.Identity) []byte {
	file := pdftest.Document()
	for _, signer := range signers {
		file = pdftest.Seal(t, file, pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}})
	}

	return file.Data
}

func TestIntegrity(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	other := ofdtest.NewRootCA(t, "Other")
	impostor := ofdtest.Identity{Certificate: other.Certificate, Key: a.Maker.Key}
	weak := ofdtest.NewRSA(t, "Weak", 1024)
	licence := a.Specimen(t)
	extended := licence.WithFile("Doc_0/Pages/Page_1/Content.xml", []byte("<a/>"))
	byOther := ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: other}}
	for _, row := range []struct {
		name string
		file []byte
		want Integrity
	}{
		{"PDF", signedPDF(t, a.Signer), Intact},
		{"signed twice with one key", signedPDF(t, a.Signer, a.Signer), Intact},
		{"the first signer signs last", signedPDF(t, a.Signer, other, a.Signer), Intact},
		{"signed again", signedPDF(t, a.Signer, other), SignedAgain},
		{"forged later signature", signedPDF(t, a.Signer, impostor), Unconfirmed},
		{"forged first signature", signedPDF(t, impostor, a.Signer), Altered},
		{"bytes after the only signature", append(signedPDF(t, a.Signer), "more"...), Unconfirmed},
		{"bytes after a later signature", append(signedPDF(t, a.Signer, other), "more"...), Unconfirmed},
		{"altered PDF", pdftest.Alter(signedPDF(t, a.Signer, other)), Altered},
		{"weak", signedPDF(t, weak), Weak},
		// Anybody can edit a file and sign the result, so it must not get the answer of the original.
		{"weak and signed again", signedPDF(t, weak, other), SignedAgain},
		{"weak and altered", pdftest.Alter(signedPDF(t, weak)), Altered},
		{"bytes after a weak signature", append(signedPDF(t, weak), "more"...), Unconfirmed},
		{"a weak later signature", signedPDF(t, a.Signer, weak), Unconfirmed},
		{"OFD", licence.Zip(t), Intact},
		{"altered OFD", licence.WithFile(ofdbuild.PageFile, []byte("<a/>")).Zip(t), Altered},
		{"unsigned page", extended.Zip(t), Unconfirmed},
		{"page of a later signer", extended.Sign(t, byOther).Zip(t), SignedAgain},
	} {
		t.Run(row.name, func(t *testing.T) {
			parsed, err := formats.Read(string(row.file), nil)
			v, report := Inspect(parsed, err, verdict.Input{Now: ofdtest.Now}, nil)
			namesOther := slices.Equal(report.LaterSigners, []string{"Other"})
			if report.Integrity != row.want || namesOther != (row.want == SignedAgain) {
				t.Errorf("Inspect = %+v, want %s", report, row.want)
			}

			isAlarm := func(r verdict.Reason) bool { return r.Outcome != verdict.Passed }
			if problems := report.Problems(v); slices.ContainsFunc(problems, isAlarm) == report.IsFullySigned() {
				t.Errorf("Problems = %v for a file that is %s", problems, report.Integrity)
			}
		})
	}
}

func TestTaggedExpiryOfFileSignedAgain(t *testing.T) {
	first := ofdtest.Value{Form: ofdtest.FormMessage, Signer: ofdtest.NewRootCA(t, "First")}
	second := ofdtest.Value{Form: ofdtest.FormMessage, Signer: ofdtest.NewRootCA(t, "Second")}
	for _, row := range []struct {
		name, expires, omittedByFirst string
		wantExpired                   bool
	}{
		{"signed by both", "2020年05月31日", "", true},
		{"signed only by the second key", "2020年05月31日", ofdtest.TagFile, true},
		{"in the future", "2090年05月31日", "", false},
	} {
		t.Run(row.name, func(t *testing.T) {
			covers := func(name string) bool { return name != ofdbuild.SignatureListFile && name != row.omittedByFirst }
			file := ofdtest.Document().WithTags("有效期至", row.expires).
				Sign(t, ofdtest.SignOptions{Value: first, ShouldCover: covers}).
				WithFile("Doc_0/Pages/Page_1/Content.xml", []byte("<a/>")).
				Sign(t, ofdtest.SignOptions{Value: second})

			parsed, err := formats.Read(string(file.Zip(t)), nil)
			v, report := Inspect(parsed, err, verdict.Input{Now: ofdtest.Now}, nil)
			if report.Integrity != SignedAgain || report.Expired != row.wantExpired || v.Credential.Expires.IsZero() {
				t.Errorf("Inspect = %+v with expiry date %v, want %s", report, v.Credential.Expires, row.expires)
			}
		})
	}
}

func TestTruncatedNameIsMarked(t *testing.T) {
	if got, want := printableName(strings.Repeat("局", 65)), strings.Repeat("局", 63)+"…"; got != want {
		t.Errorf("printableName = %q, want %q", got, want)
	}
}

func TestChain(t *testing.T) {
	root := ofdtest.NewRootCA(t, "Root")
	issue := func(by ofdtest.Identity, name string, from, until trust.Time) ofdtest.Identity {
		return by.Issue(t, certs.Template{CommonName: name, IsCA: name == "CA", NotBefore: from, NotAfter: until})
	}

	ca := issue(root, "CA", ofdtest.NotBefore, ofdtest.NotAfter)
	lateCA := issue(root, "CA", ofdtest.Now, ofdtest.NotAfter)
	expiredCA := issue(root, "CA", ofdtest.NotBefore, ofdtest.NotBefore+1)
	namesake := ofdtest.NewRootCA(t, "Root")
	below := func(by ofdtest.Identity) ofdtest.Identity {
		return issue(by, "Signer", ofdtest.NotBefore, ofdtest.NotAfter)
	}

	type holders = []ofdtest.Identity
	for _, row := range []struct {
		name           string
		signer         ofdtest.Identity
		given, carried holders
		want           bool
	}{
		{"given intermediate", below(ca), holders{ca, root}, nil, true},
		{"carried intermediate", below(ca), holders{root}, holders{ca}, true},
		{"missing intermediate", below(ca), holders{root}, nil, false},
		{"an intermediate is not a root", below(ca), holders{ca, namesake}, nil, false},
		{"a carried root confirms nothing", below(namesake), holders{root}, holders{namesake}, false},
		{"a different root with the same name", below(namesake), holders{root}, nil, false},
		{"self-signed signer", namesake, holders{root}, nil, false},
		{"CA certified after signing", below(lateCA), holders{lateCA, root}, nil, true},
		{"CA expired before signing", below(expiredCA), holders{expiredCA, root}, nil, false},
		{
			"signer expired since",
			issue(root, "Signer", ofdtest.NotBefore, ofdtest.SignedAt+1),
			holders{root},
			nil,
			true,
		},
		{
			"signer certified after signing",
			issue(root, "Signer", ofdtest.Now, ofdtest.NotAfter),
			holders{root},
			nil,
			false,
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			var given []*certs.Certificate
			for _, h := range row.given {
				given = append(given, h.Certificate)
			}

			parsed := trusttest.Must(formats.Read(string(signedPDF(t, row.signer)), nil))
			for _, h := range row.carried {
				parsed.Chain = append(parsed.Chain, h.Certificate.Raw)
			}

			roots, _ := NewRoots(given)
			v, report := Inspect(parsed, nil, verdict.Input{Now: ofdtest.Now}, roots)
			chain := report.Chain
			if chain.Confirmed != row.want || (row.want && chain.RootDigest != root.Certificate.Digest()) {
				t.Errorf("chain = %+v, want confirmed = %t", chain, row.want)
			}

			if chain.Root == "" && chain.MissingIssuer == "" && chain.Problem == "" {
				t.Errorf("chain = %+v, want a root or a reason", chain)
			}

			if v.Result == verdict.Valid || v.Claimed.ChainsToRoot != row.want {
				t.Errorf("result = %s, chainsToRoot = %t; want not valid, %t", v.Result, v.Claimed.ChainsToRoot, row.want)
			}
		})
	}
}
