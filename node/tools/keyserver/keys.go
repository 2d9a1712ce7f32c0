package keyserver

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyclient/frame"
	"github.com/hutong-project/hutong/node/tools/keyserver/keylog"
	"github.com/hutong-project/hutong/node/tools/keyserver/policy"
	"github.com/hutong-project/hutong/node/tools/keyserver/sdf"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

const maxLabel = 100 // characters

// content is the encrypted part of a key file.
type content struct {
	Origin keyclient.Origin `json:"origin"`
	// Secret is a private scalar, or salt ‖ secret. For a key inside a device, it is the random
	// source of derived keys, because GM/T 0018 derives none. If the key server has a device, the
	// device has wrapped it.
	Secret []byte `json:"secret"`
}

// A key is an authentic key file.
type key struct {
	content
	private privateKey // nil for a secret
}

// A privateKey is an *sm2sig.PrivateKey or a deviceKey.
type privateKey interface {
	SignRaw(message []byte) ([]byte, error)
	Decrypt(ciphertext []byte, order sm2sig.CiphertextOrder) ([]byte, error)
	DeriveKey(purpose string) ([32]byte, error)
}

type deviceKey struct {
	content
	device *sdf.Device
	public *sm2sig.PublicKey
}

// SignRaw implements privateKey.
func (k deviceKey) SignRaw(message []byte) ([]byte, error) {
	return k.device.Sign(k.Origin.Index, k.public, message)
}

// Decrypt implements privateKey for C1C3C2.
func (k deviceKey) Decrypt(ciphertext []byte, _ sm2sig.CiphertextOrder) ([]byte, error) {
	return k.device.Decrypt(k.Origin.Index, k.public, ciphertext)
}

// DeriveKey implements privateKey.
func (k deviceKey) DeriveKey(purpose string) ([32]byte, error) {
	source, err := k.device.Unwrap(k.Secret)
	if err != nil {
		return [32]byte{}, err
	}

	return sm3.HMAC(source, []byte(purpose)), nil
}

func refuse(err error) error { return keylog.Refusal{Err: err} }

var errForeign = refuse(errors.New("the key file is changed, or a key server with another master key made it"))

func (s *Server) checkRole(role keyclient.Role) error {
	if !slices.Contains(s.cfg.Roles, role) {
		return refuse(fmt.Errorf("it does not serve the role %.20q", role))
	}

	return nil
}

// cipher returns nil if the key server lacks the master key for role.
func (s *Server) cipher(role keyclient.Role) *sm4.Cipher {
	master := s.masters.node
	if role.IsOffline() {
		master = s.masters.offline
	}

	if master == nil {
		return nil
	}

	key := sm3.HMAC(master, []byte("files"))
	return sm4.New([sm4.KeySize]byte(key[:]))
}

func (s *Server) secretOf(c content) ([]byte, error) {
	if s.device != nil {
		return s.device.Unwrap(c.Secret)
	}

	return c.Secret, nil
}

// decrypt authenticates a key file and enrols its key.
func (s *Server) decrypt(f *keyclient.File, by string) (*key, error) {
	name := string(f.Header()) + string(f.Ciphertext)
	if k, found := s.keys.Load(name); found {
		return k.(*key), nil
	}

	k := new(key)
	cipher := s.cipher(f.Role)
	if cipher == nil {
		return nil, errForeign
	}

	text, err := cipher.Decrypt(f.Ciphertext, f.Header())
	if err != nil || strictjson.Unmarshal(text, &k.content) != nil || (k.Origin.Index != 0 && s.device == nil) {
		return nil, errForeign
	}

	if k.Origin.Index != 0 {
		k.private = deviceKey{k.content, s.device, f.PublicKey}
	} else if f.PublicKey != nil {
		scalar, err := s.secretOf(k.content)
		if err != nil {
			return nil, err
		}

		if k.private, err = sm2sig.FromScalar(scalar); err != nil {
			return nil, err
		}
	}

	if !s.usageLog.Knows(f.ID) {
		err := s.usageLog.Append(keylog.Entry{Op: keylog.OpEnrol, By: by, Key: f.ID, Role: f.Role, Origin: &k.Origin})
		if err != nil {
			return nil, err
		}
	}

	s.keys.Store(name, k)
	return k, nil
}

// create serves Generate, Import and Wrap, and describes the new key in e. The caller holds
// s.creating until it has recorded e.
func (s *Server) create(request frame.Frame, e *keylog.Entry) ([]byte, error) {
	role, label, _ := strings.Cut(string(request.Key), " ")
	f := keyclient.File{Role: keyclient.Role(role)}
	if err := s.checkRole(f.Role); err != nil {
		return nil, err
	}

	if f.Role.IsSecret() != (request.Code == frame.Wrap) {
		return nil, wrongOperation(f.Role, request.Code)
	}

	shown := slices.DeleteFunc([]rune(label), func(r rune) bool { return !unicode.IsPrint(r) })
	c := content{Origin: keyclient.Origin{
		Label:    string(shown[max(0, len(shown)-maxLabel):]),
		Made:     trust.TimeOf(time.Now()),
		By:       e.By,
		Imported: request.Code != frame.Generate,
	}}
	err := s.fill(request, &f, &c)
	if err == nil && s.device != nil {
		c.Secret, err = s.device.Wrap(c.Secret)
	}

	if err != nil {
		return nil, err
	}

	text, err := strictjson.Marshal(c)
	if err != nil {
		return nil, err
	}

	f.Ciphertext = s.cipher(f.Role).Encrypt(text, f.Header())
	e.Op = keylog.OpCreate
	e.Key = f.ID
	e.Role = f.Role
	e.Origin = &c.Origin
	return f.Marshal(), nil
}

func wrongOperation(role keyclient.Role, code frame.Code) error {
	return refuse(fmt.Errorf("the role %s does not allow the operation %s", role, code))
}

// fill sets the key material of f and c.
func (s *Server) fill(request frame.Frame, f *keyclient.File, c *content) (err error) {
	var private *sm2sig.PrivateKey
	switch {
	case request.Code == frame.Wrap:
		if len(request.Data) == 0 || len(request.Data) > keyclient.MaxSecretBytes {
			return refuse(fmt.Errorf("a secret of %d bytes, want 1 to %d", len(request.Data), keyclient.MaxSecretBytes))
		}

		c.Secret = append(random(keyclient.SaltSize), request.Data...)
		f.ID = trust.KeyID(sm3.Sum(c.Secret))
		return nil
	case request.Code == frame.Import:
		if private, err = sm2sig.FromScalar(request.Data); err != nil {
			return refuse(err)
		}
	case s.device != nil:
		if c.Origin.Index, f.PublicKey, err = s.unusedKey(f.Role); err == nil {
			f.ID = f.PublicKey.ID()
			c.Secret = random(32)
		}

		return err
	default:
		if private, err = sm2sig.Generate(nil); err != nil {
			return err
		}
	}

	f.PublicKey = private.Public()
	f.ID = private.Public().ID()
	c.Secret, err = private.Scalar()
	return err
}

// unusedKey finds a key in the device that the key inventory lacks. GM/T 0018 has no call that
// makes an internal key.
func (s *Server) unusedKey(role keyclient.Role) (uint32, *sm2sig.PublicKey, error) {
	keys, _ := s.usageLog.Inventory()
	for _, index := range s.cfg.Indexes {
		// A client with the master index could decrypt the master keys.
		if index == 0 || index == s.device.MasterIndex() ||
			slices.ContainsFunc(keys, func(k keyclient.Key) bool {
				return k.Origin.Index == index && k.Destroyed == 0
			}) {
			continue
		}

		public, err := s.device.Public(index, policy.Decrypts(role))
		if err != nil || !s.usageLog.Knows(public.ID()) {
			return index, public, err
		}
	}

	return 0, nil, refuse(
		errors.New("the device has no unused key; make key pairs with the vendor's tool and name them with --indexes"),
	)
}
