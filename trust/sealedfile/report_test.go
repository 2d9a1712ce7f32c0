//go:build integration

package sealedfile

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

// inspect classifies how much of a file its signatures confirm. newSignedPDF signs with each
// identity in turn. A later signer is named only for ContentSignedAgain, and Problems reports a
// check that did not pass unless strong signatures cover the whole file.
func TestIntegrity(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	other := ofdtest.NewRootCA(t, "Other")
	impostor := ofdtest.Identity{Certificate: other.Certificate, Key: a.Maker.Key}
	weak := ofdtest.NewRSAIdentity(t, "Weak", 1024)
	licence := a.Specimen(t)
	extended := licence.WithFile("Doc_0/Pages/Page_1/Content.xml", []byte("<a/>"))
	byOther := ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: other}}
	for _, row := range []struct {
		name string
		file []byte
		want Integrity
	}{
		{"PDF", newSignedPDF(t, a.Signer), ContentUnchanged},
		{"signed twice with one key", newSignedPDF(t, a.Signer, a.Signer), ContentUnchanged},
		{"the first signer signs last", newSignedPDF(t, a.Signer, other, a.Signer), ContentUnchanged},
		{"signed again", newSignedPDF(t, a.Signer, other), ContentSignedAgain},
		{"forged later signature", newSignedPDF(t, a.Signer, impostor), ContentUnconfirmed},
		{"forged first signature", newSignedPDF(t, impostor, a.Signer), ContentAltered},
		{"bytes after the only signature", append(newSignedPDF(t, a.Signer), "more"...), ContentUnconfirmed},
		{"bytes after a later signature", append(newSignedPDF(t, a.Signer, other), "more"...), ContentUnconfirmed},
		{"altered PDF", pdftest.AlterPageText(newSignedPDF(t, a.Signer, other)), ContentAltered},
		{"weak", newSignedPDF(t, weak), ContentWeaklySigned},
		// Anybody can edit a file and sign the result, so it must not get the answer of the original.
		{"weak and signed again", newSignedPDF(t, weak, other), ContentSignedAgain},
		{"weak and altered", pdftest.AlterPageText(newSignedPDF(t, weak)), ContentAltered},
		{"bytes after a weak signature", append(newSignedPDF(t, weak), "more"...), ContentUnconfirmed},
		{"a weak later signature", newSignedPDF(t, a.Signer, weak), ContentUnconfirmed},
		{"OFD", licence.Zip(t), ContentUnchanged},
		{"altered OFD", licence.WithFile(ofdbuild.PageFile, []byte("<a/>")).Zip(t), ContentAltered},
		{"unsigned page", extended.Zip(t), ContentUnconfirmed},
		{"page of a later signer", extended.Sign(t, byOther).Zip(t), ContentSignedAgain},
	} {
		t.Run(row.name, func(t *testing.T) {
			parsed, err := formats.Read(string(row.file), nil)
			v, report := inspect(parsed, err, verdict.Input{Now: ofdtest.Now}, nil)
			namesOther := slices.Equal(report.LaterSigners, []string{"Other"})
			if report.Integrity != row.want || namesOther != (row.want == ContentSignedAgain) {
				t.Errorf("inspect = %+v, want %s", report, row.want)
			}

			isAlarm := func(r verdict.Reason) bool { return r.Outcome != verdict.Passed }
			isFullySigned := report.IsCoveredByAnySigner() && !report.WeakSignature
			if problems := report.Problems(v); slices.ContainsFunc(problems, isAlarm) == isFullySigned {
				t.Errorf("Problems = %v for a file that is %s", problems, report.Integrity)
			}
		})
	}
}

// A file with a tagged expiry date (有效期至) is signed, extended by a page and signed with a second
// key. The date counts even if only the second signature covers it.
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
			v, report := inspect(parsed, err, verdict.Input{Now: ofdtest.Now}, nil)
			if report.Integrity != ContentSignedAgain {
				t.Errorf("Integrity = %s, want %s", report.Integrity, ContentSignedAgain)
			}

			if report.Expired != row.wantExpired {
				t.Errorf("Expired = %t, want %t", report.Expired, row.wantExpired)
			}

			if v.Credential.Expires.IsZero() {
				t.Errorf("the verdict has no expiry date, want %s", row.expires)
			}
		})
	}
}

func TestTruncatedNameIsMarked(t *testing.T) {
	if got, want := printableName(strings.Repeat("局", 65)), strings.Repeat("局", 63)+"…"; got != want {
		t.Errorf("printableName = %q, want %q", got, want)
	}
}

// A PDF's signer is confirmed only if it chains to a root that the user gave. Intermediates may be
// given by the user or carried in the file. Even a confirmed chain does not make the verdict valid.
func TestChain(t *testing.T) {
	root := ofdtest.NewRootCA(t, "Root")
	issueCertificate := func(by ofdtest.Identity, name string, from, until trust.Time) ofdtest.Identity {
		return by.Issue(t, certs.Template{CommonName: name, IsCA: name == "CA", NotBefore: from, NotAfter: until})
	}

	ca := issueCertificate(root, "CA", ofdtest.NotBefore, ofdtest.NotAfter)
	lateCA := issueCertificate(root, "CA", ofdtest.Now, ofdtest.NotAfter)
	expiredCA := issueCertificate(root, "CA", ofdtest.NotBefore, ofdtest.NotBefore+1)
	namesake := ofdtest.NewRootCA(t, "Root")
	newSignerUnder := func(by ofdtest.Identity) ofdtest.Identity {
		return issueCertificate(by, "Signer", ofdtest.NotBefore, ofdtest.NotAfter)
	}

	type identities = []ofdtest.Identity
	for _, row := range []struct {
		name           string
		signer         ofdtest.Identity
		given, carried identities
		want           bool
	}{
		{name: "given intermediate", signer: newSignerUnder(ca), given: identities{ca, root}, want: true},
		{
			name:    "carried intermediate",
			signer:  newSignerUnder(ca),
			given:   identities{root},
			carried: identities{ca},
			want:    true,
		},
		{name: "missing intermediate", signer: newSignerUnder(ca), given: identities{root}, want: false},
		{
			name:   "an intermediate is not a root",
			signer: newSignerUnder(ca),
			given:  identities{ca, namesake},
			want:   false,
		},
		{
			name:    "a carried root confirms nothing",
			signer:  newSignerUnder(namesake),
			given:   identities{root},
			carried: identities{namesake},
			want:    false,
		},
		{
			name:   "a different root with the same name",
			signer: newSignerUnder(namesake),
			given:  identities{root},
			want:   false,
		},
		{name: "self-signed signer", signer: namesake, given: identities{root}, want: false},
		{
			name:   "CA certified after signing",
			signer: newSignerUnder(lateCA),
			given:  identities{lateCA, root},
			want:   true,
		},
		{
			name:   "CA expired before signing",
			signer: newSignerUnder(expiredCA),
			given:  identities{expiredCA, root},
			want:   false,
		},
		{
			name:   "signer expired since",
			signer: issueCertificate(root, "Signer", ofdtest.NotBefore, ofdtest.SignedAt+1),
			given:  identities{root},
			want:   true,
		},
		{
			name:   "signer certified after signing",
			signer: issueCertificate(root, "Signer", ofdtest.Now, ofdtest.NotAfter),
			given:  identities{root},
			want:   false,
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			var given []*certs.Certificate
			for _, h := range row.given {
				given = append(given, h.Certificate)
			}

			parsed := trusttest.Must(formats.Read(string(newSignedPDF(t, row.signer)), nil))
			for _, h := range row.carried {
				parsed.Chain = append(parsed.Chain, h.Certificate.Raw)
			}

			roots, _ := NewRoots(given)
			v, report := inspect(parsed, nil, verdict.Input{Now: ofdtest.Now}, roots)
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
