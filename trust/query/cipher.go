package query

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
)

const (
	// keyUses is the number of messages that share an SM4 key. Sharing saves an SM2 encryption and
	// decryption per message.
	keyUses = 1024
	// maxUnwrapped bounds the cache of received SM4 keys.
	maxUnwrapped = 4096
	// maxCommas bounds the values in a message before it is parsed. The space that is meant for a
	// file could hold a million fields.
	maxCommas = 1 << 16
)

// A Cipher signs, encrypts and opens the messages of one province. The caller supplies trust lists
// that it has verified, and checks time and replay. Errors contain no personal data. It is safe for
// concurrent use.
type Cipher struct {
	own        trust.Province
	signer     *sm2sig.PrivateKey
	decrypters []*sm2sig.PrivateKey

	mu        sync.Mutex
	sending   map[trust.Province]*sendingKey
	unwrapped map[wrappedKey]*sm4.Cipher
}

type sendingKey struct {
	recipient trust.KeyID
	wrapped   wrappedKey
	cipher    *sm4.Cipher
	uses      int // guarded by Cipher.mu
}

// NewCipher returns a Cipher that signs with an operator key and decrypts with any of the
// encryption keys.
func NewCipher(own trust.Province, operator *sm2sig.PrivateKey, encryption ...*sm2sig.PrivateKey) *Cipher {
	return &Cipher{
		own:        own,
		signer:     operator,
		decrypters: encryption,
		sending:    map[trust.Province]*sendingKey{},
		unwrapped:  map[wrappedKey]*sm4.Cipher{},
	}
}

// Listed reports whether s has the encryption key and an open operator key of its province's trust
// list.
func (s *Cipher) Listed(own *list.List) bool {
	return s.signer != nil && openKey(own, s.signer.Public().ID()) != nil &&
		own.EncryptionKey != nil && s.decrypter(own.EncryptionKey.ID()) != nil
}

// EncryptQuery encrypts q for its home province. Refusals: Malformed, TooLarge, ForeignProvince,
// UnknownKey.
func (s *Cipher) EncryptQuery(q *Query, home *list.List) (*Message, error) {
	if err := q.checkBetween(s.own, home.Province); err != nil {
		return nil, err
	}

	return s.encrypt(q, trust.Digest{}, home)
}

// OpenQuery verifies, decrypts and validates a query. Refusals: Malformed, DigestMismatch, and
// those of Message.checkSigned.
func (s *Cipher) OpenQuery(m *Message, requester *list.List) (q Query, err error) {
	if err := s.open(m, trust.Digest{}, requester, &q); err != nil {
		return q, err
	}

	return q, q.checkBetween(m.From, m.To)
}

// EncryptAnswer encrypts the answer to a query for the requesting province. Refusals: Malformed,
// TooLarge, UnknownKey.
func (s *Cipher) EncryptAnswer(a *Answer, request *Message, requester *list.List) (*Message, error) {
	if err := a.Check(); err != nil {
		return nil, err
	}

	return s.encrypt(a, request.digest(), requester)
}

// OpenAnswer is like OpenQuery. It refuses the answer to another query with DigestMismatch.
func (s *Cipher) OpenAnswer(m, request *Message, home *list.List) (a Answer, err error) {
	if err := s.open(m, request.digest(), home, &a); err != nil {
		return a, err
	}

	return a, a.Check()
}

func (q *Query) checkBetween(from, home trust.Province) error {
	if q.From != from || q.Home != home {
		return trust.Refuse(trust.ForeignProvince, "want a query from %s to %s", from, home)
	}

	return q.Check()
}

func (s *Cipher) encrypt(content any, answers trust.Digest, to *list.List) (*Message, error) {
	if s.signer == nil || to.EncryptionKey == nil {
		return nil, trust.Refuse(trust.UnknownKey, "want an operator key of %s and an encryption key of %s",
			s.own, to.Province)
	}

	plain, err := strictjson.Marshal(content)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "the content has no JSON form") // err may quote the content
	}

	plain = append(plain, bytes.Repeat([]byte{' '}, paddingBlock-len(plain)%paddingBlock)...)
	key, err := s.keyFor(to)
	if err != nil {
		return nil, err
	}

	h := header{Answers: answers, Signer: s.signer.Public().ID(), Recipient: key.recipient, Key: key.wrapped}
	copy(h.Magic[:], magic)
	copy(h.From[:], s.own)
	copy(h.To[:], to.Province)
	raw, err := binary.Append(make([]byte, 0, headerSize+len(plain)+sm4.Overhead+signatureSize), binary.BigEndian, &h)
	if err != nil {
		return nil, err
	}

	// The header is the context, so another province cannot sign an intercepted ciphertext as its own.
	raw = append(raw, key.cipher.Encrypt(plain, raw)...)
	signature, err := s.signer.SignRaw(raw)
	if err != nil {
		return nil, err
	}

	return ReadMessage(append(raw, signature...))
}

func (s *Cipher) open(m *Message, answers trust.Digest, sender *list.List, content any) error {
	if m.To != s.own {
		return trust.Refuse(trust.ForeignProvince, "message to %s, want to %s", m.To, s.own)
	}

	if m.header.Answers != answers {
		return trust.Refuse(trust.DigestMismatch, "the message belongs to another exchange")
	}

	if err := m.checkSigned(sender); err != nil {
		return err
	}

	cipher, err := s.unwrap(&m.header)
	if err != nil {
		return err
	}

	plain, err := cipher.Decrypt(m.signed()[headerSize:], m.Raw[:headerSize])
	if err != nil {
		s.mu.Lock()
		delete(s.unwrapped, m.header.Key) // a device may have decrypted it wrongly
		s.mu.Unlock()
		return trust.Refuse(trust.Malformed, "%v", err)
	}

	if bytes.Count(plain, []byte(",")) > maxCommas {
		return trust.Refuse(trust.Malformed, "the content has more than %d commas", maxCommas)
	}

	if strictjson.Unmarshal(plain, content) != nil {
		return trust.Refuse(trust.Malformed, "the content is not the expected JSON") // the error may quote the content
	}

	return nil
}

// keyFor returns the SM4 key for one more message to a province.
func (s *Cipher) keyFor(to *list.List) (*sendingKey, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	k := s.sending[to.Province]
	if k == nil || k.uses == keyUses || k.recipient != to.EncryptionKey.ID() {
		var secret [sm4.KeySize]byte
		_, _ = rand.Read(secret[:]) // never fails
		wrapped, err := to.EncryptionKey.Encrypt(secret[:], sm2sig.C1C3C2)
		if err != nil {
			return nil, err
		}

		k = &sendingKey{recipient: to.EncryptionKey.ID(), wrapped: wrappedKey(wrapped), cipher: sm4.New(secret)}
		s.sending[to.Province] = k
	}

	k.uses++
	return k, nil
}

func (s *Cipher) unwrap(h *header) (*sm4.Cipher, error) {
	private := s.decrypter(h.Recipient)
	if private == nil {
		return nil, trust.Refuse(trust.UnknownKey, "encryption key %s of %s is not configured",
			h.Recipient.Short(), s.own)
	}

	s.mu.Lock()
	cipher := s.unwrapped[h.Key]
	s.mu.Unlock()
	if cipher != nil {
		return cipher, nil
	}

	secret, err := private.Decrypt(h.Key[:], sm2sig.C1C3C2)
	if errors.Is(err, sm2sig.ErrDecryption) {
		return nil, trust.Refuse(trust.Malformed, "%v", err)
	}

	if err != nil { // the key server failed, so the sender is not at fault
		return nil, trust.Refuse(trust.NotReady, "%v", sm2sig.ErrUnavailable)
	}

	cipher = sm4.New([sm4.KeySize]byte(secret))
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.unwrapped) >= maxUnwrapped {
		clear(s.unwrapped)
	}

	s.unwrapped[h.Key] = cipher
	return cipher, nil
}

func (s *Cipher) decrypter(id trust.KeyID) *sm2sig.PrivateKey {
	if i := slices.IndexFunc(s.decrypters, func(k *sm2sig.PrivateKey) bool { return k.Public().ID() == id }); i >= 0 {
		return s.decrypters[i]
	}

	return nil
}
