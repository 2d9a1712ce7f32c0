package keyclient

import (
	"bytes"
	"errors"

	"github.com/hutong-project/hutong/node/security/keys/keyclient/frame"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

func hasLength(n int) func([]byte) bool {
	return func(response []byte) bool { return len(response) == n }
}

// Ping checks that the key server and its device respond.
func (c *Client) Ping() error {
	_, err := c.call("", frame.Frame{Code: frame.Ping}, hasLength(0))
	return err
}

// Report makes the key server verify its key usage log and returns its key inventory. It waits for
// up to five minutes.
func (c *Client) Report() (*Report, error) {
	r := new(Report)
	_, err := c.call("", frame.Frame{Code: frame.Report}, func(response []byte) bool {
		return strictjson.Unmarshal(response, r) == nil
	})
	if err != nil {
		return nil, err
	}

	return r, nil
}

// Generate creates an SM2 key in the key server and returns the content of its key file. The key
// inventory shows the last 100 characters of label.
func (c *Client) Generate(role Role, label string) (file []byte, err error) {
	return c.createKeyFile(frame.Generate, role, label, nil)
}

// Import is like Generate, but for an existing key that this process holds. DeriveKey gives the
// same results as before the import.
func (c *Client) Import(role Role, label string, key *sm2sig.PrivateKey) (file []byte, err error) {
	scalar, err := key.Scalar()
	if err != nil {
		return nil, err
	}
	defer clear(scalar)

	return c.call(role, newCreateRequest(frame.Import, role, label, scalar), func(response []byte) bool {
		f, err := ParseWrappedKey(response)
		return err == nil && f.Role == role && f.PublicKey.Equal(key.Public())
	})
}

// Wrap encrypts 1 to MaxSecretBytes bytes and returns the content of a key file. role is RoleSecret
// or RoleOfflineSecret.
func (c *Client) Wrap(role Role, label string, secret []byte) (file []byte, err error) {
	return c.createKeyFile(frame.Wrap, role, label, secret)
}

func newCreateRequest(code frame.Code, role Role, label string, data []byte) frame.Frame {
	return frame.Frame{Code: code, Key: []byte(string(role) + " " + label), Data: data}
}

func (c *Client) createKeyFile(code frame.Code, role Role, label string, data []byte) ([]byte, error) {
	return c.call(role, newCreateRequest(code, role, label, data), func(response []byte) bool {
		f, err := ParseWrappedKey(response)
		return err == nil && f.Role == role
	})
}

// Unwrap reverses Wrap. The key server refuses the file of an SM2 key.
func (c *Client) Unwrap(file []byte) (secret []byte, err error) {
	f, err := ParseWrappedKey(file)
	if err != nil {
		return nil, err
	}

	saltedSecret, err := c.call(f.Role, frame.Frame{Code: frame.Unwrap, Key: file}, func(response []byte) bool {
		return len(response) > SaltSize && trust.KeyID(sm3.Sum(response)) == f.ID
	})
	if err != nil {
		return nil, err
	}

	return saltedSecret[SaltSize:], nil
}

// CheckKey returns nil if the key server can use the key or secret now. A successful check does not
// count as a use.
func (c *Client) CheckKey(file []byte) error {
	_, err := c.call("", frame.Frame{Code: frame.Check, Key: file}, hasLength(0))
	return err
}

// OpenKey returns the SM2 key that a key file names. It does not contact the key server.
func (c *Client) OpenKey(file []byte) (*sm2sig.PrivateKey, error) {
	f, err := ParseWrappedKey(file)
	if err != nil {
		return nil, err
	}

	if f.PublicKey == nil {
		return nil, errors.New("the file contains a wrapped secret, expected an SM2 key")
	}

	return sm2sig.NewRemote(f.PublicKey, &remoteKey{client: c, wrappedKey: f, rawFile: f.Marshal()}), nil
}

// HighWaterMarkOf returns the high-water mark of a series at the key server of key. Its Number is 0
// if the key server has none, or if key is not from OpenKey.
func HighWaterMarkOf(key *sm2sig.PrivateKey, series string) (HighWaterMark, error) {
	k, isRemote := key.Remote().(*remoteKey)
	if !isRemote {
		return HighWaterMark{}, nil
	}

	var mark HighWaterMark
	isValid := func(response []byte) bool {
		return strictjson.Unmarshal(response, &mark) == nil && mark.Series == series
	}
	if _, err := k.call(frame.HighWaterMark, []byte(series), isValid); err != nil {
		return HighWaterMark{}, err
	}

	return mark, nil
}

type remoteKey struct {
	client     *Client
	wrappedKey *WrappedKey
	rawFile    []byte
}

func (k *remoteKey) call(code frame.Code, data []byte, isValid func([]byte) bool) ([]byte, error) {
	return k.client.call(k.wrappedKey.Role, frame.Frame{Code: code, Key: k.rawFile, Data: data}, isValid)
}

// Sign implements sm2sig.Remote. It verifies the signature even though sm2sig also does, because
// ObserveCall would not otherwise learn of an invalid signature.
func (k *remoteKey) Sign(message []byte) ([]byte, error) {
	return k.call(frame.Sign, message, func(rs []byte) bool { return k.wrappedKey.PublicKey.VerifyRaw(message, rs) })
}

// Decrypt implements sm2sig.Remote.
func (k *remoteKey) Decrypt(ciphertext []byte) ([]byte, error) {
	return k.callWithChecksum(frame.Decrypt, ciphertext, len(ciphertext)-sm2sig.CiphertextOverhead)
}

// DeriveKey implements sm2sig.Remote.
func (k *remoteKey) DeriveKey(purpose string) (key [32]byte, _ error) {
	response, err := k.callWithChecksum(frame.Derive, []byte(purpose), len(key))
	copy(key[:], response)
	return key, err
}

// callWithChecksum makes a call whose response is a checksum followed by a result of size bytes,
// and returns the verified result. Data encrypted with a corrupt key would be lost at the next
// start.
func (k *remoteKey) callWithChecksum(code frame.Code, data []byte, size int) ([]byte, error) {
	const checksumSize = len(trust.Digest{})
	request := frame.Frame{Code: code, Key: k.rawFile, Data: data}
	response, err := k.client.call(k.wrappedKey.Role, request, func(response []byte) bool {
		return size > 0 && len(response) == checksumSize+size &&
			bytes.Equal(response[:checksumSize], request.Checksum(response[checksumSize:]))
	})
	if err != nil {
		return nil, err
	}

	return response[checksumSize:], nil
}
