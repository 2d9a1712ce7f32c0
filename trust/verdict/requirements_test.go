package verdict_test

import (
	"slices"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// demanding applies the changes, and then makes the demands of r.
func demanding(r verdict.Request, changes ...func(*world)) func(*world) {
	return func(w *world) {
		for _, change := range changes {
			change(w)
		}

		w.q.Request = r
	}
}

// codeWithFields issues a code with these names and values.
func codeWithFields(face ...string) func(*world) {
	return func(w *world) {
		c := claims()
		c.Fields = nil
		for pair := range slices.Chunk(face, 2) {
			c.Fields = append(c.Fields, credential.Claim{Name: pair[0], Value: pair[1]})
		}

		w.c = w.issue(c, keys().policeKey)
	}
}

// fileWithFields seals an OFD file with these further names and values.
func fileWithFields(face ...string) func(*world) {
	return func(w *world) { w.sealed(func(x *sealing) { x.metadata = append(x.metadata, face...) }) }
}

var demandRows = func() []row {
	type request = verdict.Request
	const (
		good        = verdict.Valid
		open        = verdict.Indeterminate
		own         = "990000199001010017"
		other       = "990000199001010025"
		anotherType = "11990000000000001G002"
	)
	unmet := verdict.RequirementNotMet
	unsure := verdict.RequirementNotChecked
	person := codeWithFields("姓名", "张三", "公民身份号码", own)
	company := codeWithFields("持证主体", "示例公司", "姓名", "张三", "身份证号", own)
	file := fileWithFields("持证主体", "张三,李四", "持证主体代码", own+","+other)
	affirmed := shownPDF(statuslog.StatusValid, asIssued)
	return []row{
		{
			"all are met",
			demanding(request{
				HolderName:   new("张 三"),
				HolderNumber: new(own),
				NumberType:   "111",
				Type:         residence,
				Province:     string(shanghai),
			}, person),
			good,
			nil,
		},
		{"an empty name", demanding(request{HolderName: new("")}, person), open, codes{unsure}},
		{
			"a blank number",
			demanding(request{HolderName: new("张三"), HolderNumber: new(" ")}, person),
			open,
			codes{unsure},
		},
		{"another name", demanding(request{HolderName: new("李四")}, person), open, codes{unmet}},
		{"a namesake", demanding(request{HolderName: new("张三"), HolderNumber: new(other)}, person), open, codes{unmet}},
		{"another type", demanding(request{Type: anotherType}), open, codes{unmet}},
		{"another province", demanding(request{Province: string(zhejiang)}), open, codes{unmet}},
		{"a pattern", demanding(request{Pattern: "app"}), open, codes{unmet}},
		{
			"the code has no number",
			demanding(request{HolderName: new("张三"), HolderNumber: new(own)}),
			open,
			codes{unsure},
		},
		{"the code has no face", demanding(request{HolderName: new("张三")}, codeWithFields()), open, codes{unsure}},
		{"a masked name", demanding(request{HolderName: new("张*")}, codeWithFields("姓名", "张*")), open, codes{unsure}},
		{
			"two names",
			demanding(request{HolderName: new("张三")}, codeWithFields("持证主体", "张三", "CZZT", "李四", "姓名", "张三")),
			open,
			codes{unsure},
		},
		{"a company", demanding(request{HolderName: new("示例公司")}, company), good, nil},
		{"its representative's name", demanding(request{HolderName: new("张三")}, company), open, codes{unmet}},
		{"its representative's number", demanding(request{HolderNumber: new(own)}, company), open, codes{unsure}},
		{
			"a person's number beside the holder",
			demanding(request{HolderNumber: new(own)}, codeWithFields("持证主体", "张三", "姓名", "张三", "身份证号", own)),
			good,
			nil,
		},
		{
			"a file's co-owner",
			demanding(request{HolderName: new("李四"), HolderNumber: new(other), Type: residence}, file),
			good,
			codes{verdict.StatusNotPublished},
		},
		{
			"another's file of another type",
			demanding(request{HolderName: new("王五"), Type: anotherType}, file),
			open,
			codes{unmet, unmet, verdict.StatusNotPublished},
		},
		{
			"a bare file",
			demanding(request{HolderName: new("张三"), Type: residence}, affirmed),
			open,
			codes{unsure, unsure},
		},
		{
			"a revoked licence",
			demanding(request{HolderName: new("李四")}, func(w *world) { w.state(statuslog.StatusRevoked, issued) }),
			verdict.Invalid,
			codes{verdict.CredentialRevoked, unmet},
		},
		{
			"a forgery",
			demanding(request{HolderName: new("张三")}, func(w *world) { w.c.Signature[0] ^= 1 }),
			verdict.Invalid,
			codes{verdict.SignatureInvalid},
		},
	}
}()
