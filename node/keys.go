package node

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/clustertls"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// keys are the private keys that a node holds.
type keys struct {
	identity       crypto.PrivKey
	head           []*sm2sig.PrivateKey
	secret         *sm2sig.PrivateKey
	earlierSecrets []*sm2sig.PrivateKey
	operator       *sm2sig.PrivateKey
	audit          *sm2sig.PrivateKey
	encryption     []*sm2sig.PrivateKey
	subject        []*statuslog.SubjectKey
	storage        *atrest.Keys // nil: none
}

// openKeys opens the files in parallel, because each derivation from a passphrase is slow on purpose.
func openKeys(cfg *config.Config, guard keyfile.Guard) (held keys, err error) {
	var tasks []func() error
	held.head = loadLater(&tasks, cfg.Keys.Head, guard, keyfile.LoadSM2)
	held.earlierSecrets = loadLater(&tasks, cfg.Keys.EarlierSecrets, guard, keyfile.LoadSM2)
	held.encryption = loadLater(&tasks, cfg.Keys.Encryption, guard, keyfile.LoadSM2)
	held.subject = loadLater(&tasks, cfg.Keys.Subject, guard, keyfile.LoadSubjectKey)
	tasks = append(tasks, func() (err error) {
		held.secret, err = keyfile.LoadSM2(cfg.Keys.Secret, guard)
		return err
	}, func() (err error) {
		if cfg.Keys.Audit != "" {
			held.audit, err = keyfile.LoadSM2(cfg.Keys.Audit, guard)
		}
		return err
	}, func() (err error) {
		if cfg.Keys.Operator != "" {
			held.operator, err = keyfile.LoadSM2(cfg.Keys.Operator, guard)
		}
		return err
	}, func() (err error) {
		held.identity, err = keyfile.LoadIdentity(cfg.Federation.Identity, cfg.Node, guard)
		return err
	})
	errs := make([]error, len(tasks))
	var group sync.WaitGroup
	for i, task := range tasks {
		group.Go(func() { errs[i] = task() })
	}
	group.Wait()
	if err := cmp.Or(errs...); err != nil {
		return held, err
	}
	if slices.ContainsFunc(held.head, func(k *sm2sig.PrivateKey) bool { return k.Public().Equal(held.secret.Public()) }) {
		return held, errors.New("keys.secret is also a head key; run `hutong province secret add`")
	}
	held.storage, err = server.OpenStorageKeys(cfg, guard)
	return held, err
}

// loadLater adds a task for each file, and returns the slice that the tasks fill.
func loadLater[K any](tasks *[]func() error, files []string, guard keyfile.Guard, load func(string, keyfile.Guard) (K, error)) []K {
	all := make([]K, len(files))
	for i, file := range files {
		*tasks = append(*tasks, func() (err error) {
			all[i], err = load(file, guard)
			return err
		})
	}
	return all
}

// openCertificate opens the files of cluster.tls. It returns nil if there are none.
func openCertificate(cfg *config.Config, guard keyfile.Guard, log *slog.Logger) (*clustertls.Files, error) {
	t := cfg.Cluster.TLS
	if t == nil {
		return nil, nil
	}
	return clustertls.Open(clustertls.Config{
		Province: cfg.Code(), Node: cfg.Node, Certificate: t.Certificate, Key: t.Key, CA: t.CA, Signed: cfg.Source.Signed,
		Guard: guard, Logger: log.With("part", "consensus"),
	})
}

// readRoots reads the PEM certificates in the file that a setting names. Without a file it returns nil, which means the system's roots.
func readRoots(cfg *config.Config, setting, file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	text, err := os.ReadFile(file)
	if err == nil {
		err = cfg.Source.Signed.CheckCovered(file, text)
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", setting, err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("reading %s: %s contains no usable PEM certificate", setting, file)
	}
	return roots, nil
}
