package sharing

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
)

func result(code dialect.Code) dialect.Object {
	return dialect.Object{"result": strconv.Itoa(code.Number), "message": code.Words}
}

// compare compares the fields in a member with the store's. The result is 0 only for equal data of
// a licence known to be in force.
func compare(x *exchange, member, credentialType string) (any, error) {
	q := x.query(query.Compare)
	stated := x.in.Object(x.take(member))
	x.refuseBlankHolder(stated)

	fields := x.in.Fields(stated)
	x.require(member, len(fields) > 0)
	q.Fields = fields
	q.Identifier = fields[dialect.Identifier]
	q.Type = cmp.Or(credentialType, fields[dialect.TypeCode])
	q.Holder = dialect.HolderIn(fields)
	if licence, _, err := identifier.ParseLicence(q.Identifier); err == nil && q.Type != "" && q.Type != licence.Type {
		return result(dialect.Matches[query.Different][x.dialect]), x.check()
	}

	a, err := x.ask(q)
	code := dialect.Matches[query.CannotTell][x.dialect]
	ended, barred := dialect.NotInForce[a.Status]
	switch {
	case a.Outcome == query.NotFound:
		code = dialect.Matches[query.NoRecord][x.dialect]
	case a.Reason == "incomplete":
	case err != nil:
		return nil, err
	case a.Match == query.Same:
		code.Words = "信息正确，证照状态无法确认"
		code = cmp.Or(dialect.Same[a.Status][x.dialect], code)
	case a.Match == query.CannotTell && barred: // results 1 to 3 would claim that the data is right
		code.Words = "信息无法比对，证照" + ended[x.dialect].Words
	default:
		code = cmp.Or(dialect.Matches[a.Match][x.dialect], code)
	}

	return result(code), nil
}

// verifyFile judges the file in a member. The message ends with the verdict's result and reason
// codes in brackets.
func verifyFile(x *exchange, member string) (any, error) {
	file := x.in.File(x.required(member))
	request := x.demands(verdict.Request{Credential: string(file), Disclose: true, CauseOnly: true})
	if err := x.check(); err != nil {
		return nil, err
	}

	v, err := x.resources.Verify(x.r.Context(), x.client.Authority, request)
	if err != nil {
		return nil, err
	}

	code := fileResult(v)[x.dialect]
	summary := string(v.Result)
	for _, r := range v.Reasons {
		code.Words += "；" + r.ZH
		summary += " " + string(r.Code)
	}

	code.Words += remarks(v) + " [" + summary + "]"
	return result(code), nil
}

// remarks returns what the clerk must know besides the reasons.
func remarks(v *verdict.Verdict) (text string) {
	local := func(t trust.Time) string { return t.Std().In(trust.ChinaZone).Format(time.DateTime) }
	if !v.DisputedSince.IsZero() {
		text += "；自" + local(v.DisputedSince) + "起存在异议"
	}

	if c := v.Claimed; c != nil {
		text += claimedRemark(c, v.Reasons[0].Advice)
	}

	// it may be a letter of any authority
	if c := v.Credential; c != nil && c.Format == pdf.Format && c.Copy == nil && v.Issuer != nil {
		text += "；盖章机构：" + v.Issuer.ProvinceZH + " " + v.Issuer.Name
	}

	if c := v.Credential; c != nil && c.SealedBytes != 0 {
		text += "；签章时的版本是文件的前 " + strconv.FormatUint(c.SealedBytes, 10) + " 字节"
	}

	if c := v.Credential; c != nil && c.Copy != nil {
		if !c.Copy.Until.IsZero() {
			text += "；加注件有效期至" + local(c.Copy.Until)
		}

		if c.Copy.Cause != "" {
			text += "；" + strings.NewReplacer("[", "［", "]", "］").Replace(c.Copy.Cause) // brackets are the result's
		}
	}

	return text
}

// claimedRemark drops the punctuation with which a signer's name could pose as a further remark, or
// as the result in brackets.
func claimedRemark(c *verdict.Claimed, advice verdict.Advice) string {
	name := strings.Map(func(r rune) rune {
		if strings.ContainsRune("[]；;“”", r) {
			return -1
		}

		return r
	}, cmp.Or(c.Name, c.Authority))

	root := "未能"
	if c.ChainsToRoot {
		root = "可"
	}

	return "；自称签章者为“" + name + "”，无人担保；其证书" + root + "链至国家根证书；" + advice.ZH
}

func fileResult(v *verdict.Verdict) dialect.Codes {
	switch v.Result {
	case verdict.Valid:
		if !v.HasFinding(verdict.PartJudged) { // clients read the code as a statement about the whole file
			return dialect.FileValid
		}
	case verdict.NotRead:
		return dialect.FileNotRead
	case verdict.Invalid:
		if slices.ContainsFunc(v.Checks, func(c verdict.Check) bool {
			return c.Outcome == verdict.Failed && !slices.Contains(inForceSteps, c.Name)
		}) {
			return dialect.FileInvalid
		}

		return dialect.FileNotInForce
	}

	return dialect.FileCannotTell
}

// inForceSteps are the steps that a genuine file can fail.
var inForceSteps = []string{"dates", "status"}
