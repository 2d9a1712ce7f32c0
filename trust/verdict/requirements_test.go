package verdict_test

import (
	"slices"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// withRequest applies the changes, and then sets the request to r.
func withRequest(r verdict.Request, changes ...func(*world)) func(*world) {
	return func(w *world) {
		for _, change := range changes {
			change(w)
		}

		w.input.Request = r
	}
}

// codeWithFields issues a code with these names and values.
func codeWithFields(fields ...string) func(*world) {
	return func(w *world) {
		c := defaultClaims()
		c.Fields = nil
		for pair := range slices.Chunk(fields, 2) {
			c.Fields = append(c.Fields, credential.Claim{Name: pair[0], Value: pair[1]})
		}

		w.cred = w.issueCode(c, keys().policeKey)
	}
}

// fileWithFields seals an OFD file with these further names and values.
func fileWithFields(fields ...string) func(*world) {
	return func(w *world) { w.useSealedOFD(func(x *ofdOptions) { x.metadata = append(x.metadata, fields...) }) }
}

var requirementRows = func() []verdictCase {
	type request = verdict.Request
	const (
		valid         = verdict.Valid
		indeterminate = verdict.Indeterminate
		holderID      = "990000199001010017"
		otherID       = "990000199001010025"
		anotherType   = "11990000000000001G002"
	)
	unmet := verdict.RequirementNotMet
	unchecked := verdict.RequirementNotChecked
	person := codeWithFields("姓名", "张三", "公民身份号码", holderID)
	company := codeWithFields("持证主体", "示例公司", "姓名", "张三", "身份证号", holderID)
	file := fileWithFields("持证主体", "张三,李四", "持证主体代码", holderID+","+otherID)
	affirmed := withPDF(statuslog.StatusValid, asIssued)
	return []verdictCase{
		{
			"all are met",
			withRequest(request{
				HolderName:   new("张 三"),
				HolderNumber: new(holderID),
				NumberType:   "111",
				Type:         residence,
				Province:     string(shanghai),
			}, person),
			valid,
			nil,
		},
		{
			"the person has the holder's number",
			withRequest(request{HolderName: new("张三")},
				codeWithFields("持证主体代码", holderID, "姓名", "张三", "身份证号", holderID)),
			valid,
			nil,
		},
		{"an empty name", withRequest(request{HolderName: new("")}, person), indeterminate, findingList{unchecked}},
		{
			"a blank number",
			withRequest(request{HolderName: new("张三"), HolderNumber: new(" ")}, person),
			indeterminate,
			findingList{unchecked},
		},
		{"another name", withRequest(request{HolderName: new("李四")}, person), indeterminate, findingList{unmet}},
		{
			"a namesake",
			withRequest(request{HolderName: new("张三"), HolderNumber: new(otherID)}, person),
			indeterminate,
			findingList{unmet},
		},
		{"another type", withRequest(request{Type: anotherType}), indeterminate, findingList{unmet}},
		{"another province", withRequest(request{Province: string(zhejiang)}), indeterminate, findingList{unmet}},
		{"a pattern", withRequest(request{Pattern: "app"}), indeterminate, findingList{unmet}},
		{
			"the code has no number",
			withRequest(request{HolderName: new("张三"), HolderNumber: new(holderID)}),
			indeterminate,
			findingList{unchecked},
		},
		{
			"the code has no face",
			withRequest(request{HolderName: new("张三")}, codeWithFields()),
			indeterminate,
			findingList{unchecked},
		},
		{
			"a masked name",
			withRequest(request{HolderName: new("张*")}, codeWithFields("姓名", "张*")),
			indeterminate,
			findingList{unchecked},
		},
		{
			"two names",
			withRequest(request{HolderName: new("张三")}, codeWithFields("持证主体", "张三", "CZZT", "李四", "姓名", "张三")),
			indeterminate,
			findingList{unchecked},
		},
		{"a company", withRequest(request{HolderName: new("示例公司")}, company), valid, nil},
		{
			"its representative's name",
			withRequest(request{HolderName: new("张三")}, company),
			indeterminate,
			findingList{unmet},
		},
		{
			"its representative's number",
			withRequest(request{HolderNumber: new(holderID)}, company),
			indeterminate,
			findingList{unchecked},
		},
		{
			"a person's number beside the holder",
			withRequest(
				request{HolderNumber: new(holderID)},
				codeWithFields("持证主体", "张三", "姓名", "张三", "身份证号", holderID),
			),
			valid,
			nil,
		},
		{
			"a file's co-owner",
			withRequest(request{HolderName: new("李四"), HolderNumber: new(otherID), Type: residence}, file),
			valid,
			findingList{verdict.StatusNotPublished},
		},
		{
			"another's file of another type",
			withRequest(request{HolderName: new("王五"), Type: anotherType}, file),
			indeterminate,
			findingList{unmet, unmet, verdict.StatusNotPublished},
		},
		{
			"a bare file",
			withRequest(request{HolderName: new("张三"), Type: residence}, affirmed),
			indeterminate,
			findingList{unchecked, unchecked},
		},
		{
			"a revoked licence",
			withRequest(request{HolderName: new("李四")}, func(w *world) {
				w.logStatus(statuslog.StatusRevoked, issuedAt)
			}),
			verdict.Invalid,
			findingList{verdict.CredentialRevoked, unmet},
		},
		{
			"a forgery",
			withRequest(request{HolderName: new("张三")}, func(w *world) { w.cred.Signature[0] ^= 1 }),
			verdict.Invalid,
			findingList{verdict.SignatureInvalid},
		},
	}
}()
