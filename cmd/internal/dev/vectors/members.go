package main

import "github.com/hutong-project/hutong/trust"

// frozenMemberVectors covers the six members of lists whose forms are specified in docs/formats.
func frozenMemberVectors() []definition {
	const (
		catalogue = `[{"code":"A","nameZh":"示例证","definedBy":"示例部"}]`
		pattern   = `{"id":"app","name":"示例码","start":"APP:","minLength":8,"maxLength":8,"alphabet":"hex","kind":"live"}`
	)
	nationalMembers := combine(
		set("catalogue", literal(catalogue)),
		set("outsideCodes", literal(`[{"pattern":`+pattern+`,"app":"示例"}]`)),
		setEntry("codeStarts", literal(`[{"start":"https://code.example.cn/","kind":"live"}]`)),
	)
	listMembers := combine(
		set("codes", literal("["+pattern+"]")),
		set("counter", literal(`[{"type":"A","fields":["准驾车型"]}]`)),
		setAnchor("crls", []string{"http://crl.example.cn/1.crl", "LDAP://crl.example.cn/CN=crl1, C=CN?x"}),
	)

	return []definition{
		firstNational(accepted, "N1-frozen-members", "A list has catalogue, outsideCodes and codeStarts.",
			nationalMembers),
		firstNational(malformed, "N1-catalogue", "A name in the catalogue contains an angle bracket.",
			nationalMembers, set("catalogue.0.nameZh", "a<b")),
		firstNational(malformed, "N1-outside-codes", "A pattern in outsideCodes has an unknown alphabet.",
			nationalMembers, set("outsideCodes.0.pattern.alphabet", "octal")),
		firstNational(malformed, "N1-code-starts", "An address in codeStarts has no slash after its host.",
			nationalMembers, setEntry("codeStarts.0.start", "https://code.example.cn")),
		firstList(accepted, "T1-frozen-members", "A list has codes, counter and crls.", listMembers),
		firstList(malformed, "T1-codes", "The id of a pattern has an upper-case letter.",
			listMembers, set("codes.0.id", "App")),
		firstList(trust.Contradiction, "T1-code-lengths", "The minLength of a pattern exceeds its maxLength.",
			listMembers, set("codes.0.minLength", 9)),
		firstList(malformed, "T1-counter", "The counter's fields include the identifier.",
			listMembers, set("counter.0.fields.1", "证照标识")),
		firstList(malformed, "T1-crls", "A CRL address has the scheme ftp.",
			listMembers, setAnchor("crls.0", "ftp://crl.example.cn/1.crl")),
	}
}
