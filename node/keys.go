package node

import (
	"errors"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

func (n *Node) openKeys() (err error) {
	s := n.server
	s.Keys, n.peerKey, err = openKeys(s.Config, s.Protector)
	s.PseudonymiseLog()
	return err
}

// openKeys opens the key files in parallel, because deriving a key from a passphrase is
// deliberately slow.
func openKeys(cfg *config.Config, protector keyfile.Protector) (keys feature.Keys, peerKey crypto.PrivKey, err error) {
	var tasks []func() error
	keys.Head = addLoadTasks(&tasks, cfg.Keys.HeadFiles, protector, keyfile.LoadSM2)
	keys.EarlierClusterSecrets = addLoadTasks(&tasks, cfg.Keys.EarlierSecretFiles, protector, keyfile.LoadSM2)
	keys.Encryption = addLoadTasks(&tasks, cfg.Keys.EncryptionFiles, protector, keyfile.LoadSM2)
	keys.Subject = addLoadTasks(&tasks, cfg.Keys.SubjectFiles, protector, keyfile.LoadSubjectKey)
	tasks = append(tasks, func() (err error) {
		keys.ClusterSecret, err = keyfile.LoadSM2(cfg.Keys.SecretFile, protector)
		return err
	}, func() (err error) {
		if cfg.Keys.AuditFile != "" {
			keys.Audit, err = keyfile.LoadSM2(cfg.Keys.AuditFile, protector)
		}

		return err
	}, func() (err error) {
		if cfg.Keys.OperatorFile != "" {
			keys.Operator, err = keyfile.LoadSM2(cfg.Keys.OperatorFile, protector)
		}

		return err
	}, func() (err error) {
		peerKey, err = keyfile.LoadPeerKey(cfg.Federation.IdentityFile, cfg.Node, protector)
		return err
	})

	errs := make([]error, len(tasks))
	var wg sync.WaitGroup
	for i, task := range tasks {
		wg.Go(func() { errs[i] = task() })
	}

	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return keys, peerKey, err
		}
	}

	if slices.ContainsFunc(keys.Head, func(k *sm2sig.PrivateKey) bool {
		return k.Public().Equal(keys.ClusterSecret.Public())
	}) {
		return keys, peerKey, errors.New("the newest secret-N.pem must not also be a head key; run `hutong province key rotate secret`")
	}

	keys.Storage, err = server.OpenStorageKeys(cfg, protector)
	return keys, peerKey, err
}

// addLoadTasks appends a task that loads each file, and returns the slice that the tasks will fill
// with the keys.
func addLoadTasks[K any](
	tasks *[]func() error,
	files []string,
	protector keyfile.Protector,
	load func(string, keyfile.Protector) (K, error),
) []K {
	keys := make([]K, len(files))
	for i, file := range files {
		*tasks = append(*tasks, func() (err error) {
			keys[i], err = load(file, protector)
			return err
		})
	}

	return keys
}
