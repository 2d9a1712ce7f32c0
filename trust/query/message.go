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
	MaxAnswerBytes = 12 << 20 // MaxFileBytes in base64, and the other members
)

const (
	magic         = "hutong/query/1" // distinguishes these signatures from all others made with an operator key
	signatureSize = 64
	// paddingBlockSize hides the length of names, and whether an answer is "same" or "different".
	paddingBlockSize = 1024
)

// A wrappedKey is an SM4 key, encrypted with SM2.
type wrappedKey [sm4.KeySize + sm2sig.CiphertextOverhead]byte

// A header is the unencrypted start of a message, in wire order.
type header struct {
	Magic          [len(magic)]byte
	From, To       [6]byte
	QueryDigest    trust.Digest // zero in a query
	SignerKeyID    trust.KeyID
	RecipientKeyID trust.KeyID
	EncryptedKey   wrappedKey
}

var headerSize = binary.Size(header{})

// A Message is a signed and encrypted query or answer. It must not be modified.
type Message struct {
	Sender, Recipient trust.Province
	Raw               []byte // header ‖ ciphertext ‖ signature

	header header
}

// ReadMessage parses the header of a message and retains raw. It verifies nothing. Refusals:
// TooLarge, Malformed.
func ReadMessage(raw []byte) (*Message, error) {
	msg := &Message{Raw: raw}
	paddedSize := len(raw) - headerSize - sm4.Overhead - signatureSize
	if paddedSize <= 0 || paddedSize%paddingBlockSize != 0 {
		return nil, trust.Refuse(trust.Malformed, "invalid size for an encrypted message: %d bytes", len(raw))
	}

	if _, err := binary.Decode(raw, binary.BigEndian, &msg.header); err != nil || string(msg.header.Magic[:]) != magic {
		return nil, trust.Refuse(trust.Malformed, "the encrypted message does not start with %s", magic)
	}

	limit := MaxAnswerBytes
	if msg.header.QueryDigest.IsZero() {
		limit = MaxQueryBytes
	}

	if len(raw) > limit {
		return nil, trust.Refuse(trust.TooLarge, "encrypted message size is %d bytes, must be at most %d",
			len(raw), limit)
	}

	msg.Sender = trust.Province(msg.header.From[:])
	msg.Recipient = trust.Province(msg.header.To[:])
	if !msg.Sender.Valid() || !msg.Recipient.Valid() {
		return nil, trust.Refuse(trust.Malformed, "invalid province code in an encrypted message from %q to %q",
			msg.Sender, msg.Recipient)
	}

	return msg, nil
}

// checkSigned verifies that an open operator key in the sender's trust list signed m. Refusals:
// ForeignProvince, UnknownKey, BadSignature.
func (m *Message) checkSigned(senderList *list.List) error {
	if m.Sender != senderList.Province {
		return trust.Refuse(trust.ForeignProvince, "the message is from %s, expected %s", m.Sender, senderList.Province)
	}

	key := findOpenOperatorKey(senderList, m.header.SignerKeyID)
	if key == nil {
		return trust.Refuse(trust.UnknownKey, "%s is not an open operator key of %s",
			m.header.SignerKeyID.Short(), m.Sender)
	}

	if !key.VerifyRaw(m.signedBytes(), m.Raw[len(m.signedBytes()):]) {
		return trust.Refuse(trust.BadSignature, "invalid signature on the message from %s", m.Sender)
	}

	return nil
}

// findOpenOperatorKey returns the open operator key with the given ID, or nil. It skips closed
// keys, because a province closes a key when it is stolen.
func findOpenOperatorKey(trustList *list.List, id trust.KeyID) *sm2sig.PublicKey {
	for _, k := range trustList.OperatorStatusKeys {
		if k.Until == nil && k.Key.ID() == id {
			return k.Key
		}
	}

	return nil
}

func (m *Message) signedBytes() []byte { return m.Raw[:len(m.Raw)-signatureSize] }

func (m *Message) digest() trust.Digest { return sm3.Sum(m.signedBytes()) }
