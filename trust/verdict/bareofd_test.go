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

func TestOFDWithoutAnIdentifier(t *testing.T) {
	const (
		affirmed = statuslog.StatusValid
		revoked  = statuslog.StatusRevoked
	)
	signing := ofdtest.SignOptions{
		Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: policeHolder(), Time: issued},
	}
	sign := func(metadata ...string) ofdtest.Files { return ofdtest.Document(metadata...).Sign(t, signing) }
	withoutEntry := signing
	withoutEntry.ShouldCover = func(name string) bool { return name != "OFD.xml" && name != ofdbuild.SignatureListFile }
	ended := []byte(`<CustomDatas><CustomData Name="有效期至">20200101</CustomData></CustomDatas>`)
	repacked := func(_ *testing.T, f ofdtest.Files) ofdtest.Files {
		f = slices.Clone(f)
		slices.Reverse(f)
		return f.WithFile(ofdbuild.SignatureListFile, append(bytes.Clone(f.Data(ofdbuild.SignatureListFile)), '\n'))
	}

	again := func(t *testing.T, f ofdtest.Files) ofdtest.Files { return f.Sign(t, signing) }
	byHarbour := func(t *testing.T, f ofdtest.Files) ofdtest.Files {
		return f.Sign(t, ofdtest.SignOptions{
			Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: byHarbour().Value.Signer, Time: issued},
		})
	}

	typed := func(metadata ...string) func(*testing.T, ofdtest.Files) ofdtest.Files {
		return func(_ *testing.T, f ofdtest.Files) ofdtest.Files {
			return f.WithFile("OFD.xml", ofdtest.Document(metadata...).Data("OFD.xml"))
		}
	}

	for name, row := range map[string]struct {
		files  ofdtest.Files
		status statuslog.Status
		change func(*testing.T, ofdtest.Files) ofdtest.Files
		want   verdict.Result
		codes  codes
	}{
		"no statement": {
			sign(),
			0,
			nil,
			verdict.Indeterminate,
			codes{verdict.FileStatusNotStated},
		},
		"a placeholder as its identifier": {
			sign("ZZBS", "无", "ZZLXDM", residence),
			0,
			nil,
			verdict.Indeterminate,
			codes{verdict.FileStatusNotStated},
		},
		"affirmed":                   {sign(), affirmed, nil, verdict.Valid, nil},
		"affirmed, and packed again": {sign(), affirmed, repacked, verdict.Valid, nil},
		"affirmed, and another signs": {
			sign(),
			affirmed,
			byHarbour,
			verdict.Valid,
			codes{verdict.LaterSignature},
		},
		"affirmed, and signed again": {
			sign(),
			affirmed,
			again,
			verdict.Indeterminate,
			codes{verdict.FileStatusNotStated},
		},
		"revoked": {sign(), revoked, nil, verdict.Invalid, codes{verdict.CredentialRevoked}},
		"revoked, and packed again": {
			sign(),
			revoked,
			repacked,
			verdict.Invalid,
			codes{verdict.CredentialRevoked},
		},
		"revoked, and signed again": {
			sign(),
			revoked,
			again,
			verdict.Invalid,
			codes{verdict.CredentialRevoked},
		},
		"a granted type": {sign("ZZLXDM", residence), affirmed, nil, verdict.Valid, nil},
		"another type": {
			sign("ZZLXDM", "other"),
			affirmed,
			nil,
			verdict.Indeterminate,
			codes{verdict.TypeNotGranted},
		},
		"an end that has passed": {
			sign("有效期至", "20200101"),
			affirmed,
			nil,
			verdict.Invalid,
			codes{verdict.Expired},
		},
		"unsigned data of its maker": {
			ofdtest.Document("producer", "x").Sign(t, withoutEntry),
			affirmed,
			nil,
			verdict.Valid,
			nil,
		},
		"an unsigned field of a licence": {
			ofdtest.Document("持证主体", "x").Sign(t, withoutEntry),
			affirmed,
			nil,
			verdict.Indeterminate,
			codes{verdict.ContentNotCovered},
		},
		"revoked, with an identifier typed in": {
			ofdtest.Document().Sign(t, withoutEntry),
			revoked,
			typed("ZZBS", "1"),
			verdict.Invalid,
			codes{verdict.CredentialRevoked, verdict.ContentNotCovered},
		},
		"revoked, with an authority typed in": {
			ofdtest.Document().Sign(t, withoutEntry),
			revoked,
			typed("ZZBFJGDM", library),
			verdict.Invalid,
			codes{verdict.CredentialRevoked, verdict.ContentNotCovered},
		},
		"affirmed, with an identifier typed in": {
			ofdtest.Document().Sign(t, withoutEntry),
			affirmed,
			typed("ZZBS", "1"),
			verdict.Indeterminate,
			codes{verdict.ContentNotCovered},
		},
		"an identifier typed in before signed metadata": {
			ofdtest.Document().WithFile("CustomDatas.xml", ended).Sign(t, withoutEntry),
			affirmed,
			typed("ZZBS", "1"),
			verdict.Invalid,
			codes{verdict.Expired, verdict.ContentNotCovered},
		},
		"unsigned data beside a signed end": {
			ofdtest.Document("producer", "x").WithFile("CustomDatas.xml", ended).Sign(t, withoutEntry),
			affirmed,
			nil,
			verdict.Invalid,
			codes{verdict.Expired},
		},
	} {
		for _, coverage := range []list.Coverage{{Kind: list.CoverageNone}, {Kind: list.CoverageLog, Since: grant}} {
			t.Run(fmt.Sprintf("%s/coverage %s", name, coverage.Kind), func(t *testing.T) {
				w := newWorld(t)
				w.pdfWorld()
				w.police().Formats = []string{ofd.Format}
				w.police().StatusCoverage = coverage
				if row.status != 0 {
					affirms(police, rangeOfSignature(row.files, 0))(w)
				}

				if row.status == revoked {
					states(police, rangeOfSignature(row.files, 0), revoked)(w)
				}

				files := row.files
				if row.change != nil {
					files = row.change(t, files)
				}

				v := w.present(files.Zip(t))
				if v.Result != row.want || !slices.Equal(findingsOf(v), row.codes) {
					t.Errorf("verdict = %s %v, want %s %v", v.Result, findingsOf(v), row.want, row.codes)
				}

				if slices.ContainsFunc(v.Credential.Fields, func(c verdict.Claim) bool { return c.Value == "x" }) {
					t.Errorf("face = %v, want no unsigned field", v.Credential.Fields)
				}
			})
		}
	}
}
