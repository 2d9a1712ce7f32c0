package ofd_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/fields"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdbuild"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
)

const taggedRoot = "Doc_0/Document.xml"

// describeTagsAndAssertNoCharge returns a file's tagged fields, followed by the dates that count.
// It fails the test if reading the tags is charged to the request's budget.
func describeTagsAndAssertNoCharge(t *testing.T, file []byte) string {
	t.Helper()
	b := budget.New(budget.Second, nil)
	c, err := ofd.Read(file, b)
	if err != nil {
		t.Fatalf("Read = %v, want a credential whatever its tags are", err)
	}

	workLeft := b.Remaining()
	var parts []string
	if c.Tags != nil {
		for _, claim := range c.Tags.Fields() {
			parts = append(parts, claim.Name+"="+claim.Value)
		}
	}

	start, expires := c.Period()
	if !start.IsZero() {
		parts = append(parts, "from "+start.Std().In(trust.ChinaZone).Format(time.DateTime))
	}

	if !expires.IsZero() {
		parts = append(parts, "until "+expires.Std().In(trust.ChinaZone).Format(time.DateTime))
	}

	if b.Remaining() != workLeft {
		t.Errorf("the tags took %d from the request's budget, want 0", workLeft-b.Remaining())
	}

	return strings.Join(parts, ", ")
}

// Tags name the text objects on a page that hold fields, such as 证号 (number) and 有效期至 (expiry).
// Each case signs and reads a file. The result lists its fields as name=value, followed by the
// validity period derived from them ("from", "until"). Unsigned files neither supply nor hide tags.
// Provincial licence stores state dates only in tags, repeat a name for year, month and day, and
// write an empty namespace prefix. Tax invoices (schema e-invoice/2019, version 1.0) nest fields in
// groups.
func TestFieldsAndDatesAreReadFromSignedTags(t *testing.T) {
	const (
		page      = ofdbuild.PageFile
		tagFile   = ofdtest.TagFile
		listEnd   = "</ofd:CustomTags>"
		reference = `<ofd:ObjectRef PageRef="1">7001</ofd:ObjectRef>`
		twin      = `<TextObject ID="7003"><TextCode>02日</TextCode></TextObject>`
		until     = "until 2031-04-01 23:59:59"
		all       = "证号=A, 有效期至=2031年04月01日, " + until
	)
	signOptions := ofdtest.SignOptions{Value: newSignedValue(t, ofdtest.NewAuthority(t, ""), ofdtest.FormMessage)}

	// tagged takes names and values. Each value becomes a text object, or several if it contains
	// "|", with IDs from 7001. The page already has the text 证照.
	tagged := ofdtest.Document().WithTags
	permit := tagged("证号", "A", "有效期至", "2031年04月|01日")
	permitAlsoListing := func(file string) ofdtest.Files {
		entry := "<CustomTag><FileLoc>" + file + "</FileLoc></CustomTag>"
		return permit.Replace(ofdtest.TagListFile, listEnd, entry+listEnd)
	}

	for name, row := range map[string]struct {
		files ofdtest.Files
		want  string
	}{
		"no tags":         {ofdtest.Document(), ""},
		"a permit":        {permit, all},
		"a start":         {tagged("有效期自", "20260101"), "有效期自=20260101, from 2026-01-01 00:00:00"},
		"a spaced date":   {tagged("有效期至", `2031 年\0x00204 月 1 日`), "有效期至=2031 年 4 月 1 日, " + until},
		"a partial date":  {tagged("有效期至", "2031年04月"), "有效期至=2031年04月"},
		"permanent":       {tagged("有效期至", "长期"), "有效期至=长期"},
		"a duration":      {tagged("有效期限", "20310401"), "有效期限=20310401"},
		"a repeated name": {tagged("有效期至", "20310401", "有效期至", "20320401"), ""},
		// A licence of 2022-11-10 lists the parts of that date as 2022, 10 and 11.
		"a date in parts": {tagged("颁发日期", "2022", "颁发日期", "10", "证号", "A", "颁发日期", "11"), "证号=A"},
		"equal repetitions": {
			tagged("jzyxq", "20310401", "jzyxq", "20310401"),
			"jzyxq=20310401, " + until,
		},
		"a start in pinyin": {tagged("ksyxq", "20260101"), "ksyxq=20260101, from 2026-01-01 00:00:00"},
		"two names":         {tagged("有效期止", "20310401", "有效期至", "20320401"), "有效期止=20310401, 有效期至=20320401, " + until},
		"an empty prefix":   {tagged(":证号", "A"), "证号=A"},
		"a CDATA section":   {tagged("证号", "<![CDATA[</ofd:TextObject>]]>&amp;"), "证号=</ofd:TextObject>&"},
		"two text codes":    {tagged("证号", "A\n</ofd:TextCode><ofd:TextCode>B"), "证号=AB"},
		"single quotes":     {permit.Replace(page, `ID="7003"`, "ID = '7003'"), all},
		"a comment":         {permit.Replace(page, "证照", "<!--"+twin+"-->"), all},
		"an empty object":   {permit.Replace(page, "证照", "<Layer><TextObject/></Layer>"), all},
		"a group":           {permit.Replace(tagFile, "<证号>", "<G><证号>").Replace(tagFile, "</证号>", "</证号></G>"), all},
		"a dangling ID":     {permit.Replace(tagFile, "7003", "9"), "证号=A"},
		"a dangling page":   {permit.Replace(tagFile, `"1">7003`, `"2">7003`), "证号=A"},
		"a duplicate ID":    {permit.Replace(page, "证照", twin), "证号=A"},
		"a duplicate page":  {permit.Replace(taggedRoot, "<ofd:Pages>", `<ofd:Pages><Page ID="1"/>`), ""},
		"references out of order and duplicated": {
			tagged("证号", "A|B").Replace(tagFile, "</证号>", reference+"</证号>"),
			"证号=ABA",
		},
		"a page in GBK": {
			tagged("证号", "\xd6\xd0").
				Replace(page, "证照", "").
				Replace(page, "<", `<?xml version="1.0" encoding="GBK"?><`),
			"证号=中",
		},
		"a tag file in GBK": {
			tagged("\xd3\xd0\xd0\xa7\xc6\xda\xd6\xc1", "20310401").
				Replace(tagFile, "<", `<?xml version="1.0" encoding="GBK"?><`),
			"有效期至=20310401, " + until,
		},
		"a tag file listed twice":     {permitAlsoListing("./CustomTag.xml"), all},
		"a missing second tag file":   {permitAlsoListing("2.xml"), all},
		"a malformed second tag file": {permitAlsoListing("2.xml").WithFile("Doc_0/Tags/2.xml", []byte("<")), all},
		"a malformed tag file":        {permit.Replace(tagFile, "</:params>", ""), ""},
		"a malformed list":            {permit.Replace(ofdtest.TagListFile, listEnd, ""), ""},
		"a malformed object":          {permit.Replace(page, "01日", "01日<a>"), ""},
		"too long a value":            {tagged("证号", "A", "备注", strings.Repeat("x", 4097)), "证号=A"},
		"too many fields":             {tagged(slices.Repeat([]string{"a"}, 2*2049)...), ""},
		"too many references":         {costly.Tags(30_000), ""},
		"too much text to show": {
			tagged("a", strings.Repeat("x", 4000), "有效期至", "20310401").
				Replace(tagFile, "<a>", strings.Repeat("<b>"+reference+"</b>", 200)+"<a>"),
			until,
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := describeTagsAndAssertNoCharge(t, zipUncompressed(row.files.Sign(t, signOptions)))
			if got != row.want {
				t.Errorf("tags = %.200q, want %q", got, row.want)
			}
		})
	}

	signWithout := func(files ofdtest.Files, unsigned string) ofdtest.Files {
		partial := signOptions
		partial.ShouldCover = func(name string) bool { return name != unsigned && name != ofdbuild.SignatureListFile }
		return files.Sign(t, partial)
	}

	for _, file := range []string{taggedRoot, ofdtest.TagListFile, tagFile, page} {
		t.Run("unsigned or altered "+file, func(t *testing.T) {
			altered := permit.Sign(t, signOptions).Replace(file, "<", " <")
			unsigned := signWithout(permit, file)
			if got := describeTagsAndAssertNoCharge(t, zipUncompressed(unsigned)); got != "" {
				t.Errorf("tags of the unsigned file = %q, want none", got)
			}

			if got := describeTagsAndAssertNoCharge(t, zipUncompressed(altered)); got != "" {
				t.Errorf("tags of the altered file = %q, want none", got)
			}
		})
	}

	t.Run("an unsigned choice among signed roots", func(t *testing.T) {
		files := signWithout(permit.WithFile("Doc_0/Other.xml", permit.Data(taggedRoot)), "OFD.xml")
		if got := describeTagsAndAssertNoCharge(t, zipUncompressed(files)); got != "" {
			t.Errorf("tags = %q, want none", got)
		}
	})

	signed := signWithout(permitAlsoListing("2.xml"), "OFD.xml")
	withRoot := signed.WithFile("Other.xml", []byte("<Document/>"))
	for name, files := range map[string]ofdtest.Files{
		"nothing":                 signed,
		"an ambiguous tag file":   signed.WithFile("CustomTag.xml", []byte("<a/>")),
		"an ambiguous list":       signed.WithFile("Tags/CustomTags.xml", []byte("<CustomTags/>")),
		"an ambiguous page":       signed.WithFile("Pages/Page_0/Content.xml", []byte("<Page/>")),
		"a repetition of the tag": signed.WithFile("Doc_0/Tags/2.xml", permit.Data(tagFile)),
		"a different root":        withRoot.Replace("OFD.xml", taggedRoot, "Other.xml"),
		"a second document": withRoot.Replace("OFD.xml", "</ofd:OFD>",
			"<DocBody><DocRoot>Other.xml</DocRoot></DocBody></ofd:OFD>"),
		"the tag file as a signature": signed.Replace(ofdbuild.SignatureListFile, "</ofd:Signatures>",
			fmt.Sprintf(`<Signature ID="9" BaseLoc="/%s"/></ofd:Signatures>`, tagFile)),
	} {
		t.Run("the holder adds "+name, func(t *testing.T) {
			if got := describeTagsAndAssertNoCharge(t, zipUncompressed(files)); got != all {
				t.Errorf("tags = %q, want %q", got, all)
			}
		})
	}
}

// No signed tag makes a file unreadable or supplies a claim, and a date that counts is also shown.
func FuzzTags(f *testing.F) {
	signOptions := ofdtest.SignOptions{Value: newSignedValue(f, ofdtest.NewAuthority(f, ""), ofdtest.FormMessage)}
	files := ofdtest.Document().WithTags("证照标识", "<![CDATA[1]]><!---->", "有效期至", "2031年04月|01日")
	names := []string{taggedRoot, ofdtest.TagListFile, ofdtest.TagFile, ofdbuild.PageFile}
	for i, name := range names {
		f.Add(uint8(i), files.Data(name))
	}

	f.Fuzz(func(t *testing.T, which uint8, data []byte) {
		changed := files.WithFile(names[int(which)%len(names)], data)
		c, err := ofd.Read(zipUncompressed(changed.Sign(t, signOptions)), nil)
		if err != nil {
			t.Fatal(err)
		}

		if c.Identifier != "" || len(c.Fields) > 0 {
			t.Errorf("identifier %q and face %v, want none", c.Identifier, c.Fields)
		}

		if c.Tags == nil {
			return
		}

		shown := c.Tags.Fields()
		isExpiry := func(claim credential.Claim) bool { return fields.Lookup(claim.Name) == fields.ExpiryDate }
		if _, expires := c.Period(); !expires.IsZero() && len(shown) > 0 && !slices.ContainsFunc(shown, isExpiry) {
			t.Errorf("the file expires at %s, but its fields are %v", expires, shown)
		}
	})
}
