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
	// maxKeyUses is the number of messages that share an SM4 key. Sharing saves an SM2 encryption
	// and decryption per message.
	maxKeyUses = 1024
	// maxReceivedKeys bounds the cache of received SM4 keys.
	maxReceivedKeys = 4096
	// maxCommas limits the number of JSON values in a message before it is parsed. The space meant
	// for a file could otherwise hold a million fields.
	maxCommas = 1 << 16
)

// A Cipher signs, encrypts and opens the messages of one province. The caller supplies trust lists
// that it has verified, and checks time and replay. Errors contain no personal data. It is safe for
// concurrent use.
type Cipher struct {
	localProvince  trust.Province
	signingKey     *sm2sig.PrivateKey
	decryptionKeys []*sm2sig.PrivateKey

	mu           sync.Mutex
	sendingKeys  map[trust.Province]*sendingKey
	receivedKeys map[wrappedKey]*sm4.Cipher
}

type sendingKey struct {
	recipientKeyID trust.KeyID
	encryptedKey   wrappedKey
	cipher         *sm4.Cipher
	useCount       int // guarded by Cipher.mu
}

// NewCipher returns a Cipher that signs with an operator key and decrypts with any of the
// encryption keys.
func NewCipher(
	localProvince trust.Province,
	operatorKey *sm2sig.PrivateKey,
	encryptionKeys ...*sm2sig.PrivateKey,
) *Cipher {
	return &Cipher{
		localProvince:  localProvince,
		signingKey:     operatorKey,
		decryptionKeys: encryptionKeys,
		sendingKeys:    map[trust.Province]*sendingKey{},
		receivedKeys:   map[wrappedKey]*sm4.Cipher{},
	}
}

// HasListedKeys reports whether c holds both the encryption key and an open operator key from its
// province's trust list.
func (c *Cipher) HasListedKeys(localList *list.List) bool {
	return c.signingKey != nil && findOpenOperatorKey(localList, c.signingKey.Public().ID()) != nil &&
		localList.EncryptionKey != nil && c.findDecryptionKey(localList.EncryptionKey.ID()) != nil
}

// EncryptQuery encrypts q for its home province. Refusals: Malformed, TooLarge, ForeignProvince,
// UnknownKey.
func (c *Cipher) EncryptQuery(q *Query, homeList *list.List) (*Message, error) {
	if err := q.checkForProvinces(c.localProvince, homeList.Province); err != nil {
		return nil, err
	}

	return c.encryptAndSign(q, trust.Digest{}, homeList)
}

// OpenQuery verifies, decrypts and validates a query. Refusals: Malformed, DigestMismatch, and
// those of Message.checkSigned.
func (c *Cipher) OpenQuery(m *Message, requesterList *list.List) (q Query, err error) {
	if err := c.verifyAndDecrypt(m, trust.Digest{}, requesterList, &q); err != nil {
		return q, err
	}

	return q, q.checkForProvinces(m.Sender, m.Recipient)
}

// EncryptAnswer encrypts the answer to a query for the requesting province. Refusals: Malformed,
// TooLarge, UnknownKey.
func (c *Cipher) EncryptAnswer(a *Answer, request *Message, requesterList *list.List) (*Message, error) {
	if err := a.Check(); err != nil {
		return nil, err
	}

	return c.encryptAndSign(a, request.digest(), requesterList)
}

// OpenAnswer is like OpenQuery. It refuses the answer to a different query with DigestMismatch.
func (c *Cipher) OpenAnswer(m, request *Message, homeList *list.List) (a Answer, err error) {
	if err := c.verifyAndDecrypt(m, request.digest(), homeList, &a); err != nil {
		return a, err
	}

	return a, a.Check()
}

func (q *Query) checkForProvinces(requester, home trust.Province) error {
	if q.From != requester || q.Home != home {
		return trust.Refuse(trust.ForeignProvince, "province mismatch: expected a query from %s to %s", requester, home)
	}

	return q.Check()
}

func (c *Cipher) encryptAndSign(content any, queryDigest trust.Digest, recipientList *list.List) (*Message, error) {
	if c.signingKey == nil || recipientList.EncryptionKey == nil {
		return nil, trust.Refuse(trust.UnknownKey,
			"missing key: encryption requires an operator key of %s and an encryption key of %s",
			c.localProvince, recipientList.Province)
	}

	plaintext, err := strictjson.Marshal(content)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "cannot encode the content as JSON") // err may quote the content
	}

	plaintext = append(plaintext, bytes.Repeat([]byte{' '}, paddingBlockSize-len(plaintext)%paddingBlockSize)...)
	key, err := c.nextSendingKey(recipientList)
	if err != nil {
		return nil, err
	}

	h := header{
		QueryDigest:    queryDigest,
		SignerKeyID:    c.signingKey.Public().ID(),
		RecipientKeyID: key.recipientKeyID,
		EncryptedKey:   key.encryptedKey,
	}
	copy(h.Magic[:], magic)
	copy(h.From[:], c.localProvince)
	copy(h.To[:], recipientList.Province)
	raw, err := binary.Append(
		make([]byte, 0, headerSize+len(plaintext)+sm4.Overhead+signatureSize),
		binary.BigEndian,
		&h,
	)
	if err != nil {
		return nil, err
	}

	// The header is the context, so another province cannot sign an intercepted ciphertext as its own.
	raw = append(raw, key.cipher.Encrypt(plaintext, raw)...)
	signature, err := c.signingKey.SignRaw(raw)
	if err != nil {
		return nil, err
	}

	return ReadMessage(append(raw, signature...))
}

func (c *Cipher) verifyAndDecrypt(msg *Message, queryDigest trust.Digest, senderList *list.List, content any) error {
	if msg.Recipient != c.localProvince {
		return trust.Refuse(trust.ForeignProvince, "the message is addressed to %s, expected %s",
			msg.Recipient, c.localProvince)
	}

	if msg.header.QueryDigest != queryDigest {
		return trust.Refuse(trust.DigestMismatch, "the message belongs to a different exchange")
	}

	if err := msg.checkSigned(senderList); err != nil {
		return err
	}

	cipher, err := c.unwrapKey(&msg.header)
	if err != nil {
		return err
	}

	plaintext, err := cipher.Decrypt(msg.signedBytes()[headerSize:], msg.Raw[:headerSize])
	if err != nil {
		c.mu.Lock()
		delete(c.receivedKeys, msg.header.EncryptedKey) // a device may have decrypted the key incorrectly
		c.mu.Unlock()
		return trust.Refuse(trust.Malformed, "%v", err)
	}

	if bytes.Count(plaintext, []byte(",")) > maxCommas {
		return trust.Refuse(trust.Malformed, "the content has more than %d commas", maxCommas)
	}

	if strictjson.Unmarshal(plaintext, content) != nil {
		return trust.Refuse(trust.Malformed, "the content is not the expected JSON") // the error may quote the content
	}

	return nil
}

// nextSendingKey returns the SM4 key for the next message to a province.
func (c *Cipher) nextSendingKey(recipientList *list.List) (*sendingKey, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	key := c.sendingKeys[recipientList.Province]
	if key == nil || key.useCount == maxKeyUses || key.recipientKeyID != recipientList.EncryptionKey.ID() {
		var secret [sm4.KeySize]byte
		_, _ = rand.Read(secret[:]) // never fails
		encryptedKey, err := recipientList.EncryptionKey.Encrypt(secret[:], sm2sig.C1C3C2)
		if err != nil {
			return nil, err
		}

		key = &sendingKey{
			recipientKeyID: recipientList.EncryptionKey.ID(),
			encryptedKey:   wrappedKey(encryptedKey),
			cipher:         sm4.New(secret),
		}
		c.sendingKeys[recipientList.Province] = key
	}

	key.useCount++
	return key, nil
}

func (c *Cipher) unwrapKey(h *header) (*sm4.Cipher, error) {
	privateKey := c.findDecryptionKey(h.RecipientKeyID)
	if privateKey == nil {
		return nil, trust.Refuse(trust.UnknownKey, "encryption key %s of %s is not configured",
			h.RecipientKeyID.Short(), c.localProvince)
	}

	c.mu.Lock()
	cipher := c.receivedKeys[h.EncryptedKey]
	c.mu.Unlock()
	if cipher != nil {
		return cipher, nil
	}

	secret, err := privateKey.Decrypt(h.EncryptedKey[:], sm2sig.C1C3C2)
	if errors.Is(err, sm2sig.ErrDecryption) {
		return nil, trust.Refuse(trust.Malformed, "%v", err)
	}

	if err != nil { // the key server failed, so the sender is not at fault
		return nil, trust.Refuse(trust.NotReady, "%v", sm2sig.ErrUnavailable)
	}

	cipher = sm4.New([sm4.KeySize]byte(secret))
	c.mu.Lock()
	defer c.mu.Unlock()

	if len(c.receivedKeys) >= maxReceivedKeys {
		clear(c.receivedKeys)
	}

	c.receivedKeys[h.EncryptedKey] = cipher
	return cipher, nil
}

func (c *Cipher) findDecryptionKey(id trust.KeyID) *sm2sig.PrivateKey {
	hasID := func(k *sm2sig.PrivateKey) bool { return k.Public().ID() == id }
	if i := slices.IndexFunc(c.decryptionKeys, hasID); i >= 0 {
		return c.decryptionKeys[i]
	}

	return nil
}
