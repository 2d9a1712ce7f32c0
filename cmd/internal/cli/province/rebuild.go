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

// oldNodeFlags locate the files of a node that has subject keys which are missing from the key
// directory.
type oldNodeFlags struct {
	dir, passphraseFile, keyServer string
}

func addOldNodeFlags(c *cobra.Command) *oldNodeFlags {
	flags := new(oldNodeFlags)
	f := c.Flags()
	f.StringVar(&flags.dir, "old-node", "",
		"if the key directory was lost: import the subject keys from this copy of a node's /etc/hutong")
	f.StringVar(&flags.passphraseFile, "old-passphrase-file", "",
		"with --old-node: a copy of that node's /run/hutong/passphrase")
	f.StringVar(&flags.keyServer, "old-key-server", "",
		"with --old-node: socket of a key server that can decrypt that node's files")
	return flags
}

// loadSubjectKeys opens the node's subject keys, oldest first. It returns nil if none of the flags
// is set.
func (o *oldNodeFlags) loadSubjectKeys() (keys []*statuslog.SubjectKey, _ error) {
	if *o == (oldNodeFlags{}) {
		return nil, nil
	}

	paths, err := config.SubjectKey.ListFiles(o.dir)
	if err != nil {
		return nil, err
	}

	if len(paths) == 0 {
		return nil, errors.New("--old-node must be a copy of a node's /etc/hutong that contains the subject-N.pem files")
	}

	protector, err := o.openProtector()
	if err != nil {
		return nil, err
	}
	defer protector.Close()

	for _, path := range paths {
		key, err := keyfile.LoadSubjectKey(path, protector)
		if err != nil {
			return nil, fmt.Errorf("%w; %w", err, errOldProtectorRequired)
		}

		keys = append(keys, key)
	}

	return keys, nil
}

var errOldProtectorRequired = errors.New("specify a copy of the old node's /run/hutong/passphrase with --old-passphrase-file, or its key server with --old-key-server")

func (o *oldNodeFlags) openProtector() (protector keyfile.Protector, err error) {
	switch {
	case o.keyServer != "":
		protector.KeyServer = keyclient.New(keyclient.Config{Socket: o.keyServer})
	case o.passphraseFile != "":
		protector.Passphrase, err = keyfile.ReadPassphrase(o.passphraseFile)
	default:
		err = errOldProtectorRequired
	}

	return protector, err
}

// importSubjectKeys stores keys in the directory, and writes bundles that contain them.
func importSubjectKeys(c *cobra.Command, p *province.Province, keys []*statuslog.SubjectKey) error {
	protector, err := cli.ReadProtector(c)
	if err != nil {
		return err
	}
	defer protector.Close()

	if err := p.ImportSubjectKeys(keys, protector); err != nil {
		return err
	}

	newBundles, err := writeOutdatedBundles(c, p, protector)
	if err != nil {
		return err
	}

	newBundles.print(cli.PreviewPrinter(c))
	return nil
}

// restoreTrustList resets the directory to trustList, which the nodes have, unless the directory is
// up to date. trustList may be nil.
func (s *targetSet) restoreTrustList(p *province.Province, trustList *list.Document) (restored bool, _ error) {
	switch {
	case !p.TrustList.PinnedListDigest().IsZero() || p.TrustList.IsBehind(trustList):
		return true, p.TrustList.RestoreFrom(trustList, cli.Now())
	case !p.TrustList.IsKeyDirRebuilt():
		return false, nil
	case trustList == nil: // the province's own new nodes were asked
		return false, province.ErrMissingLastList
	case trustList.Epoch == p.NationalEntry().Epoch: // this directory sent the list but missed the confirmation
		return false, nil
	}

	lastEntry, err := s.lastEntryInEpoch(trustList.Epoch, p.NationalList)
	if err != nil {
		return false, err
	}

	return true, p.TrustList.ContinueFrom(trustList, lastEntry, cli.Now())
}

// lastEntryInEpoch returns the province's entry at the end of an epoch. It walks backwards from
// nationalList. Each list contains the digest of its predecessor, so the node does not have to be
// trusted.
func (s *targetSet) lastEntryInEpoch(epoch uint64, nationalList *national.Document) (*national.Province, error) {
	for {
		entry, listed := nationalList.Province(s.province)
		if !listed {
			return nil, province.ErrMissingLastList
		}

		if entry.Epoch <= epoch {
			return entry, nil
		}

		raw, err := s.mostUpToDate().
			FetchRaw(s.cmd.Context(), fmt.Sprintf("/v1/national-list?sequence=%d", nationalList.Sequence-1))
		if err != nil {
			return nil, fmt.Errorf("%w; %w", err, errNoEarlierLists)
		}

		prevList, err := national.Read(raw)
		if err != nil {
			return nil, err
		}

		if prevList.Digest != nationalList.Previous {
			return nil, errNoEarlierLists
		}

		nationalList = prevList
	}
}

var errNoEarlierLists = errors.New("this node does not have the earlier national lists; specify a different node with --node")

// checkFileNotOutdated refuses a file whose trust list does not continue listInForce, which may be
// nil. Such a file may come from an old copy of the key directory. Its settings do not refer to a
// predecessor, so the nodes would accept them as soon as their number is high enough.
func checkFileNotOutdated(fileList, listInForce *list.Document) error {
	if listInForce == nil {
		return nil
	}

	if err := fileList.CheckFollows(listInForce); err != nil {
		return outdatedFileError(err)
	}

	if err := fileList.CheckKeepsHistory(listInForce); err != nil {
		return outdatedFileError(err)
	}

	return nil
}

func outdatedFileError(cause error) error {
	return fmt.Errorf("%w; the file or its key directory is older than what the nodes have; use the newest one, or take the directory to a machine that can reach the nodes and run `hutong province discard --restore`",
		cause)
}
