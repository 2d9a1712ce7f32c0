package receipt_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/receipt"
)

// rotated returns the next list, in which the signer has another head key.
func (f fixture) rotated() *national.List {
	l := *f.list
	l.Sequence++
	l.Provinces = append([]national.Province(nil), l.Provinces...)
	l.Provinces[0].HeadKeys = []national.Key{trusttest.Must(national.NewKey(trusttest.NewKey(), national.RoleHead, f.own.Code))}
	return &l
}

func TestCheck(t *testing.T) {
	f := newFixture()
	f.receipt.Evidence.NationalList = f.list.Sequence
	genuine := trusttest.Must(f.receipt.Sign(f.list, []*sm2sig.PrivateKey{f.own.HeadKey()}))
	envelope := trusttest.Must(dsse.Parse(genuine, len(genuine)))
	envelope.Payload = bytes.Replace(envelope.Payload, []byte("invalid"), []byte("valid"), 1)
	altered, code := trusttest.Must(envelope.Marshal()), receipt.Code(genuine)
	foreign := trusttest.Must(dsse.Format{PayloadType: receipt.PayloadType, MaxBytes: 1 << 20}.Sign(envelope.Payload, f.other.HeadKey()))
	batch := trusttest.Must(receipt.Batch{Province: f.own.Code, Recorded: 1}.Sign(f.list, []*sm2sig.PrivateKey{f.own.HeadKey()}))
	later := f.rotated()
	future := f.receipt
	future.Evidence.NationalList = later.Sequence + 1

	for name, row := range map[string]struct {
		input         string
		list, earlier *national.List
		want          receipt.Outcome
		shown         bool
	}{
		"file":                      {string(genuine) + "\n", f.list, nil, receipt.Confirmed, true},
		"code":                      {code, f.list, nil, receipt.Confirmed, true},
		"code with Caps Lock":       {strings.ToLower(code), f.list, nil, receipt.Confirmed, true},
		"batch":                     {string(batch), f.list, nil, receipt.Confirmed, true},
		"altered":                   {receipt.Code(altered), f.list, nil, receipt.Refused, false},
		"another province's key":    {string(foreign), f.list, nil, receipt.Refused, false},
		"retired key":               {code, later, f.list, receipt.Indeterminate, true},
		"retired key, altered":      {string(altered), later, f.list, receipt.Refused, false},
		"retired key, list unknown": {code, later, nil, receipt.Indeterminate, false},
		"list of the future":        {string(trusttest.Must(future.Sign(f.list, []*sm2sig.PrivateKey{f.own.HeadKey()}))), later, f.list, receipt.Indeterminate, false},
		"half a code":               {code[:len(code)/2], f.list, nil, receipt.NotRead, false},
	} {
		got, err := receipt.Check([]byte(row.input), row.list, func(uint64) (*national.List, error) { return row.earlier, nil }, nil)
		if shown := got.Receipt != nil || got.Batch != nil; err != nil || got.Outcome != row.want || shown != row.shown {
			t.Errorf("%s: Check() = %+v, %v, want %s with content: %t", name, got, err, row.want, row.shown)
		}
		_, err = formats.Read(row.input, nil)
		if v := verdict.Unreadable(nil, err, verdict.Input{}); v.Result != verdict.NotRead || !v.Has(verdict.IsAReceipt) {
			t.Errorf("%s as a credential = %s %v, want not-read, is-a-receipt", name, v.Result, v.Reasons)
		}
	}

	failure := errors.New("no disk")
	if _, err := receipt.Check(genuine, later, func(uint64) (*national.List, error) { return nil, failure }, nil); !errors.Is(err, failure) {
		t.Errorf("Check() = %v, want the failure to read the earlier list", err)
	}
}
