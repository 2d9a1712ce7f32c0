package verdict_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/copies"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
	"github.com/hutong-project/hutong/trust/verdict"
)

// signAsPolice signs all files but the signature list and the named ones.
func signAsPolice(t *testing.T, files ofdtest.Files, unsigned ...string) ofdtest.Files {
	return files.Sign(t, ofdtest.SignOptions{
		Value: ofdtest.Value{Form: ofdtest.FormMessage, Signer: policeSigner(), Time: issuedAt},
		ShouldCover: func(name string) bool {
			return name != ofdbuild.SignatureListFile && !slices.Contains(unsigned, name)
		},
	})
}

func newOFDWorld(t *testing.T) *world {
	w := newWorld(t)
	w.allowPDFs()
	w.policeAnchor().Formats = []string{ofd.Format}
	return w
}

// A provincial licence store writes a mining licence's expiry date only into a custom tag. Such a
// licence must not be valid after that date. 有效期至 means "valid until", and 有效期自 "valid from".
func TestTaggedDates(t *testing.T) {
	const (
		past    = "2026年05月31日"
		today   = "2026年06月01日"
		future  = "2044年02月01日"
		undated = trust.Time(0)
	)
	tagged := func(name, value string, metadata ...string) ofdtest.Files {
		return signAsPolice(t, ofdtest.Document(metadata...).WithTags(name, value))
	}

	unsignedTag := signAsPolice(t, ofdtest.Document().WithTags("有效期至", past), ofdtest.TagFile)
	expired := findingList{verdict.Expired}
	noExpiry := findingList{verdict.ExpiryNotStated}
	for name, row := range map[string]struct {
		files         ofdtest.Files
		affirmedUntil trust.Time
		result        verdict.Result
		findings      findingList
	}{
		"on its last day": {tagged("有效期至", today), undated, verdict.Valid, nil},
		"expired":         {tagged("有效期至", past), undated, verdict.Invalid, expired},
		"not yet valid": {
			tagged("有效期自", future),
			undated,
			verdict.Invalid,
			findingList{verdict.NotYetValid},
		},
		"a later date in the log":  {tagged("有效期至", past), certEnd, verdict.Invalid, expired},
		"an earlier one":           {tagged("有效期至", future), now - 1, verdict.Invalid, expired},
		"a later date in metadata": {tagged("有效期至", past, "有效期至", future), undated, verdict.Invalid, expired},
		"expired by metadata":      {tagged("有效期至", future, "有效期至", past), undated, verdict.Invalid, expired},
		"an incomplete date":       {tagged("有效期至", "2020年"), undated, verdict.Valid, noExpiry},
		"excessive tags":           {signAsPolice(t, costly.Tags(30_000)), undated, verdict.Valid, noExpiry},
		"no date anywhere":         {signAsPolice(t, ofdtest.Document()), undated, verdict.Valid, noExpiry},
		"a date only in the log":   {signAsPolice(t, ofdtest.Document()), certEnd, verdict.Valid, nil},
		"an unsigned tag": {
			unsignedTag, undated, verdict.Indeterminate,
			findingList{verdict.ContentNotCovered, verdict.ExpiryNotStated},
		},
		"covered by a second signature": {signAsPolice(t, unsignedTag), undated, verdict.Invalid, expired},
		"an unsigned part was added after the second signature": {
			signAsPolice(t, unsignedTag).WithFile("CustomTag.xml", []byte("<a/>")),
			undated, verdict.Invalid, findingList{verdict.Expired, verdict.ContentNotCovered},
		},
		"an unsigned part was added": {
			tagged("有效期至", past).WithFile("CustomTag.xml", []byte("<a/>")),
			undated, verdict.Invalid, findingList{verdict.Expired, verdict.ContentNotCovered},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newOFDWorld(t)
			withFileEvent(police, rangeOfSignature(row.files, 0), statuslog.Event{
				Kind:    statuslog.KindAffirmation,
				Status:  statuslog.StatusValid,
				Expires: row.affirmedUntil,
			})(w)

			file := row.files.Zip(t)
			undisclosed := w.newVerifier().judgeFile(file)
			v := w.judgeAndDisclose(file)
			if got := allFindingsOf(v); v.Result != row.result || !slices.Equal(got, row.findings) {
				t.Errorf("verdict = %s %v, want %s %v", v.Result, got, row.result, row.findings)
			}

			v.WithholdDisclosure()
			if !reflect.DeepEqual(v, undisclosed) {
				t.Errorf("withheld verdict = %+v, want that without disclosure, %+v", v, undisclosed)
			}
		})
	}
}

// A licence is permanent only if its file or its affirmation says so and neither has an expiry
// date. 有效期至 means "valid until", and 长期 "permanent".
func TestPermanentMustBeStated(t *testing.T) {
	const undated = 0

	const (
		permanent = "permanent"
		unknown   = "unknown"
		dated     = "dated"
	)
	bare := ofdtest.Document
	identifier := newCopyWorld(t, copies.OFD).cred.Identifier
	identified := func(metadata ...string) ofdtest.Files {
		return ofdtest.Document(append([]string{"证照标识", identifier}, metadata...)...)
	}

	for name, row := range map[string]struct {
		files        ofdtest.Files
		loggedExpiry trust.Time // of the affirmation, which counts only for a bare file
		want         string
	}{
		"an undated affirmation":     {bare(), undated, unknown},
		"a permanent affirmation":    {bare(), statuslog.NoExpiry, permanent},
		"a date in the file":         {bare("有效期至", "20440201"), statuslog.NoExpiry, dated},
		"a date in the log":          {bare("有效期至", "长期"), certEnd, dated},
		"an identifier and no date":  {identified(), undated, unknown},
		"a placeholder":              {identified("有效期至", "1900-01-01"), undated, unknown},
		"长期 in the metadata":         {identified("有效期至", "长期"), undated, permanent},
		"the year 9999":              {identified("有效期至", "99991231"), undated, permanent},
		"长期 in a tag":                {identified().WithTags("有效期至", "长期"), undated, permanent},
		"长期 and a tagged date":       {identified("有效期至", "长期").WithTags("有效期至", "20440201"), undated, dated},
		"a tag that is not readable": {identified().WithTags("有效期至", "二〇二三年十一月一日"), undated, unknown},
	} {
		t.Run(name, func(t *testing.T) {
			w := newOFDWorld(t)
			files := signAsPolice(t, row.files)
			withFileEvent(police, rangeOfSignature(files, 0), statuslog.Event{
				Kind:    statuslog.KindAffirmation,
				Status:  statuslog.StatusValid,
				Expires: row.loggedExpiry,
			})(w)

			v := w.judgeAndDisclose(files.Zip(t))
			var got []string
			for answer, isGiven := range map[string]bool{
				permanent: v.Credential.Permanent,
				unknown:   v.HasFinding(verdict.ExpiryNotStated),
				dated:     !v.Credential.Expires.IsZero(),
			} {
				if isGiven {
					got = append(got, answer)
				}
			}

			if v.Result != verdict.Valid || !slices.Equal(got, []string{row.want}) {
				t.Errorf("verdict = %s %v, %v, want valid and %s", v.Result, allFindingsOf(v), got, row.want)
			}
		})
	}
}

func TestTaggedDateWithoutTrustList(t *testing.T) {
	files := ofdtest.Document().WithTags("有效期至", "2026年05月31日")
	for name, signed := range map[string]ofdtest.Files{
		"covered by the first signature":  signAsPolice(t, files),
		"covered by the second signature": signAsPolice(t, signAsPolice(t, files, ofdtest.TagFile)),
	} {
		t.Run(name, func(t *testing.T) {
			c, err := ofd.Read(signed.Zip(t), nil)
			if v := verdict.JudgeStandalone(c, err, verdict.Input{Now: now}); v.Credential.Expires.IsZero() {
				t.Errorf("JudgeStandalone() = %v without an expiry date, want the tagged date", findingsOf(v))
			}
		})
	}
}

// An identifier, a type and a holder in an OFD's custom tags are disclosed if the file is intact,
// but the verdict does not rely on them.
func TestTagsAreOnlyShown(t *testing.T) {
	identifier := newCopyWorld(t, copies.OFD).cred.Identifier
	files := ofdtest.Document().WithTags("证照标识", identifier, "证照类型代码", residence, "持证主体", "示例商店")
	file := signAsPolice(t, files).Zip(t)

	w := newOFDWorld(t)
	v := w.judgeAndDisclose(file)
	c := v.Credential
	if !v.HasFinding(verdict.FileStatusNotStated) {
		t.Fatalf("findings = %v, want %s among them", findingsOf(v), verdict.FileStatusNotStated)
	}

	if c.HasIdentifier {
		t.Error("HasIdentifier = true, want false")
	}

	if c.Type != "" {
		t.Errorf("Type = %q, want none", c.Type)
	}

	if len(c.Tags) != 3 {
		t.Errorf("Tags = %v, want 3 tags", c.Tags)
	}

	w.input.HolderName = new("示例商店")
	if v := w.judgeAndDisclose(file); !v.HasFinding(verdict.RequirementNotChecked) {
		t.Errorf("with a required holder: verdict = %v, want that it was not compared", findingsOf(v))
	}

	altered := signAsPolice(t, files).Replace("Doc_0/PublicRes.xml", "<", " <")
	if v := w.judgeAndDisclose(altered.Zip(t)); v.Credential.Tags != nil {
		t.Errorf("an altered file discloses %v, want nothing", v.Credential.Tags)
	}
}

// The original's metadata says that it expires in 2099, but its tag says yesterday.
func TestCopiesKeepTaggedDates(t *testing.T) {
	c := newCopyWorld(t, copies.OFD)
	k := keys()
	seal := ofdtest.Seal{
		Version:   4,
		CreatedAt: grantedAt,
		NotBefore: grantedAt,
		NotAfter:  certEnd,
		Signers:   [][]byte{k.police},
		Maker:     ofdtest.Identity{Certificate: mustParseCert(k.second), Key: k.secondKey},
	}.Make(t)
	files := ofdtest.Document("证照标识", c.cred.Identifier, "有效期至", "20990101").WithTags("有效期至", "2026年05月31日")
	original := signAsPolice(t, files).Zip(t)
	for form, file := range makeCopyInEachForm(original, now, copies.Sealer{Key: k.policeKey, Seal: seal}) {
		t.Run(form, func(t *testing.T) {
			c := c.forSubtest(t)
			if v := c.judgeFile(file); !v.HasFinding(verdict.Expired) {
				t.Errorf("verdict = %s %v, want expired", v.Result, findingsOf(v))
			}
		})
	}
}
