package receipt_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// listWithKeyRetiredAt returns the next national list, in which the signer has a new head key. The
// old key is retired at until, or dropped if until is zero.
func (f fixture) listWithKeyRetiredAt(until trust.Time) *national.List {
	l := *f.list
	l.Sequence++
	l.Provinces = append([]national.Province(nil), l.Provinces...)
	l.Provinces[0].HeadKeys = []national.Key{
		trusttest.Must(national.NewKey(trusttest.NewKey(), national.RoleHead, f.signer.Code)),
	}
	if until != 0 {
		l.Provinces[0].RetiredHeadKeys = []national.RetiredKey{{Key: f.signer.HeadKey().Public(), Until: until}}
	}

	return &l
}

func TestCheck(t *testing.T) {
	f := newFixture()
	f.receipt.Evidence.NationalList = f.list.Sequence
	genuine := trusttest.Must(f.receipt.Sign(f.list, []*sm2sig.PrivateKey{f.signer.HeadKey()}))
	envelope := trusttest.Must(dsse.Parse(genuine, len(genuine)))
	envelope.Payload = bytes.Replace(envelope.Payload, []byte("invalid"), []byte("valid"), 1)
	altered := trusttest.Must(envelope.Marshal())
	code := receipt.QRText(genuine)
	foreign := trusttest.Must(dsse.Format{
		PayloadType: receipt.PayloadType,
		MaxBytes:    1 << 20,
	}.Sign(envelope.Payload, f.other.HeadKey()))
	at := f.receipt.EvaluatedAt
	batch := trusttest.Must(receipt.Batch{
		Province: f.signer.Code,
		Recorded: at,
	}.Sign(f.list, []*sm2sig.PrivateKey{f.signer.HeadKey()}))
	suspended := f.listWithKeyRetiredAt(at)
	suspended.Provinces[0].Status = national.Suspended
	editAndSign := func(t *testing.T, signed []byte, old, new string) string {
		e := trusttest.Must(dsse.Parse(signed, len(signed)))
		if !bytes.Contains(e.Payload, []byte(old)) {
			t.Fatalf("the payload %s is missing %s", e.Payload, old)
		}

		payload := bytes.Replace(e.Payload, []byte(old), []byte(new), 1)
		format := dsse.Format{PayloadType: e.PayloadType, MaxBytes: 1 << 20}
		return string(trusttest.Must(format.Sign(payload, f.signer.HeadKey())))
	}

	for name, row := range map[string]struct {
		input string
		list  *national.List
		want  receipt.Outcome
		shown bool
	}{
		"file":                {string(genuine) + "\n", f.list, receipt.Confirmed, true},
		"code":                {code, f.list, receipt.Confirmed, true},
		"code with Caps Lock": {strings.ToLower(code), f.list, receipt.Confirmed, true},
		"batch":               {string(batch), f.list, receipt.Confirmed, true},
		"unknown reason": {
			editAndSign(t, genuine, "credential-revoked", "of-a-later-release"),
			f.list,
			receipt.Confirmed,
			true,
		},
		"altered":                {receipt.QRText(altered), f.list, receipt.Refused, false},
		"another province's key": {string(foreign), f.list, receipt.Indeterminate, false},
		"unknown province":       {editAndSign(t, genuine, "310000", "440000"), f.list, receipt.Indeterminate, false},
		"retired key":            {code, f.listWithKeyRetiredAt(at), receipt.Confirmed, true},
		"retired key, too late":  {code, f.listWithKeyRetiredAt(at - 1), receipt.Indeterminate, true},
		"retired key, altered":   {string(altered), f.listWithKeyRetiredAt(at), receipt.Refused, false},
		"batch, retired key":     {string(batch), f.listWithKeyRetiredAt(at), receipt.Confirmed, true},
		"batch, too late":        {string(batch), f.listWithKeyRetiredAt(at - 1), receipt.Indeterminate, true},
		"dropped key":            {code, f.listWithKeyRetiredAt(0), receipt.Indeterminate, false},
		"suspended province":     {code, suspended, receipt.Indeterminate, true},
		"suspended, altered":     {string(altered), suspended, receipt.Refused, false},
		"extensions": {
			editAndSign(t, batch, "}", `,"extensions":{"a":"AA=="}}`),
			f.list,
			receipt.Confirmed,
			true,
		},
		"empty extensions":        {editAndSign(t, genuine, "{", `{"extensions":{},`), f.list, receipt.NotRead, false},
		"batch, empty extensions": {editAndSign(t, batch, "{", `{"extensions":{},`), f.list, receipt.NotRead, false},
		"version 0": {
			editAndSign(t, genuine, `"formatVersion":1`, `"formatVersion":0`),
			f.list,
			receipt.NotRead,
			false,
		},
		"half a code": {code[:len(code)/2], f.list, receipt.NotRead, false},
	} {
		t.Run(name, func(t *testing.T) {
			got := receipt.Check([]byte(row.input), row.list, nil)
			if shown := got.Receipt != nil || got.Batch != nil; got.Outcome != row.want || shown != row.shown {
				t.Errorf("Check() = %+v, want %s with content: %t", got, row.want, row.shown)
			}

			_, err := formats.Read(row.input, nil)
			v := verdict.JudgeReadError(nil, err, verdict.Input{})
			if v.Result != verdict.NotRead || !v.HasFinding(verdict.IsAReceipt) {
				t.Errorf("%s as a credential = %s %v, want not-read, is-a-receipt", name, v.Result, v.Reasons)
			}
		})
	}

	for name, signed := range map[string][]byte{
		"later version of a receipt": genuine,
		"later version of a batch":   batch,
	} {
		t.Run(name, func(t *testing.T) {
			input := editAndSign(t, signed, `"formatVersion":1`, `"formatVersion":7,"new":true`)
			got := receipt.Check([]byte(input), f.list, nil)
			if got.Outcome != receipt.NotRead {
				t.Errorf("Outcome = %v, want %v", got.Outcome, receipt.NotRead)
			}

			if !strings.Contains(got.EN, "Upgrade") {
				t.Errorf("EN = %q, want the advice to upgrade", got.EN)
			}

			if !strings.Contains(got.Detail, "version is 7, but this program reads only version 1") {
				t.Errorf("Detail = %q, want both versions", got.Detail)
			}
		})
	}
}
