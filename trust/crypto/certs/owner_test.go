package certs_test

import (
	"cmp"
	"strings"
	"testing"
)

func TestOwnerName(t *testing.T) {
	root := newRoot(t, caTemplate("Root", -1))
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
		var parts [][]byte
		for part := range strings.SplitSeq(subject, "/") {
			kind, value, _ := strings.Cut(part, "=")
			parts = append(
				parts,
				element(
					0x31,
					sequence(oid(2, 5, 4, map[string]int{"CN": 3, "O": 10}[kind]), element(12, []byte(value))),
				),
			)
		}

		made := craftedFrom(root, root.key)
		made.subject = sequence(parts...)
		c := parse(t, made.sign(t, root.key))
		if c.OwnerName() != want || c.DisplayName() != cmp.Or(want, c.SubjectText) {
			t.Errorf("OwnerName of %s = %q, displayed as %q, want %q", subject, c.OwnerName(), c.DisplayName(), want)
		}
	}
}
