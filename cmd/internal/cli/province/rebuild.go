package province

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// oldNodeFlags name the files of a node that has subject keys which the key directory lacks.
type oldNodeFlags struct {
	dir, passphraseFile, keyServer string
}

func addOldNodeFlags(c *cobra.Command) *oldNodeFlags {
	o := new(oldNodeFlags)
	f := c.Flags()
	f.StringVar(
		&o.dir,
		"old-node",
		"",
		"after the key directory was lost: take the subject keys from this copy of a node's /etc/hutong",
	)
	f.StringVar(
		&o.passphraseFile,
		"old-passphrase-file",
		"",
		"with --old-node: a copy of that node's /run/hutong/passphrase",
	)
	f.StringVar(
		&o.keyServer,
		"old-key-server",
		"",
		"with --old-node: socket of a key server that opens that node's files",
	)
	return o
}

// subjectKeys opens the node's subject keys, oldest first. It returns none without the flags.
func (o *oldNodeFlags) subjectKeys() (keys []*statuslog.SubjectKey, _ error) {
	if *o == (oldNodeFlags{}) {
		return nil, nil
	}

	paths, err := config.SubjectKey.Find(o.dir)
	if err != nil {
		return nil, err
	}

	if len(paths) == 0 {
		return nil, errors.New("--old-node must name a copy of a node's /etc/hutong, which has the files subject-N.pem")
	}

	protector, err := o.protector()
	if err != nil {
		return nil, err
	}
	defer protector.Close()

	for _, path := range paths {
		key, err := keyfile.LoadSubjectKey(path, protector)
		if err != nil {
			return nil, fmt.Errorf("%w; %w", err, errOldProtector)
		}

		keys = append(keys, key)
	}

	return keys, nil
}

var errOldProtector = errors.New(
	"name a copy of the old node's /run/hutong/passphrase with --old-passphrase-file, or its key server with --old-key-server",
)

func (o *oldNodeFlags) protector() (protector keyfile.Protector, err error) {
	switch {
	case o.keyServer != "":
		protector.KeyServer = keyclient.New(keyclient.Config{Socket: o.keyServer})
	case o.passphraseFile != "":
		protector.Passphrase, err = keyfile.ReadPassphrase(o.passphraseFile)
	default:
		err = errOldProtector
	}

	return protector, err
}

// importSubjectKeys stores keys in the directory, and writes bundles that have them.
func importSubjectKeys(c *cobra.Command, p *province.Province, keys []*statuslog.SubjectKey) error {
	protector, err := cli.ReadProtector(c)
	if err != nil {
		return err
	}
	defer protector.Close()

	if err := p.ImportSubjectKeys(keys, protector); err != nil {
		return err
	}

	written, err := pack(c, p, protector)
	if err != nil {
		return err
	}

	written.print(cli.PreviewWriter(c))
	return nil
}

// restoreList resets the directory to d, which the nodes have, unless the directory is up to date.
// d may be nil.
func (s *targets) restoreList(p *province.Province, d *list.Document) (restored bool, _ error) {
	switch {
	case !p.TrustList.PinnedDigest().IsZero() || p.TrustList.IsBehind(d):
		return true, p.TrustList.RestoreFrom(d, cli.Now())
	case !p.TrustList.IsRebuilt():
		return false, nil
	case d == nil: // the province's own new nodes were asked
		return false, province.ErrMissingLastList
	case d.Epoch == p.NationalEntry().Epoch: // this directory sent it, and missed the confirmation
		return false, nil
	}

	lastEntry, err := s.lastEntryOf(d.Epoch, p.NationalList)
	if err != nil {
		return false, err
	}

	return true, p.TrustList.ContinueFrom(d, lastEntry, cli.Now())
}

// lastEntryOf returns the province's entry at the end of an epoch. It goes back from the national
// list held. Each list has the digest of the one before, so the node is not trusted.
func (s *targets) lastEntryOf(epoch uint64, held *national.Document) (*national.Province, error) {
	for {
		entry, listed := held.Province(s.province)
		if !listed {
			return nil, province.ErrMissingLastList
		}

		if entry.Epoch <= epoch {
			return entry, nil
		}

		raw, err := s.newest().Raw(s.c.Context(), fmt.Sprintf("/v1/national-list?sequence=%d", held.Sequence-1))
		if err != nil {
			return nil, fmt.Errorf("%w; %w", err, errOtherNode)
		}

		earlier, err := national.Read(raw)
		if err != nil {
			return nil, err
		}

		if earlier.Digest != held.Previous {
			return nil, errOtherNode
		}

		held = earlier
	}
}

var errOtherNode = errors.New("this node lacks the earlier national lists; name another with --node")

// checkNotOld refuses a file whose trust list does not continue the one in force, which may be nil.
// Such a file may come from an old copy of the key directory. Its settings name no predecessor, so
// the nodes would accept them as soon as their number is high enough.
func checkNotOld(d, inForce *list.Document) error {
	if inForce == nil {
		return nil
	}

	if err := d.CheckFollows(inForce); err != nil {
		return errOldFile(err)
	}

	if err := d.CheckKeepsHistory(inForce); err != nil {
		return errOldFile(err)
	}

	return nil
}

func errOldFile(cause error) error {
	return fmt.Errorf(
		"%w; the file or its key directory is older than what the nodes have; use the newest, or take the directory to a machine that reaches the nodes and run `hutong province discard --restore`",
		cause,
	)
}
