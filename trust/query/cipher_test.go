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

func newQuery() *Query {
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

func encryptForHome(q *Query) *Message { return trusttest.Must(requester.EncryptQuery(q, home.list)) }

// A query and its answers survive encryption between two provinces. The message reveals nothing of
// the query, and all short answers have the same length.
func TestRoundTrip(t *testing.T) {
	q := newQuery()
	m := encryptForHome(q)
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

// The requester sends a query to the home province, 820000. Nobody else can open, sign or answer
// it. newParty("820000") has the home province's code but different keys.
func TestForgeries(t *testing.T) {
	m := encryptForHome(newQuery())
	openAs := func(by party, m *Message, from *list.List) error {
		_, err := by.OpenQuery(m, from)
		return err
	}

	openAnswerFrom := func(by party, to *Message) error {
		_, err := requester.OpenAnswer(
			trusttest.Must(by.EncryptAnswer(&Answer{Outcome: NotFound}, to, requester.list)),
			m,
			home.list,
		)
		return err
	}

	// A third province puts its own name and signature on the requester's ciphertext.
	h := m.header
	h.From = [6]byte([]byte(third.localProvince))
	h.SignerKeyID = third.signingKey.Public().ID()
	stolen := append(trusttest.Must(binary.Append(nil, binary.BigEndian, h)), m.signedBytes()[headerSize:]...)
	stolen = append(stolen, trusttest.Must(third.signingKey.SignRaw(stolen))...)
	listWithClosedKey := &list.List{
		Province:           requester.localProvince,
		OperatorStatusKeys: []list.StatusKey{{Key: requester.signingKey.Public(), Until: new(uint64(9))}},
	}
	for name, c := range map[string]struct {
		err  error
		want trust.RefusalCode
	}{
		"opened by a third party": {openAs(third, m, requester.list), trust.ForeignProvince},
		"opened without the key":  {openAs(newParty("820000"), m, requester.list), trust.UnknownKey},
		"signed again by a third party": {
			openAs(home, trusttest.Must(ReadMessage(stolen)), third.list),
			trust.Malformed,
		},
		"signed with a closed key": {openAs(home, m, listWithClosedKey), trust.UnknownKey},
		"another requester inside": {
			openAs(home, trusttest.Must(third.encryptAndSign(newQuery(), trust.Digest{}, home.list)), third.list),
			trust.ForeignProvince,
		},
		"unknown member": {
			openAs(
				home,
				trusttest.Must(requester.encryptAndSign(map[string]int{"示例": 1}, trust.Digest{}, home.list)),
				requester.list,
			),
			trust.Malformed,
		},
		"answered by a third party": {openAnswerFrom(third, m), trust.ForeignProvince},
		"answered by an impostor":   {openAnswerFrom(newParty("820000"), m), trust.UnknownKey},
		"answer to another query":   {openAnswerFrom(home, encryptForHome(newQuery())), trust.DigestMismatch},
	} {
		r, ok := trust.AsRefusal(c.err)
		if !ok || r.Code != c.want {
			t.Errorf("%s: error = %v, want the refusal %s", name, c.err, c.want)
			continue
		}

		if strings.Contains(c.err.Error(), "示例") {
			t.Errorf("%s: the error %q reveals the message's content", name, c.err)
		}
	}

	for i := 0; i < len(m.Raw); i += 5 {
		raw := slices.Clone(m.Raw)
		raw[i] ^= 1
		if altered, err := ReadMessage(raw); err == nil && openAs(home, altered, requester.list) == nil {
			t.Errorf("byte %d can be altered", i)
		}
	}
}

// After the home province publishes a new encryption key, queries use that key. A node with both
// keys opens old and new queries.
func TestRotation(t *testing.T) {
	before := encryptForHome(newQuery())
	key := trusttest.NewKey()
	next := *home.list
	next.EncryptionKey = key.Public()
	after := trusttest.Must(requester.EncryptQuery(newQuery(), &next))
	for _, m := range []*Message{before, after} {
		withBothKeys := NewCipher(home.localProvince, home.signingKey, home.decryptionKeys[0], key)
		if _, err := withBothKeys.OpenQuery(m, requester.list); err != nil {
			t.Errorf("with both keys: %v", err)
		}
	}

	if _, err := home.OpenQuery(after, requester.list); err == nil {
		t.Error("the old key opens a message that was encrypted under the new list")
	}

	if after.header.EncryptedKey == before.header.EncryptedKey {
		t.Error("EncryptedKey is the same before and after the rotation")
	}
}

// Each case makes one field of a valid query invalid. Check's error must name that field.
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
		q := newQuery()
		change(q)
		if err := q.Check(); err == nil || !strings.Contains(err.Error(), member) {
			t.Errorf("Check = %v, want a refusal of %s", err, member)
		}
	}
}

func FuzzOpen(f *testing.F) {
	f.Add(encryptForHome(newQuery()).Raw)
	f.Add(trusttest.Must(strictjson.Marshal(newQuery())))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if m, err := ReadMessage(raw); err == nil {
			if q, err := home.OpenQuery(m, requester.list); err == nil && q.Holder != newQuery().Holder {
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
		m := encryptForHome(newQuery())
		trusttest.Must(home.OpenQuery(m, requester.list))
		trusttest.Must(requester.OpenAnswer(
			trusttest.Must(home.EncryptAnswer(&Answer{Outcome: Answered}, m, requester.list)),
			m,
			home.list,
		))
	}
}

// The requester rejects a correctly encrypted answer with so many search results that its JSON
// exceeds maxCommas.
func TestAnswerWithTooManyValues(t *testing.T) {
	m := encryptForHome(newQuery())
	reply := trusttest.Must(home.EncryptAnswer(
		&Answer{Outcome: Answered, Found: make([]SearchResult, maxCommas/2)},
		m,
		requester.list,
	))
	if a, err := requester.OpenAnswer(reply, m, home.list); err == nil {
		t.Errorf("OpenAnswer accepted %d results", len(a.Found))
	}
}

// A onceFaultyKey decrypts wrongly once.
type onceFaultyKey struct {
	sm2sig.Remote
	flip byte
}

func (g *onceFaultyKey) Decrypt(ciphertext []byte) ([]byte, error) {
	plain := trusttest.Must(home.decryptionKeys[0].Decrypt(ciphertext, sm2sig.C1C3C2))
	plain[0] = plain[0] ^ g.flip
	g.flip = 0
	return plain, nil
}

// The key server decrypts the requester's session key wrongly once. The wrong key is not cached, so
// the next query opens.
func TestWronglyDecryptedKeyIsForgotten(t *testing.T) {
	s := NewCipher("820000", home.signingKey, sm2sig.NewRemote(home.list.EncryptionKey, &onceFaultyKey{flip: 1}))
	for i, want := range []bool{false, true} {
		if _, err := s.OpenQuery(encryptForHome(newQuery()), requester.list); (err == nil) != want {
			t.Errorf("query %d: OpenQuery = %v, want success %v", i, err, want)
		}
	}
}
