package query

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

type party struct {
	*Cipher
	list *list.List
}

func newParty(code trust.Province) party {
	operator := trusttest.NewKey()
	encryption := trusttest.NewKey()
	return party{NewCipher(code, operator, encryption), &list.List{
		Province:           code,
		OperatorStatusKeys: []list.StatusKey{{Key: operator.Public()}},
		EncryptionKey:      encryption.Public(),
	}}
}

var (
	requester = newParty("310000")
	home      = newParty("820000")
	third     = newParty("440000")
)

func sample() *Query {
	return &Query{
		ID:        NewID(),
		Time:      1800000000,
		From:      "310000",
		Home:      "820000",
		Operation: OpIdentity,
		Purpose:   "示例事项",
		Holder:    Holder{Name: "示例\ue863", Number: "990000199001010017"},
		Body:      []byte(`{"a":1}`),
	}
}

func encrypted(q *Query) *Message { return trusttest.Must(requester.EncryptQuery(q, home.list)) }

func TestRoundTrip(t *testing.T) {
	q := sample()
	m := encrypted(q)
	if got, err := home.OpenQuery(m, requester.list); err != nil || !reflect.DeepEqual(&got, q) {
		t.Fatalf("OpenQuery = %+v, %v, want %+v", got, err, q)
	}

	for _, secret := range []string{q.ID, q.Purpose, q.Holder.Name, q.Holder.Number, string(q.Operation)} {
		if bytes.Contains(m.Raw, []byte(secret)) {
			t.Errorf("the message shows %s", secret)
		}
	}

	for _, a := range []Answer{
		{Outcome: Answered, Match: Same},
		{Outcome: Answered, Match: Different},
		{Outcome: NotFound},
		{Outcome: Answered, File: make([]byte, MaxFileBytes)},
	} {
		reply := trusttest.Must(home.EncryptAnswer(&a, m, requester.list))
		if got, err := requester.OpenAnswer(reply, m, home.list); err != nil || !reflect.DeepEqual(got, a) {
			t.Errorf("OpenAnswer = %s, %v, want the encrypted answer", got.Outcome, err)
		}

		if a.File == nil && len(reply.Raw) != 1351 {
			t.Errorf("a short answer has %d bytes, want 1351", len(reply.Raw))
		}
	}
}

func TestForgeries(t *testing.T) {
	m := encrypted(sample())
	open := func(by party, m *Message, from *list.List) error {
		_, err := by.OpenQuery(m, from)
		return err
	}

	answer := func(by party, to *Message) error {
		_, err := requester.OpenAnswer(
			trusttest.Must(by.EncryptAnswer(&Answer{Outcome: NotFound}, to, requester.list)),
			m,
			home.list,
		)
		return err
	}

	h := m.header
	h.From = [6]byte([]byte(third.localProvince))
	h.SignerKeyID = third.signingKey.Public().ID()
	stolen := append(trusttest.Must(binary.Append(nil, binary.BigEndian, h)), m.signedBytes()[headerSize:]...)
	stolen = append(stolen, trusttest.Must(third.signingKey.SignRaw(stolen))...)
	closed := &list.List{
		Province:           requester.localProvince,
		OperatorStatusKeys: []list.StatusKey{{Key: requester.signingKey.Public(), Until: new(uint64(9))}},
	}
	for name, c := range map[string]struct {
		err  error
		want trust.RefusalCode
	}{
		"opened by a third party":       {open(third, m, requester.list), trust.ForeignProvince},
		"opened without the key":        {open(newParty("820000"), m, requester.list), trust.UnknownKey},
		"signed again by a third party": {open(home, trusttest.Must(ReadMessage(stolen)), third.list), trust.Malformed},
		"signed with a closed key":      {open(home, m, closed), trust.UnknownKey},
		"another requester inside": {
			open(home, trusttest.Must(third.encryptAndSign(sample(), trust.Digest{}, home.list)), third.list),
			trust.ForeignProvince,
		},
		"unknown member": {
			open(
				home,
				trusttest.Must(requester.encryptAndSign(map[string]int{"示例": 1}, trust.Digest{}, home.list)),
				requester.list,
			),
			trust.Malformed,
		},
		"answered by a third party": {answer(third, m), trust.ForeignProvince},
		"answered by an impostor":   {answer(newParty("820000"), m), trust.UnknownKey},
		"answer to another query":   {answer(home, encrypted(sample())), trust.DigestMismatch},
	} {
		if r, ok := trust.AsRefusal(c.err); !ok || r.Code != c.want || strings.Contains(c.err.Error(), "示例") {
			t.Errorf("%s: %v, want %s without content", name, c.err, c.want)
		}
	}

	for i := 0; i < len(m.Raw); i += 5 {
		raw := slices.Clone(m.Raw)
		raw[i] ^= 1
		if altered, err := ReadMessage(raw); err == nil && open(home, altered, requester.list) == nil {
			t.Errorf("byte %d can be altered", i)
		}
	}
}

func TestRotation(t *testing.T) {
	before := encrypted(sample())
	key := trusttest.NewKey()
	next := *home.list
	next.EncryptionKey = key.Public()
	after := trusttest.Must(requester.EncryptQuery(sample(), &next))
	for _, m := range []*Message{before, after} {
		_, err := NewCipher(
			home.localProvince,
			home.signingKey,
			home.decryptionKeys[0],
			key,
		).OpenQuery(m, requester.list)
		if err != nil {
			t.Errorf("with both keys: %v", err)
		}
	}

	if _, err := home.OpenQuery(
		after,
		requester.list,
	); err == nil ||
		after.header.EncryptedKey == before.header.EncryptedKey {
		t.Error("the old key opens a message that was encrypted under the new list")
	}
}

func TestCheckRefuses(t *testing.T) {
	for member, change := range map[string]func(*Query){
		"id":        func(q *Query) { q.ID = q.ID[1:] },
		"time":      func(q *Query) { q.Time = 0 },
		"home":      func(q *Query) { q.Home = "" },
		"operation": func(q *Query) { q.Operation = "original" },
		"purpose":   func(q *Query) { q.Purpose = strings.Repeat("事", MaxPurposeChars+1) },
		"holder":    func(q *Query) { q.Holder.Name = "a\u202eb" },
		"clerk":     func(q *Query) { q.Clerk = "a\nb" },
		"format":    func(q *Query) { q.Format = "png" },

		"authorityName": func(q *Query) { q.AuthorityName = "某局（11310000000000001G，310000）用于：入学" },
	} {
		q := sample()
		change(q)
		if err := q.Check(); err == nil || !strings.Contains(err.Error(), member) {
			t.Errorf("Check = %v, want a refusal of %s", err, member)
		}
	}
}

func FuzzOpen(f *testing.F) {
	f.Add(encrypted(sample()).Raw)
	f.Add(trusttest.Must(strictjson.Marshal(sample())))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if m, err := ReadMessage(raw); err == nil {
			if q, err := home.OpenQuery(m, requester.list); err == nil && q.Holder != sample().Holder {
				t.Error("a forged query opens")
			}
		}

		var q Query
		if strictjson.Unmarshal(raw, &q) == nil {
			_, _ = requester.EncryptQuery(&q, home.list)
		}
	})
}

func BenchmarkExchange(b *testing.B) {
	for b.Loop() {
		m := encrypted(sample())
		trusttest.Must(home.OpenQuery(m, requester.list))
		trusttest.Must(requester.OpenAnswer(
			trusttest.Must(home.EncryptAnswer(&Answer{Outcome: Answered}, m, requester.list)),
			m,
			home.list,
		))
	}
}

func TestAnswerWithTooManyValues(t *testing.T) {
	m := encrypted(sample())
	reply := trusttest.Must(home.EncryptAnswer(
		&Answer{Outcome: Answered, Found: make([]SearchResult, maxCommas/2)},
		m,
		requester.list,
	))
	if a, err := requester.OpenAnswer(reply, m, home.list); err == nil {
		t.Errorf("OpenAnswer accepted %d results", len(a.Found))
	}
}

// A garbler decrypts wrongly once.
type garbler struct {
	sm2sig.Remote
	flip byte
}

func (g *garbler) Decrypt(ciphertext []byte) ([]byte, error) {
	plain := trusttest.Must(home.decryptionKeys[0].Decrypt(ciphertext, sm2sig.C1C3C2))
	plain[0] = plain[0] ^ g.flip
	g.flip = 0
	return plain, nil
}

func TestWronglyDecryptedKeyIsForgotten(t *testing.T) {
	s := NewCipher("820000", home.signingKey, sm2sig.NewRemote(home.list.EncryptionKey, &garbler{flip: 1}))
	for i, want := range []bool{false, true} {
		if _, err := s.OpenQuery(encrypted(sample()), requester.list); (err == nil) != want {
			t.Errorf("query %d: OpenQuery = %v, want success %v", i, err, want)
		}
	}
}
