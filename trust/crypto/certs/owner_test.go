package certs_test

import (
	"cmp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// OwnerName picks the most specific readable name in a subject, without codes and identity numbers.
// If there is none, DisplayName falls back to the whole subject.
func TestOwnerName(t *testing.T) {
	for subject, want := range map[string]string{ // in encoded order
		"O=示例市政府/CN=示例第1局(印章)":                              "示例第1局(印章)",
		"CN=示例局/CN=示例分局":                                    "示例分局",
		"O=Example/CN=Example Co., Ltd.":                    "Example Co., Ltd.",
		"O=Example/CN=OCA1":                                 "OCA1",
		"CN=示例局/CN=CN":                                      "示例局",
		"CN=110000ZJ000001/O=11110000700000044N示例专利局/CN=CN": "示例专利局",
		"O=示例专利局/CN=110000ZJ54D230":                         "示例专利局",
		"O=Example CA/CN=041@N91310000MA1FL0000X@示例公司@1":    "示例公司",
		"CN=示例局（11110000700000044N）":                        "示例局",
		"CN=张三 11010519491231002X":                          "张三",
		"CN=110000ZJ54D230/CN=CN":                           "",
		"O=042/CN=ZJ0001":                                   "",
		"CN=7fab03c9def1":                                   "",
	} {
		c := certificateWithSubject(t, subject)
		if c.OwnerName() != want || c.DisplayName() != cmp.Or(want, c.SubjectText) {
			t.Errorf("OwnerName of %s = %q, displayed as %q, want %q", subject, c.OwnerName(), c.DisplayName(), want)
		}
	}
}

// InstitutionName prefers the organization to a common name that is a host or a person, unless the
// organization is a CA or a code.
func TestInstitutionName(t *testing.T) {
	for subject, want := range map[string]string{
		"O=示例省财政厅/CN=seal01.example":             "示例省财政厅",
		"O=示例省财政厅/CN=office.example":             "示例省财政厅",
		"O=XYZ/CN=示例作品登记专用章":                     "示例作品登记专用章",
		"O=示例省财政厅/CN=行政审批专用章":                    "示例省财政厅",
		"O=示例出版社/CN=李文章":                         "示例出版社",
		"O=示例大学/CN=张三":                           "示例大学",
		"O=Example University/CN=San Zhang":      "Example University",
		"O=示例市政府/CN=示例市公安局":                      "示例市公安局",
		"O=示例发票平台/CN=示例市税务局监制章":                  "示例市税务局监制章",
		"O=Example OCA1/CN=张三":                   "张三",
		"O=91310000MA1FL0000X/CN=seal01.example": "seal01.example",
		"O=042/CN=ZJ0001":                        "",
	} {
		if got := certificateWithSubject(t, subject).InstitutionName(); got != want {
			t.Errorf("InstitutionName of %s = %q, want %q", subject, got, want)
		}
	}
}

// certificateWithSubject returns a certificate for a subject such as "O=Example/CN=Name".
func certificateWithSubject(t *testing.T, subject string) *certs.Certificate {
	var rdns [][]byte
	for rdn := range strings.SplitSeq(subject, "/") {
		attribute, value, _ := strings.Cut(rdn, "=")
		attributeOID := oid(2, 5, 4, map[string]int{"CN": 3, "O": 10}[attribute])
		rdns = append(rdns, element(tagSet, sequence(attributeOID, element(tagUTF8String, []byte(value)))))
	}

	root := newRoot(t, caTemplate("Root", anyPathLen))
	template := newCertDraft(root, root.key)
	template.subject = sequence(rdns...)
	return mustParse(t, template.sign(t, root.key))
}
