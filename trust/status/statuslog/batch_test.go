package statuslog

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/veraison/go-cose"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
)

const day trust.Time = 86400

const monday trust.Time = 1795996800 // 2026-11-30T00:00:00Z

func newKey(t testing.TB) *sm2sig.PrivateKey {
	t.Helper()
	key, err := sm2sig.Generate(nil)
	if err != nil {
		t.Fatal(err)
	}

	return key
}

func testSubject(n int) trust.Subject { return HandleSubject(fmt.Appendf(nil, "handle %09d", n)) }

// newFullBatch uses every field of the format.
func newFullBatch() *Batch {
	return &Batch{
		Province:  "310000",
		Authority: "11310000MB2F30373R",
		Number:    7,
		Time:      monday,
		Operator:  true,
		Events: []Event{
			{
				Kind:             KindCredential,
				Subject:          testSubject(1),
				Status:           StatusRevoked,
				Reason:           "伪造材料",
				SourceStatusCode: "07",
				Effective:        monday - 9*day,
				Expires:          monday + 900*day,
			},
			{
				Kind:      KindCredential,
				Subject:   testSubject(2),
				Status:    StatusTransferred,
				Effective: monday - day,
				Successor: &Link{"330000", testSubject(3)},
			},
			{
				Kind:      KindCredential,
				Subject:   testSubject(4),
				Status:    StatusValid,
				Effective: -day,
				Corrects:  &EventRef{12, 4095},
			},
			{
				Kind:             KindCertificate,
				Subject:          trust.Subject{7},
				Status:           StatusValid,
				SourceStatusCode: "1234567890123456789012345678901234567890",
				Effective:        monday,
				Expires:          monday + 7*day,
			},
			{Kind: KindSeal, Subject: testSubject(6), Status: StatusOther, SourceStatusCode: "99", Effective: monday},
		},
	}
}

func mustSign(t testing.TB, b *Batch, key *sm2sig.PrivateKey) []byte {
	t.Helper()
	raw, err := b.Sign(key)
	if err != nil {
		t.Fatal(err)
	}

	return raw
}

// The batch is number 7, is marked as the operator's, and has five events.
func TestBatchRoundTrip(t *testing.T) {
	key := newKey(t)
	want := newFullBatch()
	raw := mustSign(t, want, key)
	got, err := ReadBatch(raw)
	if err != nil {
		t.Fatal(err)
	}

	if !reflect.DeepEqual(got.Batch, *want) {
		t.Errorf("ReadBatch(Sign(b)) = %+v, want %+v", got.Batch, *want)
	}

	if got.KeyID != key.Public().ID() {
		t.Errorf("KeyID = %v, want %v", got.KeyID, key.Public().ID())
	}

	if got.Digest != sm3.Sum(raw) {
		t.Errorf("Digest = %v, want %v", got.Digest, sm3.Sum(raw))
	}

	if !bytes.Equal(got.Raw, raw) {
		t.Errorf("Raw = %x, want %x", got.Raw, raw)
	}

	if !got.Verify(key.Public()) {
		t.Error("Verify(own key) = false, want true")
	}

	if got.Verify(newKey(t).Public()) {
		t.Error("Verify(a different key) = true, want false")
	}

	if got.Verify(nil) {
		t.Error("Verify(nil) = true, want false")
	}

	entries := got.Entries(40, monday+5)
	last := entries[len(entries)-1]
	wantLast := Entry{
		Ref:       EventRef{40, 4},
		Authority: want.Authority,
		Recorded:  monday + 5,
		Number:    7,
		Operator:  true,
		Event:     want.Events[4],
	}
	if len(entries) != 5 {
		t.Errorf("len(Entries(40)) = %d, want 5", len(entries))
	}

	if !reflect.DeepEqual(last, wantLast) {
		t.Errorf("Entries(40) ends in %+v, want %+v", last, wantLast)
	}

	wantMeta := LeafMeta{
		Position:  40,
		Province:  "310000",
		Authority: want.Authority,
		Number:    7,
		KeyID:     key.Public().ID(),
		Operator:  true,
	}
	if m := got.Meta(40); m != wantMeta {
		t.Errorf("Meta(40) = %+v", m)
	}
}

// TestPayloadBytes pins the encoding: a change here is a change of the format. The bytes were
// written by hand from docs/formats/writers.md.
func TestPayloadBytes(t *testing.T) {
	b := &Batch{
		Province:  "310000",
		Authority: "A",
		Number:    1,
		Time:      1000,
		Events: []Event{{
			Kind:      KindCredential,
			Subject:   trust.Subject{31: 1},
			Status:    StatusOther,
			Effective: 24,
			Reason:    "r",
			Corrects:  &EventRef{Position: 23, Index: 256},
		}},
	}
	want := "a7" + "0101" + "0266333130303030" + "036141" + "0401" + "051903e8" + "06f4" + "0781" +
		"a6" + "0101" + "025820" + strings.Repeat("00", 31) + "01" + "031863" + "041818" + "066172" + "0a8217190100"
	if got := hex.EncodeToString(encodeBatch(b)); got != want {
		t.Errorf("encodeBatch =\n%s, want\n%s", got, want)
	}

	if _, err := decodeBatch(encodeBatch(b)); err != nil {
		t.Errorf("decodeBatch of the same bytes: %v", err)
	}
}

// sm2Verifier lets the independent COSE library check our signed form.
type sm2Verifier struct{ key *sm2sig.PublicKey }

func (v sm2Verifier) Algorithm() cose.Algorithm { return Algorithm }

func (v sm2Verifier) Verify(message, signature []byte) error {
	if !v.key.VerifyRaw(message, signature) {
		return cose.ErrVerification
	}

	return nil
}

func TestAnotherLibraryReadsTheSignedForm(t *testing.T) {
	key := newKey(t)
	raw := mustSign(t, newFullBatch(), key)
	var m cose.Sign1Message
	if err := m.UnmarshalCBOR(raw); err != nil {
		t.Fatal(err)
	}

	if err := m.Verify([]byte(PayloadType), sm2Verifier{key.Public()}); err != nil {
		t.Errorf("go-cose verifies our batch: %v, want no error", err)
	}

	if err := m.Verify(nil, sm2Verifier{key.Public()}); err == nil {
		t.Error("go-cose verifies our batch without external_aad, want a refusal")
	}

	if len(m.Headers.Protected) != 3 {
		t.Errorf("protected headers = %v, want alg, kid and typ", m.Headers.Protected)
	}

	if m.Headers.Protected[int64(16)] != PayloadType {
		t.Errorf("typ header = %v, want %v", m.Headers.Protected[int64(16)], PayloadType)
	}

	if len(m.Headers.Unprotected) != 0 {
		t.Errorf("unprotected headers = %v, want none", m.Headers.Unprotected)
	}
}

// Sign and ReadBatch apply the same rules. Each case changes a valid batch or its second event, a
// revocation. An empty code means that the batch is accepted.
func TestEventRules(t *testing.T) {
	link := func() *Link { return &Link{"330000", testSubject(8)} }
	tests := []struct {
		name       string
		change     func(b *Batch, e *Event)
		code       trust.RefusalCode
		wantDetail string
	}{
		{"as it is", func(*Batch, *Event) {}, "", ""},
		{"bad province", func(b *Batch, _ *Event) { b.Province = "310100" }, trust.Malformed, "province"},
		{"no authority", func(b *Batch, _ *Event) { b.Authority = "" }, trust.Malformed, "authority"},
		{"long authority", func(b *Batch, _ *Event) { b.Authority = strings.Repeat("A", 513) }, trust.Malformed, "513"},
		{"authority of 128 characters", func(b *Batch, _ *Event) { b.Authority = strings.Repeat("局", 128) }, "", ""},
		{"authority of two lines", func(b *Batch, _ *Event) { b.Authority = "A\nB" }, trust.Malformed, "authority"},
		{"number 0", func(b *Batch, _ *Event) { b.Number = 0 }, trust.Malformed, "number is 0"},
		{"largest number", func(b *Batch, _ *Event) { b.Number = MaxNumber }, "", ""},
		{"number 2^53", func(b *Batch, _ *Event) { b.Number = MaxNumber + 1 }, trust.Malformed, "number"},
		{"no time", func(b *Batch, _ *Event) { b.Time = 0 }, trust.Malformed, "time 0"},
		{"time in year 10000", func(b *Batch, _ *Event) { b.Time = maxTime + 1 }, trust.Malformed, "time"},
		{"no events", func(b *Batch, _ *Event) { b.Events = nil }, trust.Malformed, "0 events"},
		{"unknown kind", func(_ *Batch, e *Event) { e.Kind = 9 }, trust.Malformed, "kind 9 in event 1"},
		{"kind 0", func(_ *Batch, e *Event) { e.Kind = 0 }, trust.Malformed, "kind 0 in event 1"},
		{"unknown status", func(_ *Batch, e *Event) { e.Status = 12 }, trust.Malformed, "status 12 in event 1"},
		{"status 0", func(_ *Batch, e *Event) { e.Status = 0 }, trust.Malformed, "status 0 in event 1"},
		{"no subject", func(_ *Batch, e *Event) { e.Subject = trust.Subject{} }, trust.Malformed, "subject of event 1"},
		{"no effective", func(_ *Batch, e *Event) { e.Effective = 0 }, trust.Malformed, "effective time 0 in event 1"},
		{"effective before 1970", func(_ *Batch, e *Event) { e.Effective = -1 }, "", ""},
		{
			"effective in year 10000",
			func(_ *Batch, e *Event) { e.Effective = maxTime + 1 },
			trust.Malformed,
			"effective",
		},
		{
			"effective before year 1",
			func(_ *Batch, e *Event) { e.Effective = minTime - 1 },
			trust.Malformed,
			"effective",
		},
		{"expires in year 10000", func(_ *Batch, e *Event) { e.Expires = maxTime + 1 }, trust.Malformed, "expires"},
		{"reason of 256 bytes", func(_ *Batch, e *Event) { e.Reason = strings.Repeat("r", 256) }, "", ""},
		{
			"reason of 257 bytes",
			func(_ *Batch, e *Event) { e.Reason = strings.Repeat("r", 257) },
			trust.Malformed,
			"reason in event 1",
		},
		{"reason of two lines", func(_ *Batch, e *Event) { e.Reason = "a\nb" }, trust.Malformed, "reason in event 1"},
		{
			"reason that turns around",
			func(_ *Batch, e *Event) { e.Reason = "a\u202eb" },
			trust.Malformed,
			"reason in event 1",
		},
		{"reason with an ideographic space", func(_ *Batch, e *Event) { e.Reason = "伪造\u3000材料" }, "", ""},
		{
			"source status code with a line separator",
			func(_ *Batch, e *Event) { e.SourceStatusCode = "a\u2028" },
			trust.Malformed,
			"invalid source status code in event 1",
		},
		{"reason not UTF-8", func(_ *Batch, e *Event) { e.Reason = "\xff" }, trust.Malformed, "reason in event 1"},
		{
			"source status code of 64 bytes",
			func(_ *Batch, e *Event) { e.SourceStatusCode = strings.Repeat("s", 64) },
			"",
			"",
		},
		{
			"source status code of 65 bytes",
			func(_ *Batch, e *Event) { e.SourceStatusCode = strings.Repeat("s", 65) },
			trust.Malformed,
			"invalid source status code in event 1",
		},
		{"a credential that names a licence", func(_ *Batch, e *Event) {
			e.Status = StatusValid
			e.Licence = new(testSubject(9))
		}, trust.Malformed, "only an affirmation"},
		{"superseded with successor", func(_ *Batch, e *Event) {
			e.Status = StatusSuperseded
			e.Successor = link()
		}, "", ""},
		{"transferred without successor yet", func(_ *Batch, e *Event) { e.Status = StatusTransferred }, "", ""},
		{"valid with successor", func(_ *Batch, e *Event) {
			e.Status = StatusValid
			e.Successor = link()
		}, trust.Malformed, "successor"},
		{"revoked with successor", func(_ *Batch, e *Event) { e.Successor = link() }, trust.Malformed, "successor"},
		{"successor in no province", func(_ *Batch, e *Event) {
			e.Status = StatusSuperseded
			e.Successor = &Link{"33", testSubject(8)}
		}, trust.Malformed, "link in event 1"},
		{"successor without subject", func(_ *Batch, e *Event) {
			e.Status = StatusSuperseded
			e.Successor = &Link{Province: "330000"}
		}, trust.Malformed, "link in event 1"},
		{"its own successor", func(_ *Batch, e *Event) {
			e.Status = StatusSuperseded
			e.Successor = &Link{"310000", e.Subject}
		}, trust.Malformed, "own subject"},
		{
			"corrects index 4096",
			func(_ *Batch, e *Event) { e.Corrects = &EventRef{0, MaxEvents} },
			trust.Malformed,
			"corrects",
		},
		{
			"corrects position 2^53",
			func(_ *Batch, e *Event) { e.Corrects = &EventRef{MaxNumber + 1, 0} },
			trust.Malformed,
			"corrects",
		},
		{"crl that is revoked", func(_ *Batch, e *Event) {
			e.Kind = KindCRL
			e.Expires = monday
		}, trust.Malformed, "kind crl"},
		{"crl without next update", func(_ *Batch, e *Event) {
			e.Kind = KindCRL
			e.Status = StatusValid
		}, trust.Malformed, "next update"},
		{"crl with a correction", func(_ *Batch, e *Event) {
			e.Kind = KindCRL
			e.Status = StatusValid
			e.Expires = monday
			e.Corrects = &EventRef{}
		}, trust.Malformed, "correction"},
		{"crl with a licence", func(b *Batch, e *Event) {
			b.Authority = CRLAuthority
			b.Operator = true
			b.Events[0].Kind = KindCRL
			b.Events[0].Expires = monday + day
			b.Events[0].Licence = &trust.Subject{1}
			e.Kind = KindCertificate
		}, trust.Malformed, "kind crl must not have a link"},
		{"crl number in hexadecimal", func(_ *Batch, e *Event) {
			e.Kind = KindCRL
			e.Status = StatusValid
			e.Expires = monday
			e.SourceStatusCode = "0a"
		}, trust.Malformed, "decimal"},
		{"issuance", func(_ *Batch, e *Event) {
			e.Kind = KindIssuance
			e.Status = StatusValid
		}, "", ""},
		{
			"affirmation that is revoked",
			func(_ *Batch, e *Event) { e.Kind = KindAffirmation },
			trust.Malformed,
			"kind affirmation",
		},
		{"file that expires", func(_ *Batch, e *Event) {
			e.Kind = KindFile
			e.Expires = e.Effective + 1
		}, trust.Malformed, "kind file must not set expires"},
		{
			"issuance that is revoked",
			func(_ *Batch, e *Event) { e.Kind = KindIssuance },
			trust.Malformed,
			"kind issuance",
		},
		{"crl from an authority", func(b *Batch, e *Event) {
			b.Operator = true
			e.Kind = KindCRL
			e.Status = StatusValid
			e.Expires = monday + day
		}, trust.Malformed, "only a CRL import"},
		{"events from a CRL", func(b *Batch, e *Event) {
			b.Authority = CRLAuthority
			b.Operator = true
			b.Events[0].Kind = KindCRL
			b.Events[0].Expires = monday + day
			e.Kind = KindCertificate
		}, "", ""},
		{"events from a CRL without the operator", func(b *Batch, e *Event) {
			b.Authority = CRLAuthority
			b.Events[0].Kind = KindCertificate
			e.Kind = KindCertificate
		}, trust.Malformed, "must be signed by the operator"},
		{"a credential from a CRL", func(b *Batch, _ *Event) {
			b.Authority = CRLAuthority
			b.Operator = true
		}, trust.Malformed, "and no others"},
		{"one subject, one time, twice", func(b *Batch, e *Event) {
			b.Events[0] = Event{Kind: e.Kind, Subject: e.Subject, Status: StatusValid, Effective: e.Effective}
		}, trust.Contradiction, "events 0 and 1"},
		{"one subject, two times", func(b *Batch, e *Event) {
			b.Events[0] = Event{Kind: e.Kind, Subject: e.Subject, Status: StatusValid, Effective: e.Effective - 1}
		}, "", ""},
		{"one subject, two kinds", func(b *Batch, e *Event) {
			b.Events[0] = Event{Kind: KindSeal, Subject: e.Subject, Status: StatusValid, Effective: e.Effective}
		}, "", ""},
	}

	key := newKey(t)
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b := &Batch{
				Province:  "310000",
				Authority: "A",
				Number:    1,
				Time:      monday,
				Events: []Event{
					{Kind: KindCredential, Subject: testSubject(1), Status: StatusValid, Effective: monday},
					{Kind: KindCredential, Subject: testSubject(2), Status: StatusRevoked, Effective: monday},
				},
			}
			tt.change(b, &b.Events[1])
			_, err := b.Sign(key)
			assertRefusalMentions(t, "Sign", err, tt.code, tt.wantDetail)

			// ReadBatch must give the same result for a batch that was signed without validation.
			_, readErr := ReadBatch(signUnvalidated(t, encodeBatch(b), key))
			if !strings.Contains(tt.name, "UTF-8") {
				assertRefusalMentions(t, "ReadBatch", readErr, tt.code, tt.wantDetail)
			} else if readErr == nil {
				t.Error("ReadBatch of text that is not UTF-8 = nil, want a refusal")
			}
		})
	}
}

// assertRefusal checks that err is a refusal with the given code. An empty code requires a nil error.
func assertRefusal(t *testing.T, what string, err error, code trust.RefusalCode) {
	t.Helper()
	assertRefusalMentions(t, what, err, code, "")
}

// assertRefusalMentions is like assertRefusal, but the refusal's detail must also contain wantDetail.
func assertRefusalMentions(t *testing.T, what string, err error, code trust.RefusalCode, wantDetail string) {
	t.Helper()
	if code == "" {
		if err != nil {
			t.Errorf("%s = %v, want no error", what, err)
		}

		return
	}

	r, ok := trust.AsRefusal(err)
	if !ok || r.Code != code {
		t.Errorf("%s = %v, want the refusal %s", what, err, code)
	} else if !strings.Contains(r.Detail, wantDetail) {
		t.Errorf("%s = %v, want a detail that contains %q", what, err, wantDetail)
	}
}

// signUnvalidated makes the signed form of any payload.
func signUnvalidated(t testing.TB, payload []byte, key *sm2sig.PrivateKey) []byte {
	t.Helper()
	id := key.Public().ID()
	protected := encode(&protectedHeaders{Algorithm: Algorithm, KeyID: id[:], Type: PayloadType})
	return signWithHeaders(t, protected, payload, key)
}

func signWithHeaders(t testing.TB, protected, payload []byte, key *sm2sig.PrivateKey) []byte {
	t.Helper()
	signature, err := key.SignRaw(toBeSigned(protected, payload))
	if err != nil {
		t.Fatal(err)
	}

	return encode(&coseSign1{Protected: protected, Payload: payload, Signature: signature})
}

func TestBatchTooLarge(t *testing.T) {
	b := &Batch{Province: "310000", Authority: "A", Number: 1, Time: monday}
	for i := range MaxEvents {
		b.Events = append(b.Events, Event{
			Kind:      KindCredential,
			Subject:   testSubject(i),
			Status:    StatusRevoked,
			Effective: monday,
			Reason:    strings.Repeat("r", 256),
		})
	}

	_, err := b.Sign(newKey(t))
	assertRefusalMentions(t, "Sign of 4096 long events", err, trust.TooLarge, "fewer events")
	_, err = ReadBatch(make([]byte, MaxBatchBytes+1))
	assertRefusalMentions(t, "ReadBatch of 1 MiB + 1", err, trust.TooLarge, "1048577")
	b.Events = append(b.Events, b.Events[0])
	_, err = b.Sign(newKey(t))
	assertRefusalMentions(t, "Sign of 4097 events", err, trust.Malformed, "4097 events")
}

// TestOneEncodingOnly checks that ReadBatch rejects every non-canonical payload, header and
// envelope.
func TestOneEncodingOnly(t *testing.T) {
	key := newKey(t)
	id := key.Public().ID()
	payload := encodeBatch(&Batch{
		Province:  "310000",
		Authority: "A",
		Number:    1,
		Time:      monday,
		Events: []Event{
			{Kind: KindCredential, Subject: testSubject(1), Status: StatusRevoked, Effective: monday}},
	})
	payloadHex := hex.EncodeToString(payload)
	replaceHex := func(old, new string) []byte {
		if strings.Count(payloadHex, old) != 1 {
			t.Fatalf("%q stands %d times in %s, want once", old, strings.Count(payloadHex, old), payloadHex)
		}

		b, err := hex.DecodeString(strings.Replace(payloadHex, old, new, 1))
		if err != nil {
			t.Fatal(err)
		}

		return b
	}

	subject := "025820" + testSubject(1).String()
	payloads := map[string][]byte{
		"longer integer":          replaceHex("0401051a", "041801051a"),
		"another order of keys":   replaceHex("036141"+"0401", "0401"+"036141"),
		"duplicate key":           replaceHex("a7010102", "a801010101"+"02"),
		"unknown key":             replaceHex("a7010102", "a80001010102"),
		"version 0":               replaceHex("a7010102", "a7010002"),
		"operator as integer":     replaceHex("06f40781", "06000781"),
		"operator null":           replaceHex("06f40781", "06f60781"),
		"indefinite events":       append(replaceHex("06f40781", "06f4079f"), 0xff),
		"province as bytes":       replaceHex("0266333130", "0246333130"),
		"subject of 31 bytes":     replaceHex(subject, "02581f"+testSubject(1).String()[2:]),
		"subject of 33 bytes":     replaceHex(subject, "02582100"+testSubject(1).String()),
		"subject as text":         replaceHex(subject, "027820"+strings.Repeat("41", 32)),
		"subject null":            replaceHex(subject, "02f6"),
		"tagged time":             replaceHex("041a", "04c11a"),
		"float kind":              replaceHex("0781a4"+"0101", "0781a4"+"01f93c00"),
		"trailing byte":           append(bytes.Clone(payload), 0),
		"cut short":               payload[:len(payload)-1],
		"empty":                   {},
		"an array, not a map":     {0x80},
		"text keys":               replaceHex("a7010102", "a76131"+"0102"),
		"events of a huge length": replaceHex("06f40781", "06f4079a00ffffff"),
	}

	// Missing and superfluous fields also change the map's header.
	sixMembers := replaceHex("a7010102", "a6010102")
	payloads["no operator"] = bytes.Replace(sixMembers, []byte{0x06, 0xf4, 0x07}, []byte{0x07}, 1)
	payloads["no version"] = replaceHex("a7010102", "a602")
	payloads["expires zero written"] = append(replaceHex("0781a4", "0781a5"), 0x05, 0x00)
	payloads["reason empty written"] = append(replaceHex("0781a4", "0781a5"), 0x06, 0x60)
	payloads["key 8 without a value"] = append(replaceHex("0781a4", "0781a5"), 0x08)
	payloads["successor null"] = append(replaceHex("0781a4", "0781a5"), 0x09, 0xf6)
	payloads["successor of one member"] = append(replaceHex("0781a4", "0781a5"), 0x09, 0x81, 0x60)
	payloads["corrects with a negative position"] = append(replaceHex("0781a4", "0781a5"), 0x0a, 0x82, 0x20, 0x00)
	payloads["deep nesting"] = append(
		replaceHex("0781a4", "0781a5"),
		append([]byte{0x09}, bytes.Repeat([]byte{0x81}, 1000)...)...,
	)
	for name, p := range payloads {
		t.Run("payload/"+name, func(t *testing.T) {
			_, err := ReadBatch(signUnvalidated(t, p, key))
			assertRefusal(t, "ReadBatch, payload with "+name, err, trust.Malformed)
		})
	}

	if _, err := ReadBatch(signUnvalidated(t, payload, key)); err != nil {
		t.Fatalf("ReadBatch of the payload as it is: %v", err)
	}

	protected := map[string]any{
		"no headers":             map[int]any{},
		"another algorithm":      protectedHeaders{-7, id[:], PayloadType},
		"another typ":            protectedHeaders{Algorithm, id[:], "application/vnd.hutong.head+json"},
		"short kid":              protectedHeaders{Algorithm, id[:8], PayloadType},
		"no kid":                 map[int]any{1: Algorithm, 16: PayloadType},
		"one more header":        map[int]any{1: Algorithm, 4: id[:], 16: PayloadType, 3: 0},
		"a critical header":      map[int]any{1: Algorithm, 2: []int{1}, 4: id[:], 16: PayloadType},
		"algorithm as text":      map[int]any{1: "SM2", 4: id[:], 16: PayloadType},
		"typ as a number":        map[int]any{1: Algorithm, 4: id[:], 16: 60},
		"an array":               []int{1},
		"one more private label": map[int]any{1: Algorithm, 4: id[:], 16: PayloadType, -70002: 1},
	}
	for name, p := range protected {
		t.Run("protected headers/"+name, func(t *testing.T) {
			_, err := ReadBatch(signWithHeaders(t, encode(p), payload, key))
			assertRefusal(t, "ReadBatch, protected headers with "+name, err, trust.Malformed)
		})
	}

	good, err := ReadBatch(signUnvalidated(t, payload, key))
	if err != nil {
		t.Fatal(err)
	}

	prot := encode(&protectedHeaders{Algorithm: Algorithm, KeyID: id[:], Type: PayloadType})
	outer := map[string][]byte{
		"no tag": encode([]any{prot, struct{}{}, payload, good.signature}),
		"another tag": encode(cbor.Tag{
			Number:  98,
			Content: []any{prot, struct{}{}, payload, good.signature},
		}),
		"two tags": encode(cbor.Tag{Number: 55799, Content: cbor.RawMessage(good.Raw)}),
		"an unprotected header": encode(cbor.Tag{
			Number:  18,
			Content: []any{prot, map[int]any{4: id[:]}, payload, good.signature},
		}),
		"detached payload": encode(cbor.Tag{Number: 18, Content: []any{prot, struct{}{}, nil, good.signature}}),
		"signature of 63 bytes": encode(cbor.Tag{
			Number:  18,
			Content: []any{prot, struct{}{}, payload, good.signature[:63]},
		}),
		"a fifth member": encode(cbor.Tag{
			Number:  18,
			Content: []any{prot, struct{}{}, payload, good.signature, 0},
		}),
		"three members": encode(cbor.Tag{Number: 18, Content: []any{prot, struct{}{}, payload}}),
		"protected as a map": encode(cbor.Tag{
			Number:  18,
			Content: []any{cbor.RawMessage(prot), struct{}{}, payload, good.signature},
		}),
		"payload as an array": encode(cbor.Tag{
			Number:  18,
			Content: []any{prot, struct{}{}, []int{1, 2}, good.signature},
		}),
		"tag in two bytes": append([]byte{0xd8, 0x12}, good.Raw[1:]...),
		"trailing byte":    append(bytes.Clone(good.Raw), 0),
		"text":             []byte("not a batch"),
	}
	for name, raw := range outer {
		t.Run("envelope/"+name, func(t *testing.T) {
			_, err := ReadBatch(raw)
			assertRefusal(t, "ReadBatch, "+name, err, trust.Malformed)
		})
	}
}

// After any bit flip, the batch is rejected or its signature is invalid.
func TestEveryFlippedBitIsNoticed(t *testing.T) {
	key := newKey(t)
	raw := mustSign(t, &Batch{
		Province:  "310000",
		Authority: "A",
		Number:    1,
		Time:      monday,
		Events: []Event{
			{Kind: KindCredential, Subject: testSubject(1), Status: StatusRevoked, Effective: monday}},
	}, key)
	parsed := 0
	for i := range len(raw) * 8 {
		changed := bytes.Clone(raw)
		changed[i/8] ^= 1 << (i % 8)
		b, err := ReadBatch(changed)
		if err != nil {
			continue
		}

		parsed++
		if b.Verify(key.Public()) {
			t.Errorf("bit %d flipped: Verify = true, want false", i)
		}
	}

	if parsed < 512 { // at least the signature's bits leave the structure whole
		t.Errorf("%d of the changed batches could be read, want at least 512, or this test tries nothing", parsed)
	}
}

func TestCheckNotFromFuture(t *testing.T) {
	tests := []struct {
		name            string
		time, effective trust.Time
		want            trust.RefusalCode
	}{
		{"now", monday, monday, ""},
		{"at the limit of the clock skew", monday + 60, monday + 60, ""},
		{"batch from the future", monday + 61, monday, trust.FromFuture},
		{"event from the future", monday, monday + 61, trust.FromFuture},
		{"long ago", monday - 900*day, monday - 9000*day, ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b := &Batch{Time: tt.time, Events: []Event{{Effective: monday}, {Effective: tt.effective}}}
			assertRefusal(t, "CheckNotFromFuture", b.CheckNotFromFuture(monday, time.Minute), tt.want)
		})
	}
}

func TestCheckCorrectsOnlyEarlier(t *testing.T) {
	b := &Batch{Events: []Event{{}, {Corrects: &EventRef{Position: 9}}}}
	if err := b.CheckCorrectsOnlyEarlier(10); err != nil {
		t.Errorf("CheckCorrectsOnlyEarlier(10) of a correction of 9 = %v, want no error", err)
	}

	assertRefusalMentions(t, "CheckCorrectsOnlyEarlier(9) of a correction of 9",
		b.CheckCorrectsOnlyEarlier(9), trust.Malformed, "event 1")
}

func TestSignWithoutKey(t *testing.T) {
	if _, err := newFullBatch().Sign(nil); err == nil {
		t.Error("Sign(nil) succeeded, want an error")
	}
}

func TestAffirmingEventCannotCorrect(t *testing.T) {
	for _, kind := range []Kind{KindIssuance, KindAffirmation} {
		b := newFullBatch()
		b.Events = []Event{correctionOf(1, onDay(StatusValid, 5))}
		b.Events[0].Kind = kind
		assertRefusalMentions(t, kind.String(), b.Check(), trust.Malformed, "no link or correction")
	}
}

func TestNewEventMustExpireAfterTakingEffect(t *testing.T) {
	b := Batch{Events: []Event{validUntil(6 * day)}}
	if err := b.CheckNewDates(); err != nil {
		t.Errorf("CheckNewDates() = %v, want nil", err)
	}

	b.Events[0].Effective = b.Events[0].Expires
	assertRefusalMentions(t, "equal dates", b.CheckNewDates(), trust.Malformed, "expires must be later")
}

func TestEventRefOrder(t *testing.T) {
	ordered := []EventRef{{Position: 1}, {Position: 1, Index: 5}, {Position: 2}}
	for i, a := range ordered {
		for k, b := range ordered {
			if got := a.Before(b); got != (i < k) {
				t.Errorf("%v.Before(%v) = %t, want %t", a, b, got, i < k)
			}
		}
	}
}

func TestBatchUnderAnUnlistedKeyIsRefused(t *testing.T) {
	var batch SignedBatch
	batch.Authority = "A"
	_, err := batch.VerifyUnder(&list.List{Anchors: []list.Anchor{{Authority: "A"}}})
	assertRefusal(t, "VerifyUnder", err, trust.UnknownKey)
}
