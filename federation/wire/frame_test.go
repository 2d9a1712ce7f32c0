package wire

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// sampleMessages holds one of every message, with its bytes as docs/formats/federation.md has them.
var sampleMessages = []struct {
	message Message
	wantHex string
}{
	{&Push{Head: []byte{1}, List: []byte{2, 3}, From: 500, Leaves: [][]byte{{6}}}, "8441014202031901f4814106"},
	{&Push{Head: []byte{1}}, "844101400080"},
	{
		&PushResponse{Outcome: OutcomeRefused, Code: "rollback", Detail: "head 3"},
		"830368726f6c6c6261636b66686561642033",
	},
	{
		&Summary{
			NationalSequence: 7,
			NationalDigest:   trust.Digest{0xaa},
			Provinces: []ProvinceSummary{{
				Province: "310000",
				Epoch:    1,
				Sequence: 2,
				Digest:   trust.Digest{0xbb},
				Size:     9,
			}},
			Reads: 1,
		},
		"86075820aa" + strings.Repeat("00", 31) + "8185663331303030300102" + "5820bb" + strings.Repeat("00", 31) +
			"090180f4",
	},
	{
		&ExchangeResponse{Summary: Summary{Reads: 1}, Heads: [][]byte{{1}}, Time: 1000},
		"8486005820" + strings.Repeat("00", 32) + "800180f48141011903e8f4",
	},
	{&ExchangeRest{}, "8180"},
	{&Offer{Sequence: 7, Digest: trust.Digest{0xaa}}, "82075820aa" + strings.Repeat("00", 31)},
	{&NationalRequest{From: 3}, "82035820" + strings.Repeat("00", 32)},
	{&NationalResponse{Lists: [][]byte{{1}, {2}}}, "818241014102"},
	{
		&ListRequest{Province: "820000", Digest: trust.Digest{1}, Base: trust.Digest{2}},
		"8366383230303030582001" + strings.Repeat("00", 31) + "582002" + strings.Repeat("00", 31),
	},
	{&ListResponse{Patch: []byte{1}}, "814101"},
	{&LogRequest{Province: "310000", Size: 300, Level: 5, Index: 2}, "8466333130303030" + "19012c0502"},
	{
		&LogResponse{Level: 1, Leaves: [][]byte{{1}, {2}}, Path: []trust.Digest{{0xcc}}},
		"830182410141028" + "15820cc" + strings.Repeat("00", 31),
	},
	{&LogResponse{}, "83008080"},
	{&EvidenceRequest{Province: "310000", Epoch: 2}, "826633313030303002"},
	{&EvidenceResponse{File: []byte{1}}, "814101"},
	{
		&SubjectKeyRequest{Province: "820000", Digest: trust.Digest{1}},
		"8266383230303030582001" + strings.Repeat("00", 31),
	},
	{&UsageRequest{Records: []UsageRecord{sampleRecord}}, "8181" + sampleRecordHex},
	{&UsageResponse{StoredCount: 1}, "8101"},
	{&QueryRequest{Query: []byte{0xaa}}, "8141aa"},
	{&QueryResponse{Refusal: trust.Expired}, "82406765787069726564"},
	{&SubjectKeyResponse{}, "8140"},
	{&SubjectKeyResponse{Key: bytes.Repeat([]byte{7}, 32)}, "815820" + strings.Repeat("07", 32)},
}

const sampleRecordHex = "8c50070000000000000000000000000000001a6b49d200663333303030307231313333303030303030323438323336354166333130303030723131333130303030303032343230303834595820090000000000000000000000000000000000000000000000000000000000000002817263726564656e7469616c2d7265766f6b6564606060"

// A sample of every message type encodes to its known bytes, and does so again after being decoded.
func TestMessagesRoundTrip(t *testing.T) {
	for _, s := range sampleMessages {
		var wire bytes.Buffer
		if err := Write(&wire, s.message); err != nil {
			t.Errorf("Write(%T) = %v", s.message, err)
			continue
		}

		if got := hex.EncodeToString(wire.Bytes()[lengthPrefixSize:]); got != s.wantHex {
			t.Errorf("bytes of %T = %s, want %s", s.message, got, s.wantHex)
		}

		decoded := reflect.New(reflect.TypeOf(s.message).Elem()).Interface().(Message)
		if err := Read(&wire, unlimitedScope{}, decoded); err != nil {
			t.Errorf("Read(%T) = %v", s.message, err)
			continue
		}

		reencoded, err := encode(decoded)
		if err != nil || hex.EncodeToString(reencoded) != s.wantHex {
			t.Errorf("bytes of %T read and written = %x, %v; want %s", s.message, reencoded, err, s.wantHex)
		}
	}
}

// The page that specifies the wire shows exactly these bytes.
func TestPageHasTheBytes(t *testing.T) {
	raw, err := os.ReadFile("../../docs/formats/federation.md")
	if err != nil {
		t.Fatal(err)
	}

	page := strings.NewReplacer(" ", "", "\n", "").Replace(string(raw))
	for _, s := range sampleMessages {
		if !strings.Contains(page, s.wantHex) {
			t.Errorf("docs/formats/federation.md is missing the bytes of %T: %s", s.message, s.wantHex)
		}

		if limit := formatThousands(s.message.maxSize()); !strings.Contains(string(raw), "at most "+limit+" bytes") {
			t.Errorf("docs/formats/federation.md is missing the limit of %T: %s bytes", s.message, limit)
		}
	}
}

// formatThousands writes n with a comma before every three digits.
func formatThousands(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}

	return fmt.Sprintf("%s,%03d", formatThousands(n/1000), n%1000)
}

// A response that is filled to its limit with small national lists can still be encoded.
func TestManySmallListsFit(t *testing.T) {
	m := &NationalResponse{Lists: TruncateItems(repeatItem(1<<20, make([]byte, 100)), MaxChainBytes)}
	if body, err := encode(m); err != nil || len(body) < MaxChainBytes {
		t.Errorf("answer of %d lists of 100 bytes = %d bytes, %v; want a full one", len(m.Lists), len(body), err)
	}
}

// Every truncated, extended or altered encoding is rejected, or is the canonical encoding of
// another message.
func TestMessagesHaveOneEncoding(t *testing.T) {
	for _, s := range sampleMessages {
		body := must(encode(s.message))
		newEmptyMessage := func() Message { return reflect.New(reflect.TypeOf(s.message).Elem()).Interface().(Message) }
		for i := range body {
			if err := decode(body[:i], newEmptyMessage()); err == nil {
				t.Errorf("decode(%T cut to %d bytes) = nil, want an error", s.message, i)
			}
		}

		if err := decode(append(body[:len(body):len(body)], 0), newEmptyMessage()); err == nil {
			t.Errorf("decode(%T and a byte) = nil, want an error", s.message)
		}

		for i := range body {
			for bit := range 8 {
				changed := bytes.Clone(body)
				changed[i] ^= 1 << bit
				m := newEmptyMessage()
				if decode(changed, m) != nil {
					continue
				}

				if reencoded, err := encode(m); err != nil || !bytes.Equal(reencoded, changed) {
					t.Errorf("decode(%x) as %T is taken and written as %x, %v", changed, m, reencoded, err)
				}
			}
		}
	}
}

func TestInvalidMessagesAreRefused(t *testing.T) {
	big := uint64(1) << 53
	for name, m := range map[string]Message{
		"push without a head":      &Push{},
		"push with a large head":   &Push{Head: make([]byte, head.MaxBytes+1)},
		"push with large extras":   &Push{Head: []byte{1}, List: make([]byte, MaxAttachedBytes), Leaves: [][]byte{{1}}},
		"push with an empty leaf":  &Push{Head: []byte{1}, Leaves: [][]byte{{}}},
		"push with a large number": &Push{Head: []byte{1}, From: big},
		"answer 0":                 &PushResponse{},
		"answer 5":                 &PushResponse{Outcome: 5},
		"answer with odd code":     &PushResponse{Outcome: OutcomeRefused, Code: "No Way"},
		"answer with long detail": &PushResponse{
			Outcome: OutcomeRefused,
			Detail:  strings.Repeat("x", MaxDetailBytes+1),
		},
		"summary out of order": &Summary{
			Provinces: []ProvinceSummary{{Province: "330000"}, {Province: "310000"}},
		},
		"summary with a province twice": &Summary{
			Provinces: []ProvinceSummary{{Province: "330000"}, {Province: "330000"}},
		},
		"summary of no province":       &Summary{Provinces: []ProvinceSummary{{Province: "33"}}},
		"summary of too many forks":    &Summary{Rivals: make([]trust.Digest, MaxRivals+1)},
		"summary of too many":          &Summary{Provinces: make([]ProvinceSummary, MaxProvinces+1)},
		"summary with large number":    &Summary{Provinces: []ProvinceSummary{{Province: "330000", Size: big}}},
		"exchange with empty head":     &ExchangeRest{Heads: [][]byte{{}}},
		"exchange with large head":     &ExchangeRest{Heads: [][]byte{make([]byte, head.MaxBytes+1)}},
		"exchange with many heads":     &ExchangeRest{Heads: repeatItem(MaxProvinces+1, []byte{1})},
		"exchange with bad summary":    &ExchangeResponse{Summary: Summary{NationalSequence: big}},
		"exchange with a large time":   &ExchangeResponse{Time: big},
		"offer of a large number":      &Offer{Sequence: big},
		"national from a large number": &NationalRequest{From: big},
		"national with an empty list":  &NationalResponse{Lists: [][]byte{{}}},
		"list of nobody":               &ListRequest{Province: "x"},
		"subtree beyond the log":       &LogRequest{Province: "310000", Size: 4, Level: 1, Index: 2},
		"subtree partly beyond":        &LogRequest{Province: "310000", Size: 3, Level: 1, Index: 1},
		"subtree of an empty log":      &LogRequest{Province: "310000"},
		"subtree too large":            &LogRequest{Province: "310000", Size: 1 << 20, Level: MaxLevel + 1},
		"subtree of level 2^50":        &LogRequest{Province: "310000", Size: 1 << 20, Level: 1 << 50},
		"log of a large size":          &LogRequest{Province: "310000", Size: big},
		"leaves of nobody":             &LogRequest{Size: 1},
		"leaf too large":               &LogResponse{Leaves: [][]byte{make([]byte, maxLeafBytes+1)}},
		"empty leaf":                   &LogResponse{Leaves: [][]byte{{}}},
		"three leaves of level 1":      &LogResponse{Level: 1, Leaves: [][]byte{{1}, {2}, {3}}},
		"leaves of level 2^50":         &LogResponse{Level: 1 << 50, Leaves: [][]byte{{1}}},
		"path without leaves":          &LogResponse{Path: make([]trust.Digest, 1)},
		"path too long":                &LogResponse{Leaves: [][]byte{{1}}, Path: make([]trust.Digest, maxPathLen+1)},
		"no uses":                      &UsageRequest{},
		"no query":                     &QueryRequest{},
		"neither answer nor refusal":   &QueryResponse{},
		"answer and refusal":           &QueryResponse{Answer: []byte{1}, Refusal: trust.Expired},
		"too many uses": &UsageRequest{
			Records: slices.Repeat([]UsageRecord{sampleRecord}, MaxUsageRecords+1),
		},
		"use without a time": &UsageRequest{
			Records: []UsageRecord{sampleRecordWith(func(u *UsageRecord) { u.Time = 0 })},
		},
		"use before 1970": &UsageRequest{
			Records: []UsageRecord{sampleRecordWith(func(u *UsageRecord) { u.Time = -1 })},
		},
		"use without a result": &UsageRequest{
			Records: []UsageRecord{sampleRecordWith(func(u *UsageRecord) { u.Result = 0 })},
		},
		"use with result 4": &UsageRequest{
			Records: []UsageRecord{sampleRecordWith(func(u *UsageRecord) { u.Result = 4 })},
		},
		"use of nobody's credential": &UsageRequest{
			Records: []UsageRecord{sampleRecordWith(func(u *UsageRecord) { u.Authority = "" })},
		},
		"use of no subject": &UsageRequest{
			Records: []UsageRecord{sampleRecordWith(func(u *UsageRecord) { u.Subject = trust.Subject{} })},
		},
		"use with a long requester": &UsageRequest{
			Records: []UsageRecord{sampleRecordWith(func(u *UsageRecord) {
				u.Requester = strings.Repeat("x", maxAuthorityBytes+1)
			})},
		},
		"use at no province": &UsageRequest{
			Records: []UsageRecord{sampleRecordWith(func(u *UsageRecord) { u.VerifierProvince = "" })},
		},
		"use of no province's": &UsageRequest{
			Records: []UsageRecord{sampleRecordWith(func(u *UsageRecord) { u.HomeProvince = "x" })},
		},
		"use with an odd reason": &UsageRequest{
			Records: []UsageRecord{sampleRecordWith(func(u *UsageRecord) { u.Reasons = []string{"张三"} })},
		},
		"use with a long purpose": &UsageRequest{
			Records: []UsageRecord{sampleRecordWith(func(u *UsageRecord) {
				u.Purpose = strings.Repeat("x", maxPurposeBytes+1)
			})},
		},
		"use with many reasons": &UsageRequest{
			Records: []UsageRecord{sampleRecordWith(func(u *UsageRecord) {
				u.Reasons = slices.Repeat([]string{"expired"}, MaxUsageReasons+1)
			})},
		},
		"more kept than were sent": &UsageResponse{StoredCount: MaxUsageRecords + 1},
	} {
		err := m.validate()
		if _, refused := trust.AsRefusal(err); !refused {
			t.Errorf("validate() of %s = %v, want a refusal", name, err)
		}

		if body, err := encMode.Marshal(m); err == nil {
			fresh := reflect.New(reflect.TypeOf(m).Elem()).Interface().(Message)
			if decode(body, fresh) == nil {
				t.Errorf("decode of %s = nil, want an error", name)
			}
		}
	}
}

// A message has space for the longest valid records.
func TestLongestUsageRecordsFit(t *testing.T) {
	long := sampleRecordWith(func(u *UsageRecord) {
		u.Time = maxInteger
		u.Requester = strings.Repeat("x", maxAuthorityBytes)
		u.Authority = strings.Repeat("x", maxAuthorityBytes)
		u.Reasons = slices.Repeat([]string{strings.Repeat("x", maxCodeBytes)}, MaxUsageReasons)
		u.Matter = strings.Repeat("x", MaxUsageTextBytes)
		u.Case = strings.Repeat("x", MaxUsageTextBytes)
		u.Purpose = strings.Repeat("x", maxPurposeBytes)
	})

	if _, err := encode(&UsageRequest{Records: slices.Repeat([]UsageRecord{long}, MaxUsageRecords)}); err != nil {
		t.Errorf("encode of %d records of the largest size = %v", MaxUsageRecords, err)
	}
}

// The claimed size is not allocated before it arrives, and is refused before anything is read when
// it is too large.
func TestFrameSizeIsCheckedFirst(t *testing.T) {
	r := &countingReader{r: bytes.NewReader([]byte{0x7f, 0xff, 0xff, 0xff, 1, 2, 3})}
	err := Read(r, unlimitedScope{}, new(NationalRequest))
	refusal, ok := trust.AsRefusal(err)
	if !ok || refusal.Code != trust.TooLarge {
		t.Errorf("Read(a frame of 2 GiB): error = %v, want too-large", err)
	}

	if r.bytesRead != lengthPrefixSize {
		t.Errorf("Read(a frame of 2 GiB): bytes read = %v, want %v", r.bytesRead, lengthPrefixSize)
	}

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err = Read(bytes.NewReader([]byte{0, 0xf0, 0, 0, 1}), unlimitedScope{}, new(ListResponse))
	runtime.ReadMemStats(&after)
	got := after.TotalAlloc - before.TotalAlloc
	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("Read(one byte of a frame of 15 MiB): error = %v, want io.ErrUnexpectedEOF", err)
	}

	if got > 1<<20 {
		t.Errorf("Read(one byte of a frame of 15 MiB): bytes allocated = %v, want at most %v", got, 1<<20)
	}

	err = Read(bytes.NewReader([]byte{0, 0, 0, 2, 0x81, 3}), exhaustedScope{}, new(NationalRequest))
	if !errors.Is(err, ErrBusy) {
		t.Errorf("Read without memory left = %v, want ErrBusy", err)
	}
}

func TestTruncateText(t *testing.T) {
	for _, test := range []struct {
		s    string
		max  int
		want string
	}{{"abc", 5, "abc"}, {"abcdef", 3, "abc"}, {"省份", 4, "省"}, {"a\xffb", 5, "ab"}, {"", 3, ""}} {
		if got := TruncateText(test.s, test.max); got != test.want {
			t.Errorf("TruncateText(%q, %d) = %q, want %q", test.s, test.max, got, test.want)
		}
	}
}

func FuzzMessages(f *testing.F) {
	for i, s := range sampleMessages {
		f.Add(byte(i), must(encode(s.message)))
	}

	f.Add(byte(0), bytes.Repeat([]byte{0x81}, 1000))
	f.Fuzz(func(t *testing.T, kind byte, body []byte) {
		sample := sampleMessages[int(kind)%len(sampleMessages)].message
		m := reflect.New(reflect.TypeOf(sample).Elem()).Interface().(Message)
		if decode(body, m) != nil {
			return
		}

		if reencoded, err := encode(m); err != nil || !bytes.Equal(reencoded, body) {
			t.Errorf("decode(%x) as %T is taken and written as %x, %v", body, m, reencoded, err)
		}
	})
}

func FuzzReadFrame(f *testing.F) {
	for _, s := range sampleMessages {
		var wire bytes.Buffer
		_ = Write(&wire, s.message)
		f.Add(wire.Bytes())
	}

	f.Fuzz(func(t *testing.T, wire []byte) {
		for _, s := range sampleMessages {
			m := reflect.New(reflect.TypeOf(s.message).Elem()).Interface().(Message)
			r := bytes.NewReader(wire)
			if Read(r, unlimitedScope{}, m) == nil && r.Len() == len(wire) {
				t.Errorf("Read as %T took nothing and succeeded", m)
			}
		}
	})
}

type unlimitedScope struct{}

func (unlimitedScope) ReserveMemory(int, uint8) error { return nil }

type exhaustedScope struct{}

func (exhaustedScope) ReserveMemory(int, uint8) error { return errors.New("limit reached") }

type countingReader struct {
	r         io.Reader
	bytesRead int
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.bytesRead += n
	return n, err
}

func TestInvalidUsageQueriesAreRefused(t *testing.T) {
	for what, q := range map[string]UsageQuery{
		"query about no subject":    {HomeProvince: "310000", Limit: 1},
		"query about many subjects": {HomeProvince: "310000", Limit: 1, Subjects: make([]trust.Subject, maxSubjects+1)},
		"query for no uses":         {HomeProvince: "310000", Subjects: make([]trust.Subject, 1)},
		"query for too many uses": {
			HomeProvince: "310000",
			Subjects:     make([]trust.Subject, 1),
			Limit:        MaxUsageRecords + 1,
		},
		"query about nobody's": {Subjects: make([]trust.Subject, 1), Limit: 1},
		"query from a large time": {
			HomeProvince: "310000",
			Subjects:     make([]trust.Subject, 1),
			Limit:        1,
			StartTime:    maxInteger + 1,
		},
	} {
		if q.Validate() == nil {
			t.Errorf("Validate(%s) = nil, want an error", what)
		}
	}
}

// sampleRecord is the example in docs/formats/federation.md: 330000 found a credential of 310000
// revoked.
var sampleRecord = UsageRecord{
	ID:               [16]byte{7},
	Time:             1800000000,
	VerifierProvince: "330000",
	Requester:        "11330000002482365A",
	HomeProvince:     "310000",
	Authority:        "11310000002420084Y",
	Subject:          trust.Subject{9},
	Result:           UsageInvalid,
	Reasons:          []string{"credential-revoked"},
}

func sampleRecordWith(change func(*UsageRecord)) UsageRecord {
	u := sampleRecord
	change(&u)
	return u
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}

	return v
}

func repeatItem(n int, item []byte) [][]byte {
	items := make([][]byte, n)
	for i := range items {
		items[i] = item
	}

	return items
}
