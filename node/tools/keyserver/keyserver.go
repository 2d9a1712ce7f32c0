// Package keyserver is the key server: a process that signs and decrypts for the clients of a unix
// socket without revealing the private keys. An intruder in a node can then use its keys only while
// the intrusion lasts, within the rules of package policy, and each use is logged. Package
// keyclient is the client.
//
// The server stores no client keys, only master keys, which a passphrase or a cryptographic device
// (GM/T 0018) protects. Each request brings the key's file, which is encrypted under a master key
// and binds the key to its role. Secrets that are not SM2 keys are an exception: the server
// decrypts them and hands them back.
//
// The server also prevents double signing. Heads, trust lists, national lists and the audit log's
// signatures are numbered, and two different statements with one number would be equivocation. For
// each such series the server keeps a high-water mark, the highest number that it has signed, and
// refuses to go back; see policy.CheckSequence. The marks are local: key servers that share a
// master key do not share them.
//
// No result is returned before the usage log (package keylog) has accepted the use. Destroy,
// ResetHighWaterMark and ChangePassphrase cannot be reached through the socket, so a client cannot
// undo these protections.
package keyserver

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/tools/keyserver/keylog"
	"github.com/hutong-project/hutong/node/tools/keyserver/sdf"
)

const (
	// DefaultUsageLogMiB is enough for about two million uses.
	DefaultUsageLogMiB = 1024
	usageLogFileMiB    = 8
)

// Config configures a Server.
type Config struct {
	Dir        string
	Passphrase []byte           // or the device's PIN
	Roles      []keyclient.Role // the roles that clients may use; nil means keyclient.NodeRoles
	// DeviceIndexes are the indexes of the key pairs in the device that may be assigned to new
	// keys. No other key server may be given the same indexes.
	DeviceIndexes     []uint32
	UsageLogMiB       int          // bounds the usage log; at least 16, or 0 for DefaultUsageLogMiB
	Logger            *slog.Logger // may be nil
	NewUsageLogReason string       // if not empty, Open replaces a missing usage log and records this reason
}

// A Server is an open key server. It is safe for concurrent use.
type Server struct {
	cfg        Config
	dirLock    *os.File
	masterKeys masterKeys
	device     *sdf.Device // nil for a software key server
	usageLog   *keylog.Log

	masterKeyFileMu sync.Mutex
	masterKeyFile   *masterKeyFile // as stored on disk

	createMu  sync.Mutex // so that two new keys cannot take one index
	keyCache  sync.Map   // keyCache maps the header and ciphertext of an authentic key file to its *loadedKey.
	closeOnce sync.Once
}

// Open locks the directory and unwraps the master keys. It returns sm2sig.ErrWrongPassphrase for a
// wrong passphrase, and keylog.ErrCorrupt if the high-water marks cannot be trusted.
func Open(cfg Config) (*Server, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.UsageLogMiB = cmp.Or(cfg.UsageLogMiB, DefaultUsageLogMiB)
	if cfg.Roles == nil {
		cfg.Roles = keyclient.NodeRoles
	}

	s := &Server{cfg: cfg}
	s.cfg.Passphrase = nil
	if err := s.open(cfg.Passphrase); err != nil {
		return nil, errors.Join(fmt.Errorf("opening the key server in %s: %w", cfg.Dir, err), s.Close())
	}

	return s, nil
}

func (s *Server) open(passphrase []byte) error {
	f, err := readMasterKeyFile(filepath.Join(s.cfg.Dir, masterKeyFileName))
	switch {
	case err != nil:
		return err
	case s.cfg.UsageLogMiB < 2*usageLogFileMiB:
		return fmt.Errorf("usage log size is %d MiB, must be at least %d", s.cfg.UsageLogMiB, 2*usageLogFileMiB)
	case f.Offline == nil && slices.ContainsFunc(s.cfg.Roles, keyclient.Role.IsOffline):
		return errors.New("cannot serve offline roles: a node's key server has no master key for them")
	case f.Device == nil && len(s.cfg.DeviceIndexes) > 0:
		return errors.New("cannot use key indexes: this key server has no device")
	}

	if s.dirLock, err = lockDir(s.cfg.Dir); err != nil {
		return err
	}

	var wrapper keyWrapper
	if wrapper, s.device, err = f.openWrapper(passphrase); err != nil {
		return err
	}

	if s.masterKeys, err = f.unwrapKeys(wrapper); err != nil {
		return err
	}

	s.masterKeyFile = f
	return s.openUsageLog()
}

// Close releases the usage log, the device and the directory. Serve must have returned. Later calls
// do nothing.
func (s *Server) Close() (err error) {
	s.closeOnce.Do(func() {
		if s.usageLog != nil {
			err = s.usageLog.Close()
		}

		if s.device != nil {
			s.device.Close()
		}

		if s.dirLock != nil {
			unlockDir(s.dirLock)
		}
	})

	return err
}

// Report verifies the usage log and returns the key inventory. If the device does not respond, the
// report's Device field holds the reason.
func (s *Server) Report() *keyclient.Report {
	r := &keyclient.Report{Roles: s.cfg.Roles, UsageLog: s.usageLog.Verify()}
	r.Keys, r.HighWaterMarks = s.usageLog.Inventory()
	if s.device != nil {
		var err error
		if r.Device, err = s.device.Info(); err != nil {
			r.Device = err.Error()
		}
	}

	return r
}

// EnrolKey adds the key of a file to the key inventory, unless it is already there, and returns its
// ID.
func (s *Server) EnrolKey(keyFileData []byte) (string, error) {
	f, err := keyclient.ParseWrappedKey(keyFileData)
	if err != nil {
		return "", err
	}

	_, err = s.loadKey(f, currentUserAtHost())
	return f.ID.String(), err
}

// DestroyKey makes this key server refuse a key permanently, whichever copy of its file is
// presented. idPrefix is the key's ID, or a unique prefix of at least eight digits. Only the
// vendor's tool can erase a key in a device.
func (s *Server) DestroyKey(idPrefix, reason string) (keyclient.KeyInfo, error) {
	keys, _ := s.usageLog.Inventory()
	keys = slices.DeleteFunc(keys, func(k keyclient.KeyInfo) bool {
		return len(idPrefix) < 8 || !strings.HasPrefix(k.ID.String(), idPrefix)
	})
	if len(keys) != 1 {
		return keyclient.KeyInfo{}, fmt.Errorf("%.64q matches %d keys in the key inventory, expected exactly one; see `hutong keys report`",
			idPrefix, len(keys))
	}

	return keys[0], s.usageLog.Append(keylog.Entry{
		Op:     keylog.OpDestroy,
		By:     currentUserAtHost(),
		Key:    keys[0].ID,
		Role:   keys[0].Role,
		Reason: reason,
	})
}

// ResetHighWaterMark forgets the high-water mark of a series and returns it. The next statement of
// the series may have any number.
func (s *Server) ResetHighWaterMark(series, reason string) (keyclient.HighWaterMark, error) {
	if m, found := s.usageLog.HighWaterMark(series); found {
		return m, s.usageLog.Append(
			keylog.Entry{Op: keylog.OpResetHighWaterMark, By: currentUserAtHost(), HighWaterMark: &m, Reason: reason},
		)
	}

	return keyclient.HighWaterMark{}, fmt.Errorf("unknown high-water mark %.40q; see `hutong keys report`", series)
}

// ChangePassphrase wraps the master keys of a software key server again. Key files stay valid.
func (s *Server) ChangePassphrase(passphrase []byte) error {
	if s.device != nil {
		return errors.New("cannot change a device's PIN; use the vendor's tool")
	}

	f, err := s.masterKeys.wrap(passphrase, nil)
	if err != nil {
		return err
	}

	s.masterKeyFileMu.Lock()
	defer s.masterKeyFileMu.Unlock()

	f.Unused = s.masterKeyFile.Unused
	if err := f.write(s.cfg.Dir); err != nil {
		return err
	}

	s.masterKeyFile = f
	return s.usageLog.Append(keylog.Entry{Op: "change-passphrase", By: currentUserAtHost()})
}

func currentUserAtHost() string { return userAtHost(os.Getuid()) }

func userAtHost(uid int) string {
	name := strconv.Itoa(uid)
	if u, err := user.LookupId(name); err == nil {
		name = u.Username
	}

	host, _ := os.Hostname() // empty if unknown
	return name + "@" + host
}
