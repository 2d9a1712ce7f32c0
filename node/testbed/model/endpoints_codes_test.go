package model_test

import (
	"encoding/json"
	"path"
	"strings"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/tools/licencestore"
)

// showCode returns a fresh code from the holder's app: the form of a licence that only its home can
// read.
func (v *visit) showCode() string {
	v.detail = "the app's code"
	p := v.licence.home()
	start := nodetest.CodePatterns(p.Code)[0].Start
	if p.store == nil {
		return start + strings.Repeat("0", licencestore.CodeDigits)
	}

	return must(p.store.IssueCode(licencestore.CodeRequest{
		Start:       start,
		Identifiers: []string{v.licence.identifier},
	})).Code
}

// askCode presents a live code in the name of an office. Of a receipt it reads the result that is
// signed.
func askCode(v *visit) {
	var out struct {
		judgement
		Verdict  judgement
		Envelope string
	}
	body := object{"credential": v.showCode(), "purpose": "测试"}
	if v.turn%2 == 0 {
		body["holderName"] = v.licence.holder
		body["holderNumber"] = v.licence.number
	}

	if v.turn%4 == 2 {
		body["holderName"], body["holderNumber"] = v.demandAnother()
	}

	if !v.send(request{token: v.node.home.requesterToken, body: body}, &out).ok() {
		return
	}

	if out.Envelope != "" {
		var envelope struct{ Payload []byte }
		var signed struct{ Result string }
		check(json.Unmarshal([]byte(out.Envelope), &envelope))
		check(json.Unmarshal(envelope.Payload, &signed))
		out.judgement = out.Verdict
		out.Result = signed.Result
	}

	v.recordJudgement(out.judgement)
	if v.WrongRequirement && v.Answer == model.Invalid {
		v.Answer = model.Unknown // that may be about the holder, and not about the licence
	}
}

// askByQRCode presents a live code as existing clients do. They take any data for a licence in force.
func askByQRCode(v *visit) {
	var out struct {
		Head struct {
			Status  json.Number
			Message string
		}
	}
	data := object{"qrcode": v.showCode(), "useCause": "测试"}
	v.send(request{
		route: "POST " + path.Join("/", v.route),
		body:  object{"head": object{"accessToken": v.node.home.requesterToken}, "data": data},
	}, &out)
	v.detail += " " + out.Head.Message
	switch out.Head.Status {
	case "0":
		v.recordStatus("valid", true)
	case "21", "22", "23":
		v.Answer = model.Invalid
	case "1":
		v.excused = true // kiosks have one status for all refusals
	}
}
