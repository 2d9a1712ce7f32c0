package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// ProtectorFeature opens the protector, as NewProtector does, and watches the key server. Unless
// requirePassphrase is set, a missing passphrase is an error only when a key needs it.
func (s *Server) ProtectorFeature(requirePassphrase bool) feature.Feature {
	f := feature.Step("opening the keys", func() (err error) {
		s.keyServerMonitor = newKeyServerMonitor(s.Log, s.Metrics)
		s.Protector, err = newObservedProtector(s.Config, s.keyServerMonitor.observeCall)
		if err != nil && (requirePassphrase || !errors.Is(err, keyfile.ErrNoPassphrase)) {
			return err
		}

		s.Protector.Rounds = s.kdfRounds
		files := SecretFiles(s.Config)
		s.keyServerMonitor.probe = func() error { return CheckKeyServer(s.Protector, files) }
		return nil
	})

	f.Run = func(ctx context.Context) error { return s.keyServerMonitor.run(ctx) }
	return f
}

// NewProtector returns the protector that opens a node's keys. The caller must close it.
func NewProtector(cfg *config.Config) (keyfile.Protector, error) {
	return newObservedProtector(cfg, nil)
}

func newObservedProtector(
	cfg *config.Config,
	observe func(string, time.Duration, error),
) (protector keyfile.Protector, err error) {
	if protector.Passphrase = cfg.Keys.Passphrase; protector.Passphrase == nil {
		protector.Passphrase, err = keyfile.ReadPassphrase(cfg.Keys.PassphraseFile)
	}

	if socket := KeyServerSocket(cfg); socket != "" && (err == nil || errors.Is(err, keyfile.ErrNoPassphrase)) {
		protector.KeyServer = keyclient.New(keyclient.Config{Socket: socket, ObserveCall: observe})
		err = nil
	}

	return protector, err
}

// KeyServerSocket returns keys.server, or else the socket that the environment names. It is empty
// for a node without a key server.
func KeyServerSocket(cfg *config.Config) string {
	return cmp.Or(cfg.Keys.Server, os.Getenv(keyfile.KeyServerEnvVar))
}

// A SecretFile is a key or another secret that a configuration names.
type SecretFile struct {
	Path       string
	Protection keyfile.Protection
	content    []byte
}

// SecretFiles lists the keys and other secrets of a node, without its passphrase. It omits
// unreadable files, which Check reports.
func SecretFiles(cfg *config.Config) (files []SecretFile) {
	for _, path := range cfg.FilePathFields() {
		content, err := keyfile.Read(*path)
		if err != nil || slices.ContainsFunc(files, func(f SecretFile) bool { return f.Path == *path }) {
			continue
		}

		if protection := keyfile.ProtectionOf(content); protection != keyfile.Unencrypted {
			files = append(files, SecretFile{*path, protection, content})
		} else if slices.Contains(cfg.ExternalSecretFiles(), *path) {
			files = append(files, SecretFile{Path: *path, Protection: protection})
		}
	}

	return files
}

// SecretWarnings warns about a passphrase that is stored next to the keys and, on a node with a key
// server, about each secret that the key server does not protect.
func SecretWarnings(cfg *config.Config) (warnings []string) {
	if cfg.IsPassphraseNearKeys() {
		warnings = append(
			warnings,
			fmt.Sprintf("the passphrase is stored unencrypted next to the keys, in %s", cfg.Keys.PassphraseFile),
		)
	}

	for _, f := range SecretFiles(cfg) {
		if f.Protection != keyfile.ByKeyServer && KeyServerSocket(cfg) != "" {
			warnings = append(warnings, fmt.Sprintf("the key server does not protect %s", f.Path))
		}
	}

	return warnings
}

// CheckKeyServer returns an error unless the protector's key server, if any, can use all wrapped
// files now.
func CheckKeyServer(protector keyfile.Protector, files []SecretFile) error {
	for _, f := range files {
		if protector.KeyServer != nil && f.Protection == keyfile.ByKeyServer {
			if err := protector.KeyServer.CheckKey(f.content); err != nil {
				return fmt.Errorf("opening key file %s: %w", f.Path, err)
			}
		}
	}

	return nil
}

// OpenStorageKeys opens the storage keys. It returns nil if there are none.
func OpenStorageKeys(cfg *config.Config, protector keyfile.Protector) (_ *atrest.Keys, err error) {
	keys := make([]*sm2sig.PrivateKey, len(cfg.Keys.StorageFiles))
	for i, file := range cfg.Keys.StorageFiles {
		if keys[i], err = keyfile.LoadSM2(file, protector); err != nil {
			return nil, err
		}
	}

	return atrest.NewKeys(keys...)
}

// KeyServerWarning implements operate.Config.KeyServerWarning.
func (s *Server) KeyServerWarning() string { return s.keyServerMonitor.warning() }
