package sharing

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/query/queries/validate"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
)

func resultObject(code dialect.ResponseCode) dialect.Object {
	return dialect.Object{"result": strconv.Itoa(code.Number), "message": code.Message}
}

// compareFields compares the fields in the given member with those in the store. The result is 0
// only if the data matches and the licence is known to be in force.
func compareFields(x *exchange, member, credentialType string) (any, error) {
	q := x.readQuery(query.OpCompare)
	statedFields := x.reader.Object(x.takeMember(member))
	x.refuseBlankHolder(statedFields)

	fields := x.reader.Fields(statedFields)
	x.requireMember(member, len(fields) > 0)
	q.Fields = fields
	q.Identifier = fields[dialect.FieldIdentifier]
	q.Type = cmp.Or(credentialType, fields[dialect.FieldTypeCode])
	q.Holder = dialect.HolderFromFields(fields)
	if licence, _, err := identifier.ParseLicence(q.Identifier); err == nil && q.Type != "" && q.Type != licence.Type {
		return resultObject(dialect.MatchResults[query.Different][x.dialect]), x.checkInput()
	}

	answer, err := x.ask(q)
	code := dialect.MatchResults[query.CannotTell][x.dialect]
	statusCodes, notInForce := dialect.NotInForceCodes[answer.Status]
	switch {
	case answer.Outcome == query.NotFound && validate.SkipsHolderProvince(&q, x.cfg.LocalProvince):
		return nil, refuse(query.NotProvided, describeSearched([]trust.Province{x.cfg.LocalProvince}))
	case answer.Outcome == query.NotFound:
		code = dialect.MatchResults[query.NoRecord][x.dialect]
	case answer.Reason == "incomplete":
	case err != nil:
		return nil, err
	case answer.Match == query.Same:
		code.Message = "信息正确，证照状态无法确认"
		code = cmp.Or(dialect.MatchResultsByStatus[answer.Status][x.dialect], code)
	case answer.Match == query.CannotTell && notInForce: // results 1 to 3 would claim that the data is right
		code.Message = "信息无法比对，证照" + statusCodes[x.dialect].Message
	default:
		code = cmp.Or(dialect.MatchResults[answer.Match][x.dialect], code)
	}

	return resultObject(code), nil
}

// verifyFile judges the file in a member. The message ends with the verdict's result and reason
// codes in brackets.
func verifyFile(x *exchange, member string) (any, error) {
	file := x.reader.File(x.takeRequired(member))
	request := x.withRequirements(verdict.Request{Credential: string(file), Disclose: true, CauseOnly: true})
	if err := x.checkInput(); err != nil {
		return nil, err
	}

	v, err := x.resources.Verify(x.request.Context(), x.client.Authority, request)
	if err != nil {
		return nil, err
	}

	code := fileResultCodes(v)[x.dialect]
	summary := string(v.Result)
	for _, r := range v.Reasons {
		code.Message += "；" + r.ZH
		summary += " " + string(r.Code)
	}

	code.Message += formatRemarks(v) + " [" + summary + "]"
	return resultObject(code), nil
}

// formatRemarks returns what the clerk must know besides the reasons.
func formatRemarks(v *verdict.Verdict) (text string) {
	formatTime := func(t trust.Time) string { return t.Std().In(trust.ChinaZone).Format(time.DateTime) }
	if !v.DisputedSince.IsZero() {
		text += "；自" + formatTime(v.DisputedSince) + "起存在异议"
	}

	if c := v.Claimed; c != nil {
		text += claimedSignerRemark(c, v.Reasons[0].Advice)
	}

	// The PDF could be a letter from any authority.
	if c := v.Credential; c != nil && c.Format == pdf.Format && c.Copy == nil && v.Issuer != nil {
		text += "；签章单位：" + v.Issuer.ProvinceZH + " " + v.Issuer.Name
	}

	if c := v.Credential; c != nil && c.SealedBytes != 0 {
		text += "；签章时的版本是文件的前 " + strconv.FormatUint(c.SealedBytes, 10) + " 字节"
	}

	if c := v.Credential; c != nil && c.Copy != nil {
		if !c.Copy.Until.IsZero() {
			text += "；加注件有效期至" + formatTime(c.Copy.Until)
		}

		if c.Copy.Cause != "" {
			// ASCII brackets are reserved for the result.
			text += "；" + strings.NewReplacer("[", "［", "]", "］").Replace(c.Copy.Cause)
		}
	}

	return text
}

// claimedSignerRemark describes the claimed signer. It strips punctuation that would let the
// signer's name pose as another remark or as the bracketed result.
func claimedSignerRemark(c *verdict.ClaimedIssuer, advice verdict.Advice) string {
	name := strings.Map(func(r rune) rune {
		if strings.ContainsRune("[]；;“”", r) {
			return -1
		}

		return r
	}, cmp.Or(c.Name, c.Authority))

	chainWord := "未能"
	if c.ChainsToRoot {
		chainWord = "可"
	}

	return "；自称签章单位为“" + name + "”，未经证实；其证书" + chainWord + "追溯到国家根证书；" + advice.ZH
}

func fileResultCodes(v *verdict.Verdict) dialect.CodesByDialect {
	switch v.Result {
	case verdict.Valid:
		if !v.HasFinding(verdict.PartJudged) { // clients read the code as a statement about the whole file
			return dialect.FileValid
		}
	case verdict.NotRead:
		return dialect.FileNotRead
	case verdict.Invalid:
		if slices.ContainsFunc(v.Checks, func(c verdict.Check) bool {
			return c.Outcome == verdict.Failed && !slices.Contains(inForceCheckNames, c.Name)
		}) {
			return dialect.FileInvalid
		}

		return dialect.FileNotInForce
	}

	return dialect.FileCannotTell
}

// inForceCheckNames names the checks that a genuine file can fail.
var inForceCheckNames = []string{"dates", "status"}
