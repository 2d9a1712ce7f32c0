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
	s.Keys, n.identity, err = openKeys(s.Config, s.Protector)
	s.HideNames()
	return err
}

// openKeys opens the files in parallel, because each derivation from a passphrase is slow on purpose.
func openKeys(cfg *config.Config, protector keyfile.Protector) (held feature.Keys, identity crypto.PrivKey, err error) {
	var tasks []func() error
	held.Head = loadLater(&tasks, cfg.Keys.Head, protector, keyfile.LoadSM2)
	held.EarlierSecrets = loadLater(&tasks, cfg.Keys.EarlierSecrets, protector, keyfile.LoadSM2)
	held.Encryption = loadLater(&tasks, cfg.Keys.Encryption, protector, keyfile.LoadSM2)
	held.Subject = loadLater(&tasks, cfg.Keys.Subject, protector, keyfile.LoadSubjectKey)
	tasks = append(tasks, func() (err error) {
		held.Secret, err = keyfile.LoadSM2(cfg.Keys.Secret, protector)
		return err
	}, func() (err error) {
		if cfg.Keys.Audit != "" {
			held.Audit, err = keyfile.LoadSM2(cfg.Keys.Audit, protector)
		}

		return err
	}, func() (err error) {
		if cfg.Keys.Operator != "" {
			held.Operator, err = keyfile.LoadSM2(cfg.Keys.Operator, protector)
		}

		return err
	}, func() (err error) {
		identity, err = keyfile.LoadIdentity(cfg.Federation.Identity, cfg.Node, protector)
		return err
	})

	errs := make([]error, len(tasks))
	var group sync.WaitGroup
	for i, task := range tasks {
		group.Go(func() { errs[i] = task() })
	}

	group.Wait()
	for _, err := range errs {
		if err != nil {
			return held, identity, err
		}
	}

	if slices.ContainsFunc(held.Head, func(k *sm2sig.PrivateKey) bool {
		return k.Public().Equal(held.Secret.Public())
	}) {
		return held, identity, errors.New(
			"the newest secret-N.pem is also a head key; run `hutong province key rotate secret`",
		)
	}

	held.Storage, err = server.OpenStorageKeys(cfg, protector)
	return held, identity, err
}

// loadLater adds a task for each file, and returns the slice that the tasks fill.
func loadLater[K any](
	tasks *[]func() error,
	files []string,
	protector keyfile.Protector,
	load func(string, keyfile.Protector) (K, error),
) []K {
	all := make([]K, len(files))
	for i, file := range files {
		*tasks = append(*tasks, func() (err error) {
			all[i], err = load(file, protector)
			return err
		})
	}

	return all
}
