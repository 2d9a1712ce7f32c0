package node

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/livesettings"
)

// Check opens the files that a configuration names and starts nothing. The error lists each file
// that is unreadable or exposed to other users. Without a passphrase, the contents of key files are
// not checked and decrypted is false.
func Check(cfg *config.Config) (decrypted bool, err error) {
	if cfg.Mirror != nil {
		return false, ErrMirror
	}

	if err := cfg.CheckSignature(); err != nil {
		return false, err
	}

	if cfg, err = livesettings.Configure(cfg); err != nil {
		return false, err
	}

	if err := errors.Join(checkDataDir(cfg), server.CheckNational(cfg)); err != nil {
		return false, err
	}

	protector, noProtector := server.Protector(cfg)
	if noProtector == nil {
		defer protector.Close()
	}

	if err := server.CheckKeyServer(protector, server.SecretFiles(cfg)); err != nil {
		return false, err
	}

	signIn := server.CheckSignIn(cfg, protector)
	// a bundle's secrets are encrypted like its keys
	if noProtector != nil && errors.Is(signIn, keyfile.ErrNoPassphrase) {
		signIn = nil
	}

	if err := errors.Join(readable(cfg), signIn); err != nil {
		return false, err
	}

	if address := cfg.Records.Postgres; address != "" {
		if err := postgres.Check(address); err != nil {
			return false, fmt.Errorf("records.postgres: %w", err)
		}
	}

	if errors.Is(noProtector, keyfile.ErrNoPassphrase) && cfg.Keys.PassphraseFile == "" {
		return false, nil
	}

	if noProtector != nil {
		return false, fmt.Errorf("reading %s: %w", cfg.Keys.PassphraseFile, noProtector)
	}

	if held, _, err := openKeys(cfg, protector); err != nil {
		return false, err
	} else if err := checkStorage(cfg, held.Storage); err != nil {
		return false, err
	}

	if err := server.CheckPairs(cfg, protector); err != nil {
		return false, err
	}

	if err := checkFederationTLCP(cfg, protector); err != nil {
		return false, err
	}

	certificate, err := openClusterCertificate(cfg, protector, slog.New(slog.DiscardHandler))
	if err == nil {
		err = certificate.checkValidity()
	}

	return err == nil, err
}

// checkDataDir returns the error with which a start would refuse the data directory.
func checkDataDir(cfg *config.Config) error {
	if err := datadir.CheckPlace(cfg.DataDir); err != nil {
		return err
	}

	return datadir.Check(
		cfg.DataDir,
		registryConfig(cfg, feature.Keys{}, &federationRef{}, slog.New(slog.DiscardHandler)).Identity(),
	)
}

// readable reports all files that are missing or have the wrong owner or mode.
func readable(cfg *config.Config) error {
	secret := append([]string{cfg.Keys.Operator, cfg.Keys.PassphraseFile, cfg.Federation.Identity}, cfg.Keys.Head...)
	secret = append(secret, cfg.Keys.Subject...)
	secret = append(secret, cfg.Keys.Audit, cfg.Keys.Secret)
	secret = append(secret, cfg.Keys.EarlierSecrets...)
	secret = append(secret, cfg.Keys.Storage...)
	secret = append(secret, cfg.Keys.Encryption...)
	var open []string
	if t := cfg.Cluster.TLS; t != nil {
		secret = append(secret, t.Key)
		open = []string{t.Certificate, t.CA}
	}

	for _, t := range []*config.TLCP{cfg.Cluster.TLCP, cfg.Federation.TLCP} {
		if t != nil {
			secret = append(secret, t.SignKey, t.EncryptKey)
			open = append(open, t.Certificate)
		}
	}

	for _, s := range cfg.HTTPOverTLCP() {
		secret = append(secret, s.SignKey, s.EncryptKey)
		open = append(open, slices.DeleteFunc([]string{s.Certificate, s.CA}, func(file string) bool {
			return file == ""
		})...)
	}

	var errs []error
	for _, file := range secret {
		if file != "" {
			_, err := keyfile.Read(file)
			errs = append(errs, err)
		}
	}

	for _, file := range open {
		_, err := os.ReadFile(file)
		errs = append(errs, err)
	}

	return errors.Join(errs...)
}
