package query

import (
	"encoding/binary"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Size limits of encrypted messages, in bytes.
const (
	MaxQueryBytes  = 64 << 10
	MaxAnswerBytes = 12 << 20 // MaxFile in base64, and the other members
)

const (
	magic         = "hutong/query/1" // separates these signatures from all others of an operator key
	signatureSize = 64
	// paddingBlock hides the length of names, and whether an answer is "same" or "different".
	paddingBlock = 1024
)

// A wrappedKey is an SM4 key, encrypted with SM2.
type wrappedKey [sm4.KeySize + sm2sig.CiphertextOverhead]byte

// A header is the unencrypted start of a message, in wire order.
type header struct {
	Magic     [len(magic)]byte
	From, To  [6]byte
	Answers   trust.Digest // of the query; zero in a query
	Signer    trust.KeyID
	Recipient trust.KeyID
	Key       wrappedKey
}

var headerSize = binary.Size(header{})

// A Message is a signed and encrypted query or answer. It must not be modified.
type Message struct {
	From, To trust.Province
	Raw      []byte // header ‖ ciphertext ‖ signature

	header header
}

// ReadMessage parses the header of a message and retains raw. It verifies nothing. Refusals:
// TooLarge, Malformed.
func ReadMessage(raw []byte) (*Message, error) {
	m := &Message{Raw: raw}
	padded := len(raw) - headerSize - sm4.Overhead - signatureSize
	if padded <= 0 || padded%paddingBlock != 0 {
		return nil, trust.Refuse(trust.Malformed, "an encrypted message cannot have %d bytes", len(raw))
	}

	if _, err := binary.Decode(raw, binary.BigEndian, &m.header); err != nil || string(m.header.Magic[:]) != magic {
		return nil, trust.Refuse(trust.Malformed, "the encrypted message does not start with %s", magic)
	}

	limit := MaxAnswerBytes
	if m.header.Answers.IsZero() {
		limit = MaxQueryBytes
	}

	if len(raw) > limit {
		return nil, trust.Refuse(trust.TooLarge, "encrypted message of %d bytes, want at most %d", len(raw), limit)
	}

	m.From = trust.Province(m.header.From[:])
	m.To = trust.Province(m.header.To[:])
	if !m.From.Valid() || !m.To.Valid() {
		return nil, trust.Refuse(trust.Malformed, "encrypted message from %q to %q, want province codes", m.From, m.To)
	}

	return m, nil
}

// checkSigned verifies that an open operator key in the sender's trust list signed m. Refusals:
// ForeignProvince, UnknownKey, BadSignature.
func (m *Message) checkSigned(sender *list.List) error {
	if m.From != sender.Province {
		return trust.Refuse(trust.ForeignProvince, "message from %s, want from %s", m.From, sender.Province)
	}

	key := openKey(sender, m.header.Signer)
	if key == nil {
		return trust.Refuse(trust.UnknownKey, "%s is not an open operator key of %s", m.header.Signer.Short(), m.From)
	}

	if !key.VerifyRaw(m.signed(), m.Raw[len(m.signed()):]) {
		return trust.Refuse(trust.BadSignature, "message from %s", m.From)
	}

	return nil
}

// openKey skips closed keys, because a province closes a key when it is stolen.
func openKey(l *list.List, id trust.KeyID) *sm2sig.PublicKey {
	for _, k := range l.OperatorStatusKeys {
		if k.Until == nil && k.Key.ID() == id {
			return k.Key
		}
	}

	return nil
}

func (m *Message) signed() []byte { return m.Raw[:len(m.Raw)-signatureSize] }

func (m *Message) digest() trust.Digest { return sm3.Sum(m.signed()) }
