package keyserver

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/tools/keyserver/sdf"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

const (
	masterKeyFileName = "keyserver.json"
	usageLogDirName   = "usage-log"

	maxKDFRounds = 10_000_000
)

// kdfRounds is the cost of PBKDF2-HMAC-SM3 for a new directory. Only tests change it.
var kdfRounds = 200_000

// A masterKeyFile contains the master keys, wrapped under a passphrase or by a device.
type masterKeyFile struct {
	Version int           `json:"formatVersion"`
	Device  *sdf.Settings `json:"device,omitzero"`
	Salt    []byte        `json:"salt,omitzero"`
	Rounds  int           `json:"rounds,omitzero"`
	Node    []byte        `json:"node"`             // for keyclient.NodeRoles
	Offline []byte        `json:"offline,omitzero"` // for the other roles; absent in a clone
	Unused  bool          `json:"unused,omitzero"`  // a clone that has never served, and so may not have a usage log
}

// masterKeys holds the master keys in plaintext, 32 bytes each. offline may be nil.
type masterKeys struct{ node, offline []byte }

type keyWrapper interface {
	Wrap(secret []byte) ([]byte, error)
	Unwrap(wrapped []byte) ([]byte, error)
}

type passphraseWrapper struct{ cipher *sm4.Cipher }

// Wrap implements keyWrapper.
func (w passphraseWrapper) Wrap(secret []byte) ([]byte, error) {
	return w.cipher.Encrypt(secret, nil), nil
}

// Unwrap implements keyWrapper.
func (w passphraseWrapper) Unwrap(wrapped []byte) ([]byte, error) {
	secret, err := w.cipher.Decrypt(wrapped, nil)
	if err != nil {
		return nil, sm2sig.ErrWrongPassphrase
	}

	return secret, nil
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}

// openWrapper returns the keyWrapper that protects the master keys. It also returns the device, if
// there is one, which the caller must close.
func (f *masterKeyFile) openWrapper(passphrase []byte) (keyWrapper, *sdf.Device, error) {
	if len(passphrase) == 0 {
		return nil, nil, errors.New("the key server's passphrase is empty")
	}

	if f.Device != nil {
		device, err := sdf.New(*f.Device, passphrase)
		return device, device, err
	}

	key, err := pbkdf2.Key(sm3.New, string(passphrase), f.Salt, f.Rounds, sm4.KeySize)
	if err != nil {
		return nil, nil, err
	}

	return passphraseWrapper{sm4.New([sm4.KeySize]byte(key))}, nil, nil
}

func (f *masterKeyFile) unwrapKeys(w keyWrapper) (m masterKeys, err error) {
	m.node, err = w.Unwrap(f.Node)
	if err != nil {
		return m, err
	}

	if f.Offline != nil {
		m.offline, err = w.Unwrap(f.Offline)
		if err != nil {
			return m, err
		}
	}

	return m, nil
}

// wrap returns the masterKeyFile for m. deviceSettings is nil for a software key server.
func (m masterKeys) wrap(passphrase []byte, deviceSettings *sdf.Settings) (*masterKeyFile, error) {
	f := &masterKeyFile{Version: 1, Device: deviceSettings}
	if deviceSettings == nil {
		f.Salt = randomBytes(16)
		f.Rounds = kdfRounds
	}

	w, device, err := f.openWrapper(passphrase)
	if err != nil {
		return nil, err
	}

	if device != nil {
		defer device.Close()
	}

	f.Node, err = w.Wrap(m.node)
	if err != nil {
		return f, err
	}

	if m.offline != nil {
		f.Offline, err = w.Wrap(m.offline)
		if err != nil {
			return f, err
		}
	}

	return f, nil
}

func readMasterKeyFile(path string) (*masterKeyFile, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("%w; run `hutong keys init` to create a key server", err)
	}
	defer file.Close()

	data, err := io.ReadAll(io.LimitReader(file, 16<<10))
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}

	f := new(masterKeyFile)
	if err := strictjson.UnmarshalVersioned(masterKeyFileName, data, 1, f); err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}

	if f.Device == nil && (f.Rounds < 1 || f.Rounds > maxKDFRounds) {
		return nil, fmt.Errorf("reading %s: the number of rounds must be between 1 and %d", path, maxKDFRounds)
	}

	return f, nil
}

func (f *masterKeyFile) write(dir string) error {
	data, err := strictjson.Marshal(f)
	if err != nil {
		return err
	}

	return atomicfile.Replace(filepath.Join(dir, masterKeyFileName), append(data, '\n'), func(path string) error {
		_, err := readMasterKeyFile(path)
		return err
	})
}

func (f *masterKeyFile) initDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}

	lock, err := lockDir(dir)
	if err != nil {
		return err
	}
	defer unlockDir(lock)

	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	if len(entries) > 0 {
		return fmt.Errorf("creating a key server: %s is not empty", dir)
	}

	if err := os.Chmod(dir, 0o700); err != nil {
		return err
	}

	if err := f.write(dir); err != nil {
		return err
	}

	return atomicfile.SyncDir(filepath.Dir(filepath.Clean(dir)))
}

// Create makes a software key server with new master keys. dir must be empty or missing.
func Create(dir string, passphrase []byte) error { return CreateWithDevice(dir, passphrase, nil) }

// CreateWithDevice is like Create. Unless device is nil, the device wraps the master keys and
// passphrase is its PIN.
func CreateWithDevice(dir string, passphrase []byte, device *sdf.Settings) error {
	m := masterKeys{randomBytes(32), randomBytes(32)}
	f, err := m.wrap(passphrase, device)
	if err != nil {
		return err
	}

	if err := f.initDir(dir); err != nil {
		return err
	}

	usageLog, err := m.openUsageLog(dir, DefaultUsageLogMiB)
	if err != nil {
		return err
	}

	return usageLog.Close()
}

// Clone makes a node's key server in newDir, with the passphrase or device of dir and a usage log
// of its own. It gets only the master key for keyclient.NodeRoles, so it cannot open the files of
// offline keys.
func Clone(dir, newDir string) error {
	f, err := readMasterKeyFile(filepath.Join(dir, masterKeyFileName))
	if err != nil {
		return err
	}

	f.Offline = nil
	f.Unused = true
	return f.initDir(newDir)
}
