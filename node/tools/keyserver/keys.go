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

const maxLabelLength = 100 // characters

// keyFileContent is the encrypted part of a key file.
type keyFileContent struct {
	Origin keyclient.Origin `json:"origin"`
	// Secret is a private scalar, or salt ‖ secret. For a key inside a device, it is the random
	// source of derived keys, because GM/T 0018 has no key derivation. If the key server has a
	// device, Secret is wrapped by the device.
	Secret []byte `json:"secret"`
}

// A loadedKey is a key file that has been authenticated and decrypted.
type loadedKey struct {
	keyFileContent
	privateKey privateKey // nil for a secret
}

// A privateKey is an *sm2sig.PrivateKey or a deviceKey.
type privateKey interface {
	SignRaw(message []byte) ([]byte, error)
	Decrypt(ciphertext []byte, order sm2sig.CiphertextOrder) ([]byte, error)
	DeriveKey(purpose string) ([32]byte, error)
}

type deviceKey struct {
	keyFileContent
	device    *sdf.Device
	publicKey *sm2sig.PublicKey
}

// SignRaw implements privateKey.
func (k deviceKey) SignRaw(message []byte) ([]byte, error) {
	return k.device.Sign(k.Origin.Index, k.publicKey, message)
}

// Decrypt implements privateKey for C1C3C2.
func (k deviceKey) Decrypt(ciphertext []byte, _ sm2sig.CiphertextOrder) ([]byte, error) {
	return k.device.Decrypt(k.Origin.Index, k.publicKey, ciphertext)
}

// DeriveKey implements privateKey.
func (k deviceKey) DeriveKey(purpose string) ([32]byte, error) {
	seed, err := k.device.Unwrap(k.Secret)
	if err != nil {
		return [32]byte{}, err
	}

	return sm3.HMAC(seed, []byte(purpose)), nil
}

func refuse(err error) error { return keylog.RefusalError{Err: err} }

var errForeignKeyFile = refuse(
	errors.New("the key file has been modified, or was created by a key server with a different master key"),
)

func (s *Server) checkRole(role keyclient.Role) error {
	if !slices.Contains(s.cfg.Roles, role) {
		return refuse(fmt.Errorf("the role %.20q is not enabled on this key server", role))
	}

	return nil
}

// keyFileCipher returns the cipher for the key files of role, or nil if the key server does not
// have the master key for role.
func (s *Server) keyFileCipher(role keyclient.Role) *sm4.Cipher {
	masterKey := s.masterKeys.node
	if role.IsOffline() {
		masterKey = s.masterKeys.offline
	}

	if masterKey == nil {
		return nil
	}

	key := sm3.HMAC(masterKey, []byte("files"))
	return sm4.New([sm4.KeySize]byte(key[:]))
}

func (s *Server) unwrapSecret(c keyFileContent) ([]byte, error) {
	if s.device != nil {
		return s.device.Unwrap(c.Secret)
	}

	return c.Secret, nil
}

// loadKey authenticates a key file and enrols its key.
func (s *Server) loadKey(keyFile *keyclient.WrappedKey, caller string) (*loadedKey, error) {
	cacheKey := string(keyFile.Header()) + string(keyFile.Ciphertext)
	if k, found := s.keyCache.Load(cacheKey); found {
		return k.(*loadedKey), nil
	}

	k := new(loadedKey)
	cipher := s.keyFileCipher(keyFile.Role)
	if cipher == nil {
		return nil, errForeignKeyFile
	}

	plaintext, err := cipher.Decrypt(keyFile.Ciphertext, keyFile.Header())
	isDecoded := err == nil && strictjson.Unmarshal(plaintext, &k.keyFileContent) == nil
	if !isDecoded || (k.Origin.Index != 0 && s.device == nil) {
		return nil, errForeignKeyFile
	}

	if k.Origin.Index != 0 {
		k.privateKey = deviceKey{k.keyFileContent, s.device, keyFile.PublicKey}
	} else if keyFile.PublicKey != nil {
		scalar, err := s.unwrapSecret(k.keyFileContent)
		if err != nil {
			return nil, err
		}

		if k.privateKey, err = sm2sig.FromScalar(scalar); err != nil {
			return nil, err
		}
	}

	if !s.usageLog.HasKey(keyFile.ID) {
		err := s.usageLog.Append(
			keylog.Entry{Op: keylog.OpEnrol, By: caller, Key: keyFile.ID, Role: keyFile.Role, Origin: &k.Origin},
		)
		if err != nil {
			return nil, err
		}
	}

	s.keyCache.Store(cacheKey, k)
	return k, nil
}

// createKey serves Generate, Import and Wrap, and describes the new key in entry. The caller must
// hold s.createMu until it has recorded entry.
func (s *Server) createKey(request frame.Frame, entry *keylog.Entry) ([]byte, error) {
	role, label, _ := strings.Cut(string(request.Key), " ")
	keyFile := keyclient.WrappedKey{Role: keyclient.Role(role)}
	if err := s.checkRole(keyFile.Role); err != nil {
		return nil, err
	}

	if keyFile.Role.IsSecret() != (request.Code == frame.Wrap) {
		return nil, refuseOperation(keyFile.Role, request.Code)
	}

	printableLabel := slices.DeleteFunc([]rune(label), func(r rune) bool { return !unicode.IsPrint(r) })
	content := keyFileContent{Origin: keyclient.Origin{
		Label:    string(printableLabel[max(0, len(printableLabel)-maxLabelLength):]),
		Made:     trust.TimeOf(time.Now()),
		By:       entry.By,
		Imported: request.Code != frame.Generate,
	}}
	err := s.setKeyMaterial(request, &keyFile, &content)
	if err != nil {
		return nil, err
	}

	if s.device != nil {
		content.Secret, err = s.device.Wrap(content.Secret)
		if err != nil {
			return nil, err
		}
	}

	plaintext, err := strictjson.Marshal(content)
	if err != nil {
		return nil, err
	}

	keyFile.Ciphertext = s.keyFileCipher(keyFile.Role).Encrypt(plaintext, keyFile.Header())
	entry.Op = keylog.OpCreate
	entry.Key = keyFile.ID
	entry.Role = keyFile.Role
	entry.Origin = &content.Origin
	return keyFile.Marshal(), nil
}

func refuseOperation(role keyclient.Role, code frame.Code) error {
	return refuse(fmt.Errorf("the role %s does not allow the operation %s", role, code))
}

// setKeyMaterial sets the key material of keyFile and content.
func (s *Server) setKeyMaterial(
	request frame.Frame,
	keyFile *keyclient.WrappedKey,
	content *keyFileContent,
) (err error) {
	var private *sm2sig.PrivateKey
	switch {
	case request.Code == frame.Wrap:
		if len(request.Data) == 0 || len(request.Data) > keyclient.MaxSecretBytes {
			return refuse(
				fmt.Errorf("secret size is %d bytes, must be between 1 and %d",
					len(request.Data), keyclient.MaxSecretBytes),
			)
		}

		content.Secret = append(randomBytes(keyclient.SaltSize), request.Data...)
		keyFile.ID = trust.KeyID(sm3.Sum(content.Secret))
		return nil
	case request.Code == frame.Import:
		if private, err = sm2sig.FromScalar(request.Data); err != nil {
			return refuse(err)
		}
	case s.device != nil:
		if content.Origin.Index, keyFile.PublicKey, err = s.findUnusedDeviceKey(keyFile.Role); err == nil {
			keyFile.ID = keyFile.PublicKey.ID()
			content.Secret = randomBytes(32)
		}

		return err
	default:
		if private, err = sm2sig.Generate(nil); err != nil {
			return err
		}
	}

	keyFile.PublicKey = private.Public()
	keyFile.ID = private.Public().ID()
	content.Secret, err = private.Scalar()
	return err
}

// findUnusedDeviceKey finds a key in the device that is not in the key inventory. GM/T 0018 has no
// call that creates an internal key.
func (s *Server) findUnusedDeviceKey(role keyclient.Role) (uint32, *sm2sig.PublicKey, error) {
	keys, _ := s.usageLog.Inventory()
	for _, index := range s.cfg.DeviceIndexes {
		// A client with the master index could decrypt the master keys.
		if index == 0 || index == s.device.MasterIndex() ||
			slices.ContainsFunc(keys, func(k keyclient.KeyInfo) bool {
				return k.Origin.Index == index && k.Destroyed == 0
			}) {
			continue
		}

		public, err := s.device.PublicKey(index, policy.IsEncryptionRole(role))
		if err != nil {
			return index, public, err
		}

		if !s.usageLog.HasKey(public.ID()) {
			return index, public, nil
		}
	}

	return 0, nil, refuse(
		errors.New("the device has no unused key; create key pairs with the vendor's tool and specify them with --indexes"),
	)
}
