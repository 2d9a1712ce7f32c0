package head_test

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var start = must(trust.ParseTime("2026-11-22T08:00:00Z"))

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

// Keys 0 and 1 are the province's head keys.
var keys = sync.OnceValue(func() (keys [4]*sm2sig.PrivateKey) {
	for i := range keys {
		keys[i] = must(sm2sig.Generate(nil))
	}

	return keys
})

func newNationalEntry() *national.Province {
	return &national.Province{
		Code:   "310000",
		Status: national.Admitted,
		Since:  start - 1000,
		Epoch:  1,
		HeadKeys: []national.Key{must(national.NewKey(keys()[0], national.RoleHead, "310000")),
			must(national.NewKey(keys()[1], national.RoleHead, "310000"))},
	}
}

func newHead() *head.Head {
	return &head.Head{
		Version:      1,
		Province:     "310000",
		Epoch:        1,
		Sequence:     100,
		Issued:       start,
		TrustList:    head.ListRef{Number: 3, Digest: trust.Digest{3}},
		Log:          national.LogState{Size: 50, Root: trust.Digest{50}},
		NationalList: head.NationalRef{Sequence: 2, Digest: trust.Digest{2}},
	}
}

// signHead applies the changes to the result of newHead and signs it.
func signHead(changes ...func(*head.Head)) *head.Document {
	h := newHead()
	for _, change := range changes {
		change(h)
	}

	return must(head.Read(must(h.Sign(keys()[0]))))
}

func refusalCode(err error) trust.RefusalCode {
	var refusal *trust.Refusal
	switch {
	case err == nil:
		return ""
	case errors.As(err, &refusal):
		return refusal.Code
	}

	return "error"
}

func TestHeadsThatAreRefused(t *testing.T) {
	for _, test := range []struct {
		name       string
		want       trust.RefusalCode
		wantDetail string
		change     func(*head.Head)
	}{
		{"as it is", "", "", func(*head.Head) {}},
		{"empty log", "", "", func(h *head.Head) { h.Log = national.LogState{Root: sm3.Sum()} }},
		{"unknown version", trust.UnsupportedVersion, "format version is 2", func(h *head.Head) { h.Version = 2 }},
		{"no province", trust.Malformed, "province", func(h *head.Head) { h.Province = "" }},
		{"epoch 0", trust.Malformed, "epoch", func(h *head.Head) { h.Epoch = 0 }},
		{"sequence 0", trust.Malformed, "sequence", func(h *head.Head) { h.Sequence = 0 }},
		{"sequence above 2^53-1", trust.Malformed, "sequence", func(h *head.Head) { h.Sequence = 1 << 53 }},
		{"no issue time", trust.Malformed, "issued", func(h *head.Head) { h.Issued = 0 }},
		{"no list", trust.Malformed, "trustList", func(h *head.Head) { h.TrustList = head.ListRef{} }},
		{"list without a digest", trust.Malformed, "trustList", func(h *head.Head) {
			h.TrustList.Digest = trust.Digest{}
		}},
		{"no national list", trust.Malformed, "nationalList", func(h *head.Head) {
			h.NationalList = head.NationalRef{}
		}},
		{"no root", trust.Malformed, "log", func(h *head.Head) { h.Log.Root = trust.Digest{} }},
		{"empty log with a root", trust.Contradiction, "log", func(h *head.Head) { h.Log.Size = 0 }},
		{"log with the root of nothing", trust.Contradiction, "log", func(h *head.Head) { h.Log.Root = sm3.Sum() }},
	} {
		h := newHead()
		test.change(h)
		_, err := h.Payload()
		if refusalCode(err) != test.want || (err != nil && !strings.Contains(fmt.Sprint(err), test.wantDetail)) {
			t.Errorf("%s: Payload() = %v, want %q about %q", test.name, err, test.want, test.wantDetail)
		}
	}
}

func TestReadIsStrict(t *testing.T) {
	payload := string(must(newHead().Payload()))
	signEnvelope := func(payloadType, payload string) []byte {
		e := dsse.New(payloadType, []byte(payload))
		if err := e.Sign(keys()[0]); err != nil {
			t.Fatal(err)
		}

		return must(e.Marshal())
	}

	replace := func(old, new string) []byte {
		if strings.Count(payload, old) == 0 {
			t.Fatalf("the payload is missing %q, want it there to be replaced", old)
		}

		return signEnvelope(head.PayloadType, strings.Replace(payload, old, new, 1))
	}

	for _, test := range []struct {
		name string
		raw  []byte
		want trust.RefusalCode
	}{
		{"as it is", signEnvelope(head.PayloadType, payload), ""},
		{"nothing", nil, trust.Malformed},
		{"too large", make([]byte, head.MaxBytes+1), trust.TooLarge},
		{"a list's payload type", signEnvelope(list.PayloadType, payload), trust.Malformed},
		{"text after the payload", signEnvelope(head.PayloadType, payload+" 1"), trust.Malformed},
		{"unknown field", replace(`"sequence"`, `"custom":1,"sequence"`), trust.Malformed},
		{"missing member", replace(`"sequence":100,`, ``), trust.Malformed},
		{"member twice", replace(`"sequence":100`, `"sequence":100,"sequence":100`), trust.Malformed},
		{"other letter case", replace(`"sequence"`, `"Sequence"`), trust.Malformed},
		{"null", replace(`"sequence":100`, `"sequence":null`), trust.Malformed},
		{"digest in capitals", replace(`"digest":"03`, `"digest":"0A`), trust.Malformed},
	} {
		if _, err := head.Read(test.raw); refusalCode(err) != test.want {
			t.Errorf("%s: Read() = %v, want %q", test.name, err, test.want)
		}
	}
}

// Flipping any bit of an envelope gets the head rejected.
func TestFlippedBits(t *testing.T) {
	raw := must(newHead().Sign(keys()[0]))
	for i := range 8 * len(raw) {
		bad := bytes.Clone(raw)
		bad[i/8] ^= 1 << (i % 8)
		d, err := head.Read(bad)
		if err == nil {
			err = d.CheckSigned(newNationalEntry())
		}

		if err == nil {
			t.Errorf("bit %d flipped in %.30q: Read and CheckSigned = nil, want a refusal", i, raw[max(0, i/8-10):])
		}
	}
}

// The national entry of province 310000 lists keys 0 and 1 as its head keys.
func TestCheckSigned(t *testing.T) {
	signWithKey := func(n int) *head.Document { return must(head.Read(must(newHead().Sign(keys()[n])))) }
	forged := func() *head.Document {
		e := must(dsse.Parse(must(newHead().Sign(keys()[3])), head.MaxBytes))
		e.Signatures[0].KeyID = keys()[0].Public().ID().String()
		return must(head.Read(must(e.Marshal())))
	}

	unsigned := must(head.Read(must(dsse.New(head.PayloadType, must(newHead().Payload())).Marshal())))
	for _, test := range []struct {
		name   string
		d      *head.Document
		want   trust.RefusalCode
		change func(*national.Province)
	}{
		{"one head key", signWithKey(0), "", nil},
		{"the other head key", signWithKey(1), "", nil},
		{"a stranger's", signWithKey(2), trust.UnknownKey, nil},
		{"a stranger's under a listed key's id", forged(), trust.BadSignature, nil},
		{"unsigned", unsigned, trust.UnknownKey, nil},
		{
			"another province's entry",
			signWithKey(0),
			trust.ForeignProvince,
			func(e *national.Province) { e.Code = "330000" },
		},
		{
			"key no longer listed",
			signWithKey(0),
			trust.UnknownKey,
			func(e *national.Province) { e.HeadKeys = e.HeadKeys[1:] },
		},
	} {
		e := newNationalEntry()
		if test.change != nil {
			test.change(e)
		}

		if err := test.d.CheckSigned(e); refusalCode(err) != test.want {
			t.Errorf("%s: CheckSigned() = %v, want %q", test.name, err, test.want)
		}
	}
}

func TestSignPayloadRepeatsAnAgreedPayload(t *testing.T) {
	payload := must(newHead().Payload())
	a := must(head.Read(must(head.SignPayload(payload, keys()[0]))))
	b := must(head.Read(must(head.SignPayload(payload, keys()[1]))))
	why, yes := head.Contradicts(a, b)
	if yes {
		t.Errorf("two signatures over one payload: Contradicts() = %q, %v, want no contradiction", why, yes)
	}

	if a.Digest != b.Digest {
		t.Errorf("the digests are %s and %s, want them equal", a.Digest, b.Digest)
	}
}

// The head was issued at start. Its age is never negative.
func TestAge(t *testing.T) {
	h := newHead()
	for _, test := range []struct {
		now  trust.Time
		want time.Duration
	}{{start, 0}, {start + 90, 90 * time.Second}, {start - 5, 0}} {
		if got := h.Age(test.now); got != test.want {
			t.Errorf("Age(issued %+d s) = %v, want %v", test.now-start, got, test.want)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(must(newHead().Payload()))
	f.Add(must(newHeadWithExtensions().Payload()))
	f.Add(must(newHead().Sign(keys()[0])))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) == 0 {
			return
		}

		for _, raw := range [][]byte{data, must(dsse.New(head.PayloadType, data).Marshal())} {
			d, err := head.Read(raw)
			if err != nil {
				if refusalCode(err) == "error" {
					t.Errorf("Read() = %v, want a refusal", err)
				}

				continue
			}

			again, err := head.ReadPayload(must(d.Payload()))
			if err != nil || !reflect.DeepEqual(*again, d.Head) {
				t.Errorf("reading what Payload wrote = %v, %v, want the same head", again, err)
			}
		}
	})
}

// An earlier result is reused only for the same head, while its key is listed, and against the same
// predecessor. The national entry lists keys 0 and 1.
func TestVerifyAgain(t *testing.T) {
	d := must(head.Read(must(newHead().Sign(keys()[0]))))
	e := newNationalEntry()
	v := must(d.Verify(e, nil))
	if again, err := d.Verify(newNationalEntry(), v); again != v {
		t.Errorf("Verify() again = %p, %v, want the earlier result", again, err)
	}

	dropped := newNationalEntry()
	dropped.HeadKeys = dropped.HeadKeys[1:]
	if _, err := d.Verify(dropped, v); refusalCode(err) != trust.UnknownKey {
		t.Errorf("Verify() after the key was dropped = %v, want %q", err, trust.UnknownKey)
	}

	forged := must(head.Read(must(newHead().Sign(keys()[2]))))
	for _, earlier := range []*head.Verified{v, {}} {
		if _, err := forged.Verify(e, earlier); refusalCode(err) != trust.UnknownKey {
			t.Errorf("Verify() with the result for another head = %v, want %q", err, trust.UnknownKey)
		}
	}

	policy := national.DefaultPolicy()
	v = must(v.VerifyFollows(nil, e, start, policy))
	_, err := v.VerifyFollows(signHead(func(h *head.Head) { h.Sequence++ }), e, start, policy)
	if refusalCode(err) != trust.Rollback {
		t.Errorf("VerifyFollows() of a later head = %v, want %q", err, trust.Rollback)
	}

	next := newNationalEntry()
	next.Epoch++
	if _, err := v.VerifyFollows(nil, next, start, policy); refusalCode(err) != trust.WrongEpoch {
		t.Errorf("VerifyFollows() in the next epoch = %v, want %q", err, trust.WrongEpoch)
	}
}
