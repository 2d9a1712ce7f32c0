package verdict_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// rangeOfSignature computes the digest of an OFD's signature with this index without the reader.
func rangeOfSignature(f ofdtest.Files, index int) trust.Digest {
	return sm3.Sum(f.Data(fmt.Sprintf("Doc_0/Signs/Sign_%d/Signature.xml", index)))
}

// An OFD without an identifier gets its status from events about its signed range. Each case logs a
// status for the original file, and then judges a possibly modified copy. A range is the part of a
// file that one signature covers, and an issuer affirms it by logging it as valid. The metadata
// fields are the identifier (ZZBS), the type (ZZLXDM), the issuer (ZZBFJGDM), the holder (持证主体) and
// the expiry date (有效期至).
func TestOFDWithoutAnIdentifier(t *testing.T) {
	const (
		affirmed = statuslog.StatusValid
		revoked  = statuslog.StatusRevoked
	)
	signing := ofdtest.SignOptions{
		Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: policeSigner(), Time: issuedAt},
	}
	sign := func(metadata ...string) ofdtest.Files { return ofdtest.Document(metadata...).Sign(t, signing) }
	exceptEntryFile := signing
	exceptEntryFile.ShouldCover = func(name string) bool {
		return name != "OFD.xml" && name != ofdbuild.SignatureListFile
	}
	expiredMetadata := []byte(`<CustomDatas><CustomData Name="有效期至">20200101</CustomData></CustomDatas>`)
	repack := func(_ *testing.T, f ofdtest.Files) ofdtest.Files {
		f = slices.Clone(f)
		slices.Reverse(f)
		return f.WithFile(ofdbuild.SignatureListFile, append(bytes.Clone(f.Data(ofdbuild.SignatureListFile)), '\n'))
	}

	signAgain := func(t *testing.T, f ofdtest.Files) ofdtest.Files { return f.Sign(t, signing) }
	signAsHarbour := func(t *testing.T, f ofdtest.Files) ofdtest.Files {
		return f.Sign(t, ofdtest.SignOptions{
			Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: harbourSignature().Value.Signer, Time: issuedAt},
		})
	}

	replaceMetadata := func(metadata ...string) func(*testing.T, ofdtest.Files) ofdtest.Files {
		return func(_ *testing.T, f ofdtest.Files) ofdtest.Files {
			return f.WithFile("OFD.xml", ofdtest.Document(metadata...).Data("OFD.xml"))
		}
	}

	for name, row := range map[string]struct {
		files    ofdtest.Files
		status   statuslog.Status
		change   func(*testing.T, ofdtest.Files) ofdtest.Files
		want     verdict.Result
		findings findingList
	}{
		"no statement": {
			files: sign(), want: verdict.Indeterminate, findings: findingList{verdict.FileStatusNotStated},
		},
		"a placeholder as its identifier": {
			files:    sign("ZZBS", "无", "ZZLXDM", residence),
			want:     verdict.Indeterminate,
			findings: findingList{verdict.FileStatusNotStated},
		},
		"affirmed":                   {files: sign(), status: affirmed, want: verdict.Valid},
		"affirmed, and packed again": {files: sign(), status: affirmed, change: repack, want: verdict.Valid},
		"affirmed, and another signs": {
			files:    sign(),
			status:   affirmed,
			change:   signAsHarbour,
			want:     verdict.Valid,
			findings: findingList{verdict.LaterSignature},
		},
		"affirmed, and signed again": {
			files:    sign(),
			status:   affirmed,
			change:   signAgain,
			want:     verdict.Indeterminate,
			findings: findingList{verdict.FileStatusNotStated},
		},
		"revoked": {
			files:    sign(),
			status:   revoked,
			want:     verdict.Invalid,
			findings: findingList{verdict.CredentialRevoked},
		},
		"revoked, and packed again": {
			files:    sign(),
			status:   revoked,
			change:   repack,
			want:     verdict.Invalid,
			findings: findingList{verdict.CredentialRevoked},
		},
		"revoked, and signed again": {
			files:    sign(),
			status:   revoked,
			change:   signAgain,
			want:     verdict.Invalid,
			findings: findingList{verdict.CredentialRevoked},
		},
		"a granted type": {files: sign("ZZLXDM", residence), status: affirmed, want: verdict.Valid},
		"another type": {
			files:    sign("ZZLXDM", "other"),
			status:   affirmed,
			want:     verdict.Indeterminate,
			findings: findingList{verdict.TypeNotGranted},
		},
		"an end that has passed": {
			files:    sign("有效期至", "20200101"),
			status:   affirmed,
			want:     verdict.Invalid,
			findings: findingList{verdict.Expired},
		},
		"unsigned data of its maker": {
			files:  ofdtest.Document("producer", "x").Sign(t, exceptEntryFile),
			status: affirmed,
			want:   verdict.Valid,
		},
		"an unsigned field of a licence": {
			files:    ofdtest.Document("持证主体", "x").Sign(t, exceptEntryFile),
			status:   affirmed,
			want:     verdict.Indeterminate,
			findings: findingList{verdict.ContentNotCovered},
		},
		"revoked, with an identifier typed in": {
			files:    ofdtest.Document().Sign(t, exceptEntryFile),
			status:   revoked,
			change:   replaceMetadata("ZZBS", "1"),
			want:     verdict.Invalid,
			findings: findingList{verdict.CredentialRevoked, verdict.ContentNotCovered},
		},
		"revoked, with an authority typed in": {
			files:    ofdtest.Document().Sign(t, exceptEntryFile),
			status:   revoked,
			change:   replaceMetadata("ZZBFJGDM", library),
			want:     verdict.Invalid,
			findings: findingList{verdict.CredentialRevoked, verdict.ContentNotCovered},
		},
		"affirmed, with an identifier typed in": {
			files:    ofdtest.Document().Sign(t, exceptEntryFile),
			status:   affirmed,
			change:   replaceMetadata("ZZBS", "1"),
			want:     verdict.Indeterminate,
			findings: findingList{verdict.ContentNotCovered},
		},
		"an identifier typed in before signed metadata": {
			files:    ofdtest.Document().WithFile("CustomDatas.xml", expiredMetadata).Sign(t, exceptEntryFile),
			status:   affirmed,
			change:   replaceMetadata("ZZBS", "1"),
			want:     verdict.Invalid,
			findings: findingList{verdict.Expired, verdict.ContentNotCovered},
		},
		"unsigned data beside a signed end": {
			files: ofdtest.Document("producer", "x").WithFile("CustomDatas.xml", expiredMetadata).
				Sign(t, exceptEntryFile),
			status:   affirmed,
			want:     verdict.Invalid,
			findings: findingList{verdict.Expired},
		},
	} {
		for _, coverage := range []list.Coverage{
			{Kind: list.CoverageNone},
			{Kind: list.CoverageLog, Since: grantedAt},
		} {
			t.Run(fmt.Sprintf("%s/coverage %s", name, coverage.Kind), func(t *testing.T) {
				w := newWorld(t)
				w.allowPDFs()
				w.policeAnchor().Formats = []string{ofd.Format}
				w.policeAnchor().StatusCoverage = coverage
				if row.status != noStatus {
					withAffirmation(police, rangeOfSignature(row.files, 0))(w)
				}

				if row.status == revoked {
					withFileStatus(police, rangeOfSignature(row.files, 0), revoked)(w)
				}

				files := row.files
				if row.change != nil {
					files = row.change(t, files)
				}

				v := w.judgeAndDisclose(files.Zip(t))
				if v.Result != row.want || !slices.Equal(findingsOf(v), row.findings) {
					t.Errorf("verdict = %s %v, want %s %v", v.Result, findingsOf(v), row.want, row.findings)
				}

				if slices.ContainsFunc(v.Credential.Fields, func(c verdict.Claim) bool { return c.Value == "x" }) {
					t.Errorf("face = %v, want no unsigned field", v.Credential.Fields)
				}
			})
		}
	}
}
