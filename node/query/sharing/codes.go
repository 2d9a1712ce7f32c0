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

// kioskOperation is the end of the path at which kiosks of the Yangtze delta sign a person in.
const kioskOperation = "verifyqrcode.do"

// identityCard is the type code of 居民身份证. Other licences that a person's code shows may be
// those of her child or company.
const identityCard = "11100000000013127D001"

// codeRefusals has the outcomes of verdicts on codes. Kiosks look for the words 二维码已过期 and
// 二维码已失效.
var codeRefusals = map[verdict.Finding]*refusal{
	verdict.CodeEnded:            {dialect.Outcomes[query.NotAllowed], "二维码已过期"},
	verdict.CodeUsed:             {dialect.Outcomes[query.NotAllowed], "二维码已失效"},
	verdict.CodeUnknown:          {dialect.Outcomes[query.NotFound], "二维码已失效"},
	verdict.RegisterShowsNothing: {codes: dialect.Outcomes[query.NotFound]},
	verdict.CodeOfAnother:        {codes: dialect.Outcomes[query.NotFound]},
	verdict.CodeNotAllowed:       {codes: dialect.Outcomes[query.NotAllowed]},
	verdict.CodeRateLimited:      {codes: dialect.Outcomes[query.Limited]},
	verdict.CodeAmbiguous:        {codes: dialect.Outcomes[query.Malformed]},
	verdict.HomeUnavailable:      {codes: dialect.Outcomes[query.TryLater]},
	verdict.CredentialRevoked:    {codes: dialect.NotInForce["revoked"]},
	verdict.CredentialSuspended:  {codes: dialect.NotInForce["suspended"]},
	verdict.Expired:              {codes: dialect.NotInForce["expired"]},
	verdict.NotYetValid:          {codes: dialect.NotInForce["not-yet-valid"]},
}

// resolve has the home of a code judge it, and returns the licences that are in force. If there are
// none, it returns an error, and the verdict if there is one. q has the members that all operations
// accept.
func (x *exchange) resolve(q query.Query, code string) (v *verdict.Verdict, inForce []query.Shown, err error) {
	request := x.demands(verdict.Request{
		Credential: code,
		Disclose:   true,
		Purpose:    q.Purpose,
		Province:   string(q.Home),
		Pattern:    x.text("pattern"),
		Clerk:      q.Clerk,
		Type:       q.Type,
		Matter:     q.Matter.Code,
		MatterName: q.Matter.Name,
		Case:       q.Case,
	})
	if err := x.check(); err != nil {
		return nil, nil, err
	}

	if x.resources.Verify == nil {
		return nil, nil, refuse(query.NotProvided, "")
	}

	v, err = x.resources.Verify(x.r.Context(), x.client.Authority, request)
	if r, ok := trust.AsRefusal(err); ok && r.Code == trust.Malformed {
		return nil, nil, refuse(query.Malformed, r.Detail)
	} else if err != nil {
		return nil, nil, err
	}

	if v.Home != nil {
		inForce = slices.DeleteFunc(slices.Clone(v.Home.Licences), func(l query.Shown) bool {
			return l.Status != "active"
		})
	}

	if len(inForce) > 0 {
		return v, inForce, nil
	}

	if !isProvincialCode(v) {
		return v, nil, refuse(query.NotProvided, "不是已登记的省级证照码 the text fits no province's code")
	}

	r := v.Reasons[0]
	known := codeRefusals[r.Finding]
	if known == nil {
		known = &refusal{codes: dialect.Outcomes[query.NotProvided]}
	}

	return v, nil, &refusal{
		known.codes,
		fmt.Sprintf("%s %s [%s]", cmp.Or(known.detail, r.ZH), cmp.Or(r.Detail, r.EN), r.Code),
	}
}

func isProvincialCode(v *verdict.Verdict) bool { return v.Home != nil || v.Candidates != nil }

// hasType reports whether an identifier has one of the types. It accepts a malformed identifier,
// which the query then reports.
func hasType(id string, types ...string) bool {
	name, err := identifier.ParseName(id)
	return err != nil || slices.Contains(types, name.Type)
}

// infoByQRCode returns one object, or a list if the code shows several licences. A text that is no
// province's code, or that comes with a holder's code, is searched for an identifier.
func infoByQRCode(x *exchange) (any, error) {
	q := infoQuery(x)
	code := x.required("qrcode")
	id := dialect.IdentifierIn(code)
	credentialType := x.text("certTypeCode")
	if id != "" && credentialType != "" && !hasType(id, credentialType) {
		if err := x.check(); err != nil {
			return nil, err
		}

		return nil, refuse(query.NotFound, "")
	}

	if id != "" && (q.HolderCode != "" || x.resources.Verify == nil) {
		return info(x, q, id)
	}

	typed := q
	typed.Type = credentialType
	v, inForce, err := x.resolve(typed, code)
	if id != "" && v != nil && !isProvincialCode(v) {
		return info(x, q, id)
	} else if err != nil {
		return nil, err
	}

	var list []any
	for _, l := range inForce {
		fields := map[string]string{
			dialect.TypeCode:                  l.Type,
			dialect.Title:                     l.TypeName,
			dialect.HolderName:                l.Holder,
			dialect.Identifier:                l.Identifier,
			"certificateIssuingAuthorityCode": l.Authority,
			"certificateIssuingAuthorityName": l.AuthorityName,
			"authCode":                        l.HolderCode,
		}
		maps.Copy(fields, l.Fields)
		if v.Home.Printed {
			fields["notice"] = verdict.RegisterHasRecord.Reason().ZH
		}

		maps.DeleteFunc(fields, func(_, value string) bool { return value == "" })
		list = append(list, dialect.ShortNames(fields))
	}

	if len(v.Home.Licences) == 1 {
		return list[0], nil
	}

	return list, nil
}

// signInByQRCode names the person who shows a live code. The kiosk signs that person in, so any
// doubt is a refusal.
func signInByQRCode(x *exchange) (any, error) {
	q := x.query(query.Code)
	q.Type = identityCard
	v, cards, err := x.resolve(q, x.required("qrcode"))
	if err != nil {
		return nil, err
	}

	name := cards[0].Fields[dialect.HolderName]
	number := cards[0].Fields[dialect.HolderNumber]
	other := func(l query.Shown) bool {
		return names.CompareNumbers(number, l.Fields[dialect.HolderNumber]) != query.Same
	}

	switch {
	case v.Home.Printed:
		return nil, refuse(query.NotAllowed, "印刷的码不能用于登录 a printed code signs nobody in")
	case name == "" || number == "" || strings.ContainsAny(name+number, "*＊^"):
		return nil, refuse(
			query.NotAllowed,
			"发证省未提供姓名和号码 the home province does not release the name and number",
		)
	case slices.ContainsFunc(v.Home.Licences, other):
		return nil, refuse(query.NotProvided, "此码对应不止一人 the code stands for more than one person")
	}

	return dialect.Object{"userinfo": dialect.Object{"userName": name, "idCard": number}}, nil
}
