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

// Check gives each receipt an outcome, and shows its content only if the signature verifies under a
// known key. No receipt passes as a credential. The genuine one is province 310000's, for a revoked
// credential.
func TestCheck(t *testing.T) {
	const dropped = 0 // the key is removed instead of retired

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
		input     string
		list      *national.List
		want      receipt.Outcome
		wantShown bool
	}{
		"file": {
			input: string(genuine) + "\n", list: f.list, want: receipt.Confirmed, wantShown: true,
		},
		"code": {input: code, list: f.list, want: receipt.Confirmed, wantShown: true},
		"code with Caps Lock": {
			input: strings.ToLower(code), list: f.list, want: receipt.Confirmed, wantShown: true,
		},
		"batch": {input: string(batch), list: f.list, want: receipt.Confirmed, wantShown: true},
		"unknown reason": {
			input:     editAndSign(t, genuine, "credential-revoked", "of-a-later-release"),
			list:      f.list,
			want:      receipt.Confirmed,
			wantShown: true,
		},
		"altered": {
			input: receipt.QRText(altered), list: f.list, want: receipt.Refused, wantShown: false,
		},
		"another province's key": {
			input: string(foreign), list: f.list, want: receipt.Indeterminate, wantShown: false,
		},
		"unknown province": {
			input:     editAndSign(t, genuine, "310000", "440000"),
			list:      f.list,
			want:      receipt.Indeterminate,
			wantShown: false,
		},
		"retired key": {
			input: code, list: f.listWithKeyRetiredAt(at), want: receipt.Confirmed, wantShown: true,
		},
		"retired key, too late": {
			input: code, list: f.listWithKeyRetiredAt(at - 1), want: receipt.Indeterminate, wantShown: true,
		},
		"retired key, altered": {
			input: string(altered), list: f.listWithKeyRetiredAt(at), want: receipt.Refused, wantShown: false,
		},
		"batch, retired key": {
			input: string(batch), list: f.listWithKeyRetiredAt(at), want: receipt.Confirmed, wantShown: true,
		},
		"batch, too late": {
			input:     string(batch),
			list:      f.listWithKeyRetiredAt(at - 1),
			want:      receipt.Indeterminate,
			wantShown: true,
		},
		"dropped key": {
			input: code, list: f.listWithKeyRetiredAt(dropped), want: receipt.Indeterminate, wantShown: false,
		},
		"suspended province": {
			input: code, list: suspended, want: receipt.Indeterminate, wantShown: true,
		},
		"suspended, altered": {
			input: string(altered), list: suspended, want: receipt.Refused, wantShown: false,
		},
		"extensions": {
			input:     editAndSign(t, batch, "}", `,"extensions":{"a":"AA=="}}`),
			list:      f.list,
			want:      receipt.Confirmed,
			wantShown: true,
		},
		"empty extensions": {
			input:     editAndSign(t, genuine, "{", `{"extensions":{},`),
			list:      f.list,
			want:      receipt.NotRead,
			wantShown: false,
		},
		"batch, empty extensions": {
			input:     editAndSign(t, batch, "{", `{"extensions":{},`),
			list:      f.list,
			want:      receipt.NotRead,
			wantShown: false,
		},
		"version 0": {
			input:     editAndSign(t, genuine, `"formatVersion":1`, `"formatVersion":0`),
			list:      f.list,
			want:      receipt.NotRead,
			wantShown: false,
		},
		"half a code": {input: code[:len(code)/2], list: f.list, want: receipt.NotRead, wantShown: false},
	} {
		t.Run(name, func(t *testing.T) {
			got := receipt.Check([]byte(row.input), row.list, nil)
			if shown := got.Receipt != nil || got.Batch != nil; got.Outcome != row.want || shown != row.wantShown {
				t.Errorf("Check() = %+v, want %s with content: %t", got, row.want, row.wantShown)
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
