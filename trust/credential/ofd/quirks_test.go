package ofd_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/adler32"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// padUntilDigestEndsInZero appends comments to a Signature.xml until its SM3 ends in a zero byte.
func padUntilDigestEndsInZero(xml []byte) []byte {
	for n := 0; ; n++ {
		longer := fmt.Appendf(nil, "%s<!-- %d -->", xml, n)
		if sum := sm3.Sum(longer); sum[len(sum)-1] == 0 {
			return longer
		}
	}
}

// Non-standard BIT STRINGs pass with a defect, even if a digest, signature or timestamp lost its
// trailing zeros.
func TestBitStrings(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	for _, form := range []string{ofdtest.FormV1, ofdtest.FormV4, ofdtest.FormV5} {
		for defect, bits := range map[string]ofdtest.BitEncoding{
			"bits-trimmed": ofdtest.BitsTrimmed,
			"bits-counted": ofdtest.BitsCounted,
		} {
			for _, raw := range []bool{false, true} {
				seal := ofdtest.Seal{
					Version:       sealVersionOf(form),
					Maker:         a.Maker,
					Signers:       [][]byte{a.Signer.Certificate.Raw},
					BitEncoding:   bits,
					RawSignature:  raw,
					EndInZeroByte: true,
				}
				v := ofdtest.Value{
					Form:          form,
					Signer:        a.Signer,
					Seal:          seal.Make(t),
					BitEncoding:   bits,
					RawSignature:  raw,
					EndInZeroByte: true,
				}
				options := ofdtest.SignOptions{Value: v, ModifyXML: padUntilDigestEndsInZero}
				file := ofdtest.Document().Sign(t, options).Zip(t)
				r := mustVerify(t, file, trustOnly(a))
				s := &r.Signatures[0]
				if r.Outcome() != sealcheck.Passed {
					t.Errorf("%s, raw %v: Outcome() = %v, want passed; checks %v", form, raw, r.Outcome(), s.Checks)
				}

				if !slices.Contains(s.Defects, defect) {
					t.Errorf("%s, raw %v: Defects = %v, want it to contain %v", form, raw, s.Defects, defect)
				}

				if !slices.Contains(s.Defects, "seal: "+defect) {
					t.Errorf("%s, raw %v: Defects = %v, want it to contain %v", form, raw, s.Defects, "seal: "+defect)
				}
			}
		}
	}
}

// A checksum or padding after a deflate stream passes with a defect. Longer data, and bytes that
// look like zip records, are rejected.
func TestChecksums(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	files := ofdtest.Document("ZZBH", "1").Sign(t, ofdtest.SignOptions{Value: newSignedValue(t, a, ofdtest.FormV4)})
	good := files.ZipWithChecksums(t)
	if r := mustVerify(t, good, trustOnly(a)); r.Outcome() != sealcheck.Passed {
		t.Errorf("Verify = %v, want passed: %+v", r.Outcome(), r.Signatures)
	}

	c, err := ofd.Read(good, nil)
	if err != nil || !slices.Contains(c.Defects, credential.Defect{Code: "ofd", Detail: "zip-checksum"}) {
		t.Errorf("Read = %+v, %v, want the defect zip-checksum", c, err)
	}

	for more, want := range map[string]bool{
		"\x00\x00":                 true,
		"size":                     true,
		string(make([]byte, 500)):  true,
		"<p>a page of its own</p>": false,
		"PK\x03\x04":               false,
		"PK\x07\x08":               false,
	} {
		if _, err := ofd.Open(files.ZipWithChecksums(t, []byte(more)...), nil); (err == nil) != want {
			t.Errorf("Open with %.30q after each checksum = %v, want it accepted: %v", more, err, want)
		}
	}

	_, err = ofd.Open(
		files.WithFile("a", bytesWithAdler32(binary.BigEndian.Uint32([]byte("PK\x03\x04")))).ZipWithChecksums(t),
		nil,
	)
	if err == nil {
		t.Error("Open passed a checksum that begins an entry")
	}
}

// bytesWithAdler32 returns bytes with this Adler-32: the sum of all bytes and one, and above it the
// sum of those sums.
func bytesWithAdler32(want uint32) []byte {
	low := want & 0xffff
	data := append(bytes.Repeat([]byte{0xff}, int(low-1)/0xff), byte((low-1)%0xff))
	for high := adler32.Checksum(data) >> 16; high != want>>16; high = (high + low) % 65521 {
		data = append(data, 0)
	}

	return data
}

func trustAllKeysInForce() credential.SealTrust {
	return credential.SealTrust{Now: ofdtest.Now, MaxClockSkew: 60, JudgeKey: ofdtest.AcceptWhileInForce}
}

func isSignedBy(h ofdtest.Identity) func(*credential.Credential) bool {
	return func(c *credential.Credential) bool { return c.Signer.KeyID() == h.Certificate.KeyID() }
}

// ofdtest.Quirks lists harmless deviations from the standard, and builds a signed document with
// each. The document verifies, and the deviation is reported as a defect and appears in
// docs/formats/ofd.md.
func TestQuirks(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	page, err := os.ReadFile("../../../docs/formats/ofd.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, quirk := range ofdtest.Quirks {
		t.Run(quirk.Name, func(t *testing.T) {
			c, err := ofd.Read(quirk.Document(t, a, "ZZBH", "1"), nil)
			if err != nil {
				t.Fatal(err)
			}

			c = c.WithLastIssuerSignature(isSignedBy(a.Signer))
			if !a.Signer.Certificate.Verify(certs.SM2, c.Message, c.Signature) {
				t.Error("the issuer's signature does not verify")
			}

			if found := c.SealedDocument.CheckSeals(trustAllKeysInForce()); len(found) > 0 {
				t.Errorf("CheckSeals = %+v, want nothing", found)
			}

			if !slices.Contains(c.Defects, credential.Defect{Code: "ofd", Detail: quirk.ReportedDefect}) {
				t.Errorf("defects %+v, want %q", c.Defects, quirk.ReportedDefect)
			}

			row := "| " + quirk.Name + " |"
			if !bytes.Contains(page, []byte(row)) || !bytes.Contains(page, []byte("`"+quirk.ReportedDefect+"`")) {
				t.Errorf("docs/formats/ofd.md has no row %q with `%s`", row, quirk.ReportedDefect)
			}
		})
	}
}

// Only a valid signature by the issuer over all displayed files makes up for gaps in an earlier
// signature. The document is signed, given a watermark that the first signature does not cover, and
// signed again.
func TestSignedAgain(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	other := a.Issue(
		t,
		certs.Template{CommonName: "Another Signer", NotBefore: ofdtest.NotBefore, NotAfter: ofdtest.NotAfter},
	)
	signOptions := func(by ofdtest.Identity) ofdtest.SignOptions {
		seal := ofdtest.Seal{Version: 4, Maker: a.Maker, Signers: [][]byte{by.Certificate.Raw}}
		return ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormV4, Signer: by, Seal: seal.Make(t)}}
	}

	for name, c := range map[string]struct {
		editSecondSigning func(*ofdtest.SignOptions)
		editAfterSigning  func(ofdtest.Files) ofdtest.Files
		want              []credential.SealCode
	}{
		"by the issuer": {want: nil},
		"by another signer": {
			editSecondSigning: func(s *ofdtest.SignOptions) { *s = signOptions(other) },
			want:              []credential.SealCode{credential.ContentNotCovered},
		},
		"without the new list": {
			editSecondSigning: func(s *ofdtest.SignOptions) {
				s.ShouldCover = func(n string) bool { return !strings.HasSuffix(n, "Annotations.xml") }
			},
			want: []credential.SealCode{credential.ContentNotCovered},
		},
		"and added to once more": {
			editAfterSigning: func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile("Doc_0/Annots/Page_1.xml", []byte("x"))
			},
			want: []credential.SealCode{credential.ContentNotCovered},
		},
		"with a page that was altered": {
			editAfterSigning: replaceInFile("Doc_0/Pages/Page_0/Content.xml", "证照", "改"),
			want:             []credential.SealCode{credential.ContentAltered},
		},
		"with the first one forged": {
			editAfterSigning: func(f ofdtest.Files) ofdtest.Files {
				return f.WithFile("Doc_0/Signs/Sign_0/SignedValue.dat", f.Data("Doc_0/Signs/Sign_1/SignedValue.dat"))
			},
			want: []credential.SealCode{credential.ContentAltered},
		},
	} {
		t.Run(name, func(t *testing.T) {
			again := signOptions(a.Signer)
			if c.editSecondSigning != nil {
				c.editSecondSigning(&again)
			}

			files := ofdtest.SignWithWatermark(t, ofdtest.Document("ZZBH", "1"), signOptions(a.Signer), again)
			if c.editAfterSigning != nil {
				files = c.editAfterSigning(files)
			}

			read, err := ofd.Read(files.Zip(t), nil)
			if err != nil {
				t.Fatal(err)
			}

			var got []credential.SealCode
			last := read.WithLastIssuerSignature(isSignedBy(a.Signer))
			for _, f := range last.SealedDocument.CheckSeals(trustAllKeysInForce()) {
				got = append(got, f.Code)
			}

			slices.Sort(got)
			if !slices.Equal(got, c.want) {
				t.Errorf("CheckSeals = %v, want %v", got, c.want)
			}
		})
	}
}
