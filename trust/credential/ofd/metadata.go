package ofd

import (
	"bytes"
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/eseal"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

// An Item is a raw metadata field. It is personal data and must not appear in logs, metrics or errors.
type Item struct{ Name, Value string }

// Metadata describes the credential (GB/T 36903-2018). It is untrusted until the caller has checked that a signature covers File.
type Metadata struct {
	File  string // path of the file that contains it
	Items []Item // all, in order

	TypeCode      string     // 证照类型代码; defaults to the code in the identifier
	Identifier    string     // 证照标识, unmodified; "" if absent
	AuthorityCode string     // 证照颁发机构代码; defaults to the code in the identifier
	Issued        trust.Time // 证照颁发日期, 00:00 in China; 0: not stated
	From          trust.Time // 有效期起始日期, its first second
	Until         trust.Time // 有效期截止日期, its last second; 0: not stated, or 长期
	CopyUntil     trust.Time // 加注件有效期截止日期, its last second; 0: not an annotated copy
	CopyCauses    []string   // 加注件制作事由, without repetitions
	Defects       []string   // identifier defects, contradictions and unreadable fields
}

// fieldNames maps Chinese, English and pinyin names to the fields that this package interprets.
var fieldNames = func() map[string]string {
	names := make(map[string]string)
	for field, list := range map[string]string{
		"type":       "证照类型代码 CertificateTypeCode ZZLXDM",
		"identifier": strings.Join(credential.IdentifierNames, " "),
		"authority":  "证照颁发机构代码 CertificateIssuingAuthorityCode ZZBFJGDM",
		"issued":     "证照颁发日期 CertificateIssuedDate ZZBFRQ",
		"from":       "证照有效期起始日期 有效期起始日期 CertificateEffectiveDate ZZYXQQSRQ",
		"until":      "证照有效期截止日期 有效期截止日期 CertificateExpiringDate ZZYXQJZRQ",
		"cause":      "加注件制作事由 CertificateCopyCause JZJZZSY",
		"copy":       "加注件有效期截止日期 加注件有效期截止时间 加注件有效期截止 CertificateCopyExpiringTime JZJYXQJZSJ",
	} {
		for _, name := range strings.Fields(list) {
			names[strings.ToLower(name)] = field
		}
	}
	return names
}()

// nameMarks removes separators, so that certificate_type_code matches CertificateTypeCode.
var nameMarks = strings.NewReplacer(" ", "", "\u3000", "", ":", "", "\uff1a", "", "_", "", "-", "")

// FieldKey returns the name of a field in lower case and without separators.
func FieldKey(name string) string { return nameMarks.Replace(strings.ToLower(name)) }

// appendItem appends e if it is a CustomData element. It accepts one vendor's misspelling.
func appendItem(items *[]Item, e *element) error {
	name := e.path[bytes.LastIndexByte(e.path, '/')+1:]
	if string(name) != "CustomData" && string(name) != "CuslomData" {
		return nil
	}
	if len(*items) == maxCustomData {
		return trust.Refuse(trust.TooLarge, "more than %d metadata fields", maxCustomData)
	}
	*items = append(*items, Item{strings.TrimSpace(e.attr("Name")), e.text})
	return nil
}

// sideFile matches the name of a separate metadata file.
var sideFile = regexp.MustCompile(`(?i)^cus[tl]omdatas?\.xml$`)

// readMetadata returns the metadata from the entry file, or else from a separate file. It returns nil if there is none.
func (p *Package) readMetadata(items []Item) *Metadata {
	m := &Metadata{File: entryFile, Items: items}
	for i := 0; i < len(p.entries) && len(items) == 0; i++ {
		e := p.entries[i]
		if !sideFile.MatchString(path.Base(e.path)) {
			continue
		}
		var side []Item
		nothing := func(*element) error { return nil }
		if scan(e.data, p.budget, "metadata", nothing, func(e *element) error { return appendItem(&side, e) }) != nil || len(side) == 0 {
			continue
		}
		if len(m.Items) > 0 { // the order of the files is unsigned, so it must not choose
			m.Defects = append(m.Defects, "metadata-contradiction: "+path.Base(e.path))
			break
		}
		m.File, m.Items = e.path, side
	}
	if len(m.Items) == 0 {
		return nil
	}
	m.readFields()
	return m
}

// MetadataOf interprets fields that come from elsewhere than an OFD file.
func MetadataOf(items []Item) *Metadata {
	m := &Metadata{Items: items}
	m.readFields()
	return m
}

func (m *Metadata) readFields() {
	values := make(map[string]string)
	for _, item := range m.Items {
		field := fieldNames[FieldKey(item.Name)]
		if field == "" || item.Value == "" {
			continue
		}
		if field == "cause" {
			if !isPlaceholder(item.Value) && !slices.Contains(m.CopyCauses, item.Value) {
				m.CopyCauses = append(m.CopyCauses, item.Value)
			}
			continue
		}
		if before, twice := values[field]; twice && before != item.Value {
			m.Defects = append(m.Defects, "metadata-contradiction: "+field)
			continue
		}
		values[field] = item.Value
	}
	m.TypeCode, m.AuthorityCode = values["type"], values["authority"]
	m.Issued = m.readDate(values, "issued", false)
	m.From = m.readDate(values, "from", false)
	m.Until = m.readDate(values, "until", true)
	m.CopyUntil = m.readDate(values, "copy", true)
	m.Identifier = values["identifier"]
	if m.Identifier == "" {
		return
	}
	licence, defects, err := identifier.ParseLicence(m.Identifier)
	for _, d := range defects {
		m.Defects = append(m.Defects, "identifier: "+string(d))
	}
	if err != nil && !slices.ContainsFunc(defects, hidesCodes) {
		// Only the check character, serial or version is wrong, as reported above. Type and issuer are still usable.
		pieces := strings.Split(m.Identifier, ".")
		licence.Type, licence.Issuer = pieces[5], pieces[6]
	} else if err != nil {
		return
	}
	m.TypeCode = m.reconcile("type", m.TypeCode, licence.Type, func(code string) bool { return len(code) == len(licence.Type) })
	m.AuthorityCode = m.reconcile("authority", m.AuthorityCode, licence.Issuer, func(code string) bool {
		_, err := identifier.ParseUSCC(code)
		return err == nil
	})
}

// isPlaceholder reports whether text is one of the values that templates write into an unused field.
func isPlaceholder(text string) bool {
	return slices.Contains([]string{"", "无", "/", "-", "--", "—", "null"}, strings.ToLower(text))
}

// hidesCodes reports whether the defect makes an identifier's type or issuer unreadable.
func hidesCodes(d identifier.Defect) bool {
	return d == identifier.NotAnIdentifier || d == identifier.WrongRoot || d == identifier.MalformedType || d == identifier.MalformedIssuer
}

// reconcile chooses between a stated code and the code in the identifier. Different codes are a contradiction only if both are
// well-formed. Real documents use local type codes, and identifiers with a region in place of the authority.
func (m *Metadata) reconcile(field, stated, inIdentifier string, sound func(string) bool) string {
	switch {
	case stated == "" || stated == inIdentifier:
		return inIdentifier
	case sound(stated) && sound(inIdentifier):
		m.Defects = append(m.Defects, "metadata-contradiction: "+field)
		return stated
	}
	m.Defects = append(m.Defects, "identifier: it names a different "+field)
	if sound(inIdentifier) {
		return inIdentifier
	}
	return stated
}

// holder identifies the document's holder. It returns the holder code, or else the identifier without its version, which copies and
// renewals share.
func (m *Metadata) holder() string {
	if m == nil {
		return ""
	}
	for _, item := range m.Items {
		switch FieldKey(item.Name) {
		case "持证主体代码", "certificateholdercode", "czztdm":
			return item.Value
		}
	}
	parts := strings.Split(m.Identifier, ".")
	return strings.Join(parts[:max(1, len(parts)-2)], ".")
}

// Contradicts reports whether a field that affects the verdict is contradictory or unreadable.
func (m *Metadata) Contradicts() bool {
	return slices.ContainsFunc(m.Defects, func(d string) bool { return strings.HasPrefix(d, "metadata-") })
}

// dateText matches a date with an optional time of day.
var dateText = regexp.MustCompile(`^(\d{4})[-/.年]?(\d{1,2})[-/.月]?(\d{1,2})日?(?:[ T]?(\d{2}):?(\d{2})(?::?(\d{2}))?(?:\.\d+)?)?$`)

// nullDate matches the days that databases write for "no date", with any time of day. Other old dates count as written.
var nullDate = regexp.MustCompile(`^(0000\D?0?0\D?0?0|(0001|1753|1900|1970)(0101|\D0?1\D0?1)|(1899|1969)\D?12\D?3[01])(\d{6})?(\D|$)`)

// readDate parses a date or time in China's time zone. If last is set, a date means the last second of that day.
func (m *Metadata) readDate(values map[string]string, field string, last bool) trust.Time {
	text := strings.TrimSpace(values[field])
	if isPlaceholder(text) || nullDate.MatchString(text) {
		return 0
	}
	switch strings.ToLower(text) {
	case "长期", "长期有效", "永久", "永久有效", "终身", "终身有效", "无固定期限", "l":
		return 0
	}
	unreadable := "metadata-unreadable: " + field
	if field == "issued" {
		unreadable = "unreadable: " + field // harmless: the verdict uses the signing time
	}
	parts := dateText.FindStringSubmatch(text)
	if parts == nil {
		if moment, zoned, ok := eseal.ParseTimeText(text); ok && zoned {
			return moment
		}
	}
	if parts == nil || len(parts[2])+len(parts[3]) < 4 && !strings.ContainsAny(text, "-/.年") {
		m.Defects = append(m.Defects, unreadable)
		return 0
	}
	layout, joined := "2006-1-2", parts[1]+"-"+parts[2]+"-"+parts[3]
	if parts[4] != "" {
		layout, joined = "2006-1-2 15:04:05", joined+" "+parts[4]+":"+parts[5]+":"+cmp.Or(parts[6], "00")
	}
	t, err := time.ParseInLocation(layout, joined, trust.China)
	if err != nil {
		m.Defects = append(m.Defects, unreadable)
		return 0
	}
	if t.Year() == 9999 {
		return 0 // a common way to write 长期
	}
	if last && parts[4] == "" {
		t = t.AddDate(0, 0, 1).Add(-time.Second)
	}
	return trust.TimeOf(t)
}
