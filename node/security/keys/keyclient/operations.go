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

func sized(n int) func([]byte) bool { return func(answer []byte) bool { return len(answer) == n } }

// Ping checks that the key server and its device answer.
func (c *Client) Ping() error {
	_, err := c.call("", frame.Frame{Code: frame.Ping}, sized(0))
	return err
}

// Report makes the key server verify its key usage log and returns its key inventory. It waits for
// up to five minutes.
func (c *Client) Report() (*Report, error) {
	r := new(Report)
	_, err := c.call("", frame.Frame{Code: frame.Report}, func(answer []byte) bool {
		return strictjson.Unmarshal(answer, r) == nil
	})
	if err != nil {
		return nil, err
	}

	return r, nil
}

// Generate makes an SM2 key in the key server and returns the content of its key file. The key
// inventory shows the last 100 characters of label.
func (c *Client) Generate(role Role, label string) (file []byte, err error) {
	return c.create(frame.Generate, role, label, nil)
}

// Import is like Generate for a key of this process. DeriveKey gives the same results as before.
func (c *Client) Import(role Role, label string, key *sm2sig.PrivateKey) (file []byte, err error) {
	scalar, err := key.Scalar()
	if err != nil {
		return nil, err
	}
	defer clear(scalar)

	return c.call(role, creation(frame.Import, role, label, scalar), func(answer []byte) bool {
		f, err := ParseFile(answer)
		return err == nil && f.Role == role && f.Public.Equal(key.Public())
	})
}

// Wrap encrypts 1 to MaxSecret bytes and returns the content of a key file. role is RoleSecret or
// RoleOfflineSecret.
func (c *Client) Wrap(role Role, label string, secret []byte) (file []byte, err error) {
	return c.create(frame.Wrap, role, label, secret)
}

func creation(code frame.Code, role Role, label string, data []byte) frame.Frame {
	return frame.Frame{Code: code, Key: []byte(string(role) + " " + label), Data: data}
}

func (c *Client) create(code frame.Code, role Role, label string, data []byte) ([]byte, error) {
	return c.call(role, creation(code, role, label, data), func(answer []byte) bool {
		f, err := ParseFile(answer)
		return err == nil && f.Role == role
	})
}

// Unwrap reverses Wrap. The key server refuses the file of an SM2 key.
func (c *Client) Unwrap(file []byte) (secret []byte, err error) {
	f, err := ParseFile(file)
	if err != nil {
		return nil, err
	}

	salted, err := c.call(f.Role, frame.Frame{Code: frame.Unwrap, Key: file}, func(answer []byte) bool {
		return len(answer) > SaltSize && trust.KeyID(sm3.Sum(answer)) == f.ID
	})
	if err != nil {
		return nil, err
	}

	return salted[SaltSize:], nil
}

// Check returns nil if the key server can use the key or secret now. A successful check does not
// count as a use.
func (c *Client) Check(file []byte) error {
	_, err := c.call("", frame.Frame{Code: frame.Check, Key: file}, sized(0))
	return err
}

// Open returns the SM2 key that a key file names. It does not contact the key server.
func (c *Client) Open(file []byte) (*sm2sig.PrivateKey, error) {
	f, err := ParseFile(file)
	if err != nil {
		return nil, err
	}

	if f.Public == nil {
		return nil, errors.New("the file contains a wrapped secret, want an SM2 key")
	}

	return sm2sig.NewRemote(f.Public, &remoteKey{client: c, file: f, raw: f.Marshal()}), nil
}

// HighWaterMarkOf returns the high-water mark of a series at the key server of key. Its Number is 0
// if the key server has none, or if key is not from Open.
func HighWaterMarkOf(key *sm2sig.PrivateKey, series string) (HighWaterMark, error) {
	k, held := key.Remote().(*remoteKey)
	if !held {
		return HighWaterMark{}, nil
	}

	var m HighWaterMark
	good := func(answer []byte) bool { return strictjson.Unmarshal(answer, &m) == nil && m.Series == series }
	if _, err := k.call(frame.HighWaterMark, []byte(series), good); err != nil {
		return HighWaterMark{}, err
	}

	return m, nil
}

type remoteKey struct {
	client *Client
	file   *File
	raw    []byte
}

func (k *remoteKey) call(code frame.Code, data []byte, good func([]byte) bool) ([]byte, error) {
	return k.client.call(k.file.Role, frame.Frame{Code: code, Key: k.raw, Data: data}, good)
}

// Sign implements sm2sig.Remote. sm2sig verifies the signature, too, but Observe would not learn of
// a wrong one there.
func (k *remoteKey) Sign(message []byte) ([]byte, error) {
	return k.call(frame.Sign, message, func(rs []byte) bool { return k.file.Public.VerifyRaw(message, rs) })
}

// Decrypt implements sm2sig.Remote.
func (k *remoteKey) Decrypt(ciphertext []byte) ([]byte, error) {
	return k.checked(frame.Decrypt, ciphertext, len(ciphertext)-sm2sig.CiphertextOverhead)
}

// DeriveKey implements sm2sig.Remote.
func (k *remoteKey) DeriveKey(purpose string) (key [32]byte, _ error) {
	answer, err := k.checked(frame.Derive, []byte(purpose), len(key))
	copy(key[:], answer)
	return key, err
}

// checked returns a result of size bytes that follows its checksum. Data that a damaged key
// encrypts would be lost at the next start.
func (k *remoteKey) checked(code frame.Code, data []byte, size int) ([]byte, error) {
	const at = len(trust.Digest{})
	request := frame.Frame{Code: code, Key: k.raw, Data: data}
	answer, err := k.client.call(k.file.Role, request, func(answer []byte) bool {
		return size > 0 && len(answer) == at+size && bytes.Equal(answer[:at], request.Checksum(answer[at:]))
	})
	if err != nil {
		return nil, err
	}

	return answer[at:], nil
}
