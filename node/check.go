package node

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/hutong-project/hutong/consensus/datadir"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/livesettings"
)

// Check opens the files that a configuration refers to, without starting the node. The error lists
// each file that is unreadable or exposed to other users. Without a passphrase, the contents of key
// files are not checked and keysDecrypted is false.
func Check(cfg *config.Config) (keysDecrypted bool, err error) {
	return checkFiles(cfg, checkDataDir)
}

// CheckBeforeInstall is like Check, but accepts a data directory that Move has yet to convert.
func CheckBeforeInstall(cfg *config.Config) (keysDecrypted bool, err error) {
	if !repair.NeedsMove(cfg.DataDir, cfg.NationalPinDigest()) {
		return Check(cfg)
	}

	return checkFiles(cfg, func(cfg *config.Config) error { return datadir.CheckLocation(cfg.DataDir) })
}

func checkFiles(cfg *config.Config, checkData func(*config.Config) error) (keysDecrypted bool, err error) {
	if cfg.Mirror != nil {
		return false, ErrMirrorConfig
	}

	if err := cfg.CheckSignature(); err != nil {
		return false, err
	}

	if cfg, err = livesettings.EffectiveConfig(cfg); err != nil {
		return false, err
	}

	if err := errors.Join(checkData(cfg), server.CheckNationalList(cfg)); err != nil {
		return false, err
	}

	protector, protectorErr := server.NewProtector(cfg)
	if protectorErr == nil {
		defer protector.Close()
	}

	if err := server.CheckKeyServer(protector, server.SecretFiles(cfg)); err != nil {
		return false, err
	}

	signInErr := server.CheckSignIn(cfg, protector)
	// The secrets in a bundle are encrypted like its keys, so they too need the passphrase.
	if protectorErr != nil && errors.Is(signInErr, keyfile.ErrNoPassphrase) {
		signInErr = nil
	}

	if err := errors.Join(checkFileAccess(cfg), signInErr); err != nil {
		return false, err
	}

	if address := cfg.Records.Postgres; address != "" {
		if err := postgres.CheckAddress(address); err != nil {
			return false, fmt.Errorf("records.postgres: %w", err)
		}
	}

	if errors.Is(protectorErr, keyfile.ErrNoPassphrase) && cfg.Keys.PassphraseFile == "" {
		return false, nil
	}

	if protectorErr != nil {
		return false, fmt.Errorf("reading %s: %w", cfg.Keys.PassphraseFile, protectorErr)
	}

	if keys, _, err := openKeys(cfg, protector); err != nil {
		return false, err
	} else if err := checkStorageKeys(cfg, keys.Storage); err != nil {
		return false, err
	}

	if err := server.CheckTLCPPairs(cfg, protector); err != nil {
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

// checkDataDir returns an error if the node would refuse the data directory at startup.
func checkDataDir(cfg *config.Config) error {
	if err := datadir.CheckLocation(cfg.DataDir); err != nil {
		return err
	}

	return datadir.CheckClaimable(
		cfg.DataDir,
		registryConfig(cfg, feature.Keys{}, &federationRef{}, slog.New(slog.DiscardHandler)).Identity(),
	)
}

// checkFileAccess returns an error that lists all key and certificate files that are missing or
// have the wrong owner or mode.
func checkFileAccess(cfg *config.Config) error {
	secretFiles := append(
		[]string{cfg.Keys.OperatorFile, cfg.Keys.PassphraseFile, cfg.Federation.IdentityFile},
		cfg.Keys.HeadFiles...)
	secretFiles = append(secretFiles, cfg.Keys.SubjectFiles...)
	secretFiles = append(secretFiles, cfg.Keys.AuditFile, cfg.Keys.SecretFile, cfg.CRLs.ProxyPasswordFile)
	secretFiles = append(secretFiles, cfg.Keys.EarlierSecretFiles...)
	secretFiles = append(secretFiles, cfg.Keys.StorageFiles...)
	secretFiles = append(secretFiles, cfg.Keys.EncryptionFiles...)
	var publicFiles []string
	if tlsConfig := cfg.Cluster.TLS; tlsConfig != nil {
		secretFiles = append(secretFiles, tlsConfig.KeyFile)
		publicFiles = []string{tlsConfig.CertificateFile, tlsConfig.CAFile}
	}

	for _, tlcpConfig := range []*config.TLCP{cfg.Cluster.TLCP, cfg.Federation.TLCP} {
		if tlcpConfig != nil {
			secretFiles = append(secretFiles, tlcpConfig.SignKey, tlcpConfig.EncryptKey)
			publicFiles = append(publicFiles, tlcpConfig.Certificate)
		}
	}

	for _, tlcpConfig := range cfg.HTTPTLCPConfigs() {
		secretFiles = append(secretFiles, tlcpConfig.SignKey, tlcpConfig.EncryptKey)
		publicFiles = append(
			publicFiles,
			slices.DeleteFunc([]string{tlcpConfig.Certificate, tlcpConfig.CA}, func(file string) bool {
				return file == ""
			})...)
	}

	var errs []error
	for _, file := range secretFiles {
		if file != "" {
			_, err := keyfile.Read(file)
			errs = append(errs, err)
		}
	}

	for _, file := range publicFiles {
		_, err := userfile.Read(file, userfile.MaxSmallBytes)
		errs = append(errs, err)
	}

	return errors.Join(errs...)
}
