package sharing

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
)

// kioskOperation is the path suffix that kiosks in the Yangtze delta use to sign a person in.
const kioskOperation = "verifyqrcode.do"

// identityCardType is the type code of 居民身份证. The other licences that a person's code shows may
// belong to that person's child or company.
const identityCardType = "11100000000013127D001"

// refusalsByFinding maps the findings of verdicts on codes to refusals. Kiosks look for the words
// 二维码已过期 and 二维码已失效.
var refusalsByFinding = map[verdict.Finding]*refusal{
	verdict.CodeEnded:            {codes: dialect.OutcomeCodes[query.NotAllowed], detail: "二维码已过期"},
	verdict.CodeUsed:             {codes: dialect.OutcomeCodes[query.NotAllowed], detail: "二维码已失效"},
	verdict.CodeUnknown:          {codes: dialect.OutcomeCodes[query.NotFound], detail: "二维码已失效"},
	verdict.RegisterShowsNothing: {codes: dialect.OutcomeCodes[query.NotFound]},
	verdict.CodeOfAnother:        {codes: dialect.OutcomeCodes[query.NotFound]},
	verdict.CodeNotAllowed:       {codes: dialect.OutcomeCodes[query.NotAllowed]},
	verdict.CodeRateLimited:      {codes: dialect.OutcomeCodes[query.Limited]},
	verdict.CodeAmbiguous:        {codes: dialect.OutcomeCodes[query.Malformed]},
	verdict.HomeUnavailable:      {codes: dialect.OutcomeCodes[query.TryLater]},
	verdict.CredentialRevoked:    {codes: dialect.NotInForceCodes["revoked"]},
	verdict.CredentialSuspended:  {codes: dialect.NotInForceCodes["suspended"]},
	verdict.Expired:              {codes: dialect.NotInForceCodes["expired"]},
	verdict.NotYetValid:          {codes: dialect.NotInForceCodes["not-yet-valid"]},
}

// resolveCode asks a code's home province to judge the code, and returns the licences that are in
// force. If there are none, it returns an error together with the verdict, if any. q holds the
// members that all operations accept.
func (e *exchange) resolveCode(
	q query.Query,
	code string,
) (v *verdict.Verdict, activeLicences []query.DisclosedLicence, err error) {
	request := e.withRequirements(verdict.Request{
		Credential: code,
		Disclose:   true,
		Purpose:    q.Purpose,
		Province:   string(q.Home),
		Pattern:    e.takeText("pattern"),
		Clerk:      q.Clerk,
		Type:       q.Type,
		Matter:     q.Matter.Code,
		MatterName: q.Matter.Name,
		Case:       q.Case,
	})
	if err := e.checkInput(); err != nil {
		return nil, nil, err
	}

	if e.resources.Verify == nil {
		return nil, nil, refuse(query.NotProvided, "")
	}

	v, err = e.resources.Verify(e.request.Context(), e.client.Authority, request)
	if r, ok := trust.AsRefusal(err); ok && r.Code == trust.Malformed {
		return nil, nil, refuse(query.Malformed, r.Detail)
	} else if err != nil {
		return nil, nil, err
	}

	if v.Home != nil {
		activeLicences = slices.DeleteFunc(slices.Clone(v.Home.Licences), func(l query.DisclosedLicence) bool {
			return l.Status != "active"
		})
	}

	if len(activeLicences) > 0 {
		return v, activeLicences, nil
	}

	if !isProvincialCode(v) {
		return v, nil, refuse(query.NotProvided, "不是已登记的省级证照码 the text is not a registered provincial code")
	}

	reason := v.Reasons[0]
	baseRefusal := refusalsByFinding[reason.Finding]
	if baseRefusal == nil {
		baseRefusal = &refusal{codes: dialect.OutcomeCodes[query.NotProvided]}
	}

	return v, nil, &refusal{
		codes: baseRefusal.codes,
		detail: fmt.Sprintf("%s %s [%s]",
			cmp.Or(baseRefusal.detail, reason.ZH), cmp.Or(reason.Detail, reason.EN), reason.Code),
	}
}

func isProvincialCode(v *verdict.Verdict) bool { return v.Home != nil || v.Candidates != nil }

// hasType reports whether an identifier has one of the types. It accepts a malformed identifier,
// which the query then reports.
func hasType(id string, types ...string) bool {
	name, err := identifier.ParseName(id)
	return err != nil || slices.Contains(types, name.Type)
}

// handleInfoByQRCode returns one object, or a list if the code shows several licences. Text that is
// not a provincial code, or that comes with a holder's code, is searched for an identifier.
func handleInfoByQRCode(x *exchange) (any, error) {
	q := readInfoQuery(x)
	code := x.takeRequired("qrcode")
	id := dialect.FindIdentifier(code)
	credentialType := x.takeText("certTypeCode")
	if id != "" && credentialType != "" && !hasType(id, credentialType) {
		if err := x.checkInput(); err != nil {
			return nil, err
		}

		return nil, refuse(query.NotFound, "")
	}

	if id != "" && (q.HolderCode != "" || x.resources.Verify == nil) {
		return fetchInfo(x, q, id)
	}

	typedQuery := q
	typedQuery.Type = credentialType
	v, activeLicences, err := x.resolveCode(typedQuery, code)
	if id != "" && v != nil && !isProvincialCode(v) {
		return fetchInfo(x, q, id)
	} else if err != nil {
		return nil, err
	}

	var items []any
	for _, l := range activeLicences {
		fields := map[string]string{
			dialect.FieldTypeCode:             l.Type,
			dialect.FieldTitle:                l.TypeName,
			dialect.FieldHolderName:           l.Holder,
			dialect.FieldIdentifier:           l.Identifier,
			"certificateIssuingAuthorityCode": l.Authority,
			"certificateIssuingAuthorityName": l.AuthorityName,
			"authCode":                        l.HolderCode,
		}
		maps.Copy(fields, l.Fields)
		if v.Home.Printed {
			fields["notice"] = verdict.RegisterHasRecord.Reason().ZH
		}

		maps.DeleteFunc(fields, func(_, value string) bool { return value == "" })
		items = append(items, dialect.WithShortNames(fields))
	}

	if len(v.Home.Licences) == 1 {
		return items[0], nil
	}

	return items, nil
}

// handleSignInByQRCode identifies the person who shows a live code. The kiosk signs that person in,
// so the request is refused if there is any doubt.
func handleSignInByQRCode(x *exchange) (any, error) {
	q := x.readQuery(query.OpCode)
	q.Type = identityCardType
	v, cards, err := x.resolveCode(q, x.takeRequired("qrcode"))
	if err != nil {
		return nil, err
	}

	name := cards[0].Fields[dialect.FieldHolderName]
	number := cards[0].Fields[dialect.FieldHolderNumber]
	hasDifferentHolder := func(l query.DisclosedLicence) bool {
		return names.CompareNumbers(number, l.Fields[dialect.FieldHolderNumber]) != query.Same
	}

	switch {
	case v.Home.Printed:
		return nil, refuse(query.NotAllowed, "印刷的码不能用于登录 a printed code cannot be used to sign in")
	case name == "" || number == "" || strings.ContainsAny(name+number, "*＊^"):
		return nil, refuse(query.NotAllowed, "发证省未提供姓名和号码 the home province did not provide the name and number")
	case slices.ContainsFunc(v.Home.Licences, hasDifferentHolder):
		return nil, refuse(query.NotProvided, "此码对应不止一人 the code refers to more than one person")
	}

	return dialect.Object{"userinfo": dialect.Object{"userName": name, "idCard": number}}, nil
}
