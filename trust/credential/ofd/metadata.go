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
	"github.com/hutong-project/hutong/trust/credential/ofd/eseal"
	"github.com/hutong-project/hutong/trust/identifier"
)

// An Item is one line of metadata as carried. It is personal data: it never goes into logs, metrics or errors.
type Item struct{ Name, Value string }

// Metadata is what a file says about the credential (GB/T 36903-2018). Nothing in it is believed: whether a signature
// covers its file is asked separately.
type Metadata struct {
	File  string // the path of the file that it stands in
	Items []Item // all, in order

	TypeCode      string     // 证照类型代码, from the identifier where it is not stated
	Identifier    string     // 证照标识, as carried; "" where there is none
	AuthorityCode string     // 证照颁发机构代码, from the identifier where it is not stated
	Issued        trust.Time // 证照颁发日期, 00:00 in China; 0: not stated
	From          trust.Time // 有效期起始日期, its first second
	Until         trust.Time // 有效期截止日期, its last second; 0: not stated, or 长期
	CopyUntil     trust.Time // 加注件有效期截止日期, its last second; 0: no annotated copy
	Defects       []string   // an identifier's own by their code, and what contradicts itself or cannot be read
}

// The fields that mean something here, by the names under which they occur: Chinese, English, pinyin.
var fieldNames = func() map[string]string {
	names := make(map[string]string)
	for field, list := range map[string]string{
		"type":       "证照类型代码 CertificateTypeCode ZZLXDM",
		"identifier": "证照标识 电子证照标识 CertificateIdentifier ZZBS",
		"authority":  "证照颁发机构代码 CertificateIssuingAuthorityCode ZZBFJGDM",
		"issued":     "证照颁发日期 CertificateIssuedDate ZZBFRQ",
		"from":       "证照有效期起始日期 有效期起始日期 CertificateEffectiveDate ZZYXQQSRQ",
		"until":      "证照有效期截止日期 有效期截止日期 CertificateExpiringDate ZZYXQJZRQ",
		"copy":       "加注件有效期截止日期 加注件有效期截止 CertificateCopyExpiringTime JZJYXQJZSJ",
	} {
		for _, name := range strings.Fields(list) {
			names[strings.ToLower(name)] = field
		}
	}
	return names
}()

// nameMarks are left out of names: certificate_type_code is CertificateTypeCode.
var nameMarks = strings.NewReplacer(" ", "", "\u3000", "", ":", "", "\uff1a", "", "_", "", "-", "")

// appendItem appends what a CustomData element says, also where its name is misspelt as one vendor does.
func appendItem(items *[]Item, e *element) error {
	name := e.path[bytes.LastIndexByte(e.path, '/')+1:]
	if string(name) != "CustomData" && string(name) != "CuslomData" {
		return nil
	}
	if len(*items) == maxCustomData {
		return trust.Refuse(trust.TooLarge, "more than %d lines of metadata", maxCustomData)
	}
	*items = append(*items, Item{strings.TrimSpace(e.attr("Name")), e.text})
	return nil
}

// sideFile matches the name of a file of its own that metadata stands in.
var sideFile = regexp.MustCompile(`(?i)^cus[tl]omdatas?\.xml$`)

// readMetadata returns what the entry file says, or else a file of its own; nil where there is nothing.
func (p *Package) readMetadata(items []Item) *Metadata {
	m := &Metadata{File: entryFile, Items: items}
	for i := 0; i < len(p.entries) && len(m.Items) == 0; i++ {
		e := p.entries[i]
		if !sideFile.MatchString(path.Base(e.path)) {
			continue
		}
		var side []Item
		nothing := func(*element) error { return nil }
		if scan(e.data, p.budget, "metadata", nothing, func(e *element) error { return appendItem(&side, e) }) == nil {
			m.File, m.Items = e.path, side
		}
	}
	if len(m.Items) == 0 {
		return nil
	}
	m.readFields()
	return m
}

func (m *Metadata) readFields() {
	values := make(map[string]string)
	for _, item := range m.Items {
		field := fieldNames[nameMarks.Replace(strings.ToLower(item.Name))]
		if field == "" || item.Value == "" {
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
		// The check character, the serial or the version is wrong, which is told above; type and issuer are there all the same.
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

// hidesCodes reports whether an identifier with this defect names no type and issuer that could be read.
func hidesCodes(d identifier.Defect) bool {
	return d == identifier.NotAnIdentifier || d == identifier.WrongRoot || d == identifier.MalformedType || d == identifier.MalformedIssuer
}

// agree returns the code that the metadata states and the identifier holds. Where they differ they contradict each other, unless
// one of them is no sound code: identifiers with a region in place of the authority were given out, and local type codes.
func (m *Metadata) reconcile(field, stated, inIdentifier string, sound func(string) bool) string {
	switch {
	case stated == "" || stated == inIdentifier:
		return inIdentifier
	case sound(stated) && sound(inIdentifier):
		m.Defects = append(m.Defects, "metadata-contradiction: "+field)
		return stated
	}
	m.Defects = append(m.Defects, "identifier: it names the "+field+" otherwise")
	if sound(inIdentifier) {
		return inIdentifier
	}
	return stated
}

// holder returns what tells the holder of this document from those of others: the holder's code, else the identifier without its version,
// which copies and renewals have in common.
func (m *Metadata) holder() string {
	if m == nil {
		return ""
	}
	for _, item := range m.Items {
		switch nameMarks.Replace(strings.ToLower(item.Name)) {
		case "持证主体代码", "certificateholdercode", "czztdm":
			return item.Value
		}
	}
	parts := strings.Split(m.Identifier, ".")
	return strings.Join(parts[:max(1, len(parts)-2)], ".")
}

// Contradicts reports whether the metadata says two things about what a decision rests on.
func (m *Metadata) Contradicts() bool {
	return slices.ContainsFunc(m.Defects, func(d string) bool { return strings.HasPrefix(d, "metadata-") })
}

// dateText matches a day, or a moment whose time of day is kept.
var dateText = regexp.MustCompile(`^(\d{4})[-/.年]?(\d{1,2})[-/.月]?(\d{1,2})日?(?:[ T]?(\d{2}):?(\d{2})(?::?(\d{2}))?(?:\.\d+)?)?$`)

// readDate reads a day of China, or a moment there. last asks for the last second of a day.
func (m *Metadata) readDate(values map[string]string, field string, last bool) trust.Time {
	text := strings.TrimSpace(values[field])
	switch text {
	case "", "长期", "长期有效", "永久", "永久有效", "终身", "终身有效", "无", "无固定期限", "L", "/", "-", "--", "—", "null":
		return 0
	}
	unreadable := "metadata-unreadable: " + field
	if field == "issued" {
		unreadable = "unreadable: " + field // no decision rests on it: the signature has a time of its own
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
