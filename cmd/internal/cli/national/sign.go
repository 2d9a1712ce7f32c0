package national

import (
	"bytes"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator/signer"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func newSignCommand() *cobra.Command {
	c := cli.Command("sign [FILE]", cobra.MaximumNArgs(1),
		"Show the changes and add one signature; the last signature publishes the list")
	c.Long = `Shows the changes to the national list and signs it with the key in this directory.

The first signer specifies FILE (the coordinator's national.json) or works in the coordinator's
directory. The list then waits at a node, where the next signer finds it. It takes effect as
soon as it has its last signature.

All signers must use the same node, because no other node receives the list. If that node is
lost, agree on another one. Everyone who has already signed must then sign again at the new
node, passing only --node.

For the first list, with --offline, or while the node is unreachable, the signature is added to
FILE. Pass the file to the next signer.

If FILE is fully signed, the command only sends it to the node. In the coordinator's directory,
it also merges FILE into that directory. If that directory has no signing key, the command
writes the next list to national.json, even if only its dates change.`
	ls := addListSignerFlags(c)
	digestPrefix := c.Flags().String("digest", "",
		"sign the waiting list whose digest starts with this prefix (default: the most urgent list)")
	c.Flags().BoolVar(&ls.abandonPrevious, "abandon", false,
		"abandon the list that you signed earlier; the other signers must have abandoned it first")
	c.Flags().StringArrayVar(&ls.lostKeyPrefixes, "lost", nil,
		"with --abandon: id of a key that has been destroyed and can never sign that list; may be repeated")
	predecessorFile := c.Flags().String("before", "",
		"with FILE: file with the previous list, so that only the changes are shown (default: the list stored with the key)")
	return cli.SetAction(c, func(args []string) (err error) {
		var file string
		if len(args) == 1 {
			if *digestPrefix != "" {
				return errors.New("--digest selects a list at the node and cannot be used with FILE; omit one of them")
			}

			file = args[0]
			if ls.listFromFile, err = userfile.Parse(file, userfile.MaxSmallBytes, national.Read); err != nil {
				return err
			}
		}

		if _, err := ls.keyFile(); file == "" && errors.Is(err, errNoKey) {
			ls.defaultToPilotDir()
		}

		return ls.runInDir(func() error {
			switch {
			case ls.coord != nil && *digestPrefix == "":
				return ls.signInCoordinatorDir(ls.coord, file)
			case file != "":
				return ls.signFile(file, *predecessorFile)
			}

			return ls.signWaitingList(*digestPrefix)
		})
	})
}

// signsThroughNode reports whether the list with the given number is signed through the node. A
// node specified on the command line is used whenever possible.
func (ls *listSigner) signsThroughNode(number uint64) bool {
	if number == 1 || ls.isFlagSet("node") {
		return number > 1
	}

	return ls.probeNode() && ls.listInForce != nil && ls.listInForce.Sequence+1 >= number &&
		draft.QuorumsOverlap(&ls.listInForce.List)
}

// signFile signs a copy of the list outside the coordinator's directory.
func (ls *listSigner) signFile(file, predecessorFile string) error {
	doc := ls.listFromFile
	predecessor, err := ls.findPredecessor(doc, predecessorFile)
	if err != nil {
		return err
	}

	progress, err := coordinator.CountSignatures(doc, predecessor)
	if err != nil {
		return err
	}

	keyPath, keyErr := ls.keyFile()
	// Without its predecessor, a list may look complete and still need one of the previous keys.
	mayNeedPreviousKey := predecessor == nil && doc.Sequence != 1 && keyErr == nil
	if progress.Complete && !mayNeedPreviousKey {
		return ls.publishAndReport(doc, file, progress, nil)
	}

	if keyErr != nil {
		return keyErr
	}

	if ls.signsThroughNode(doc.Sequence) {
		return ls.withSession(func(s *signer.Session) error {
			return ls.signNewList(
				s,
				doc,
				&localListCopy{save: func(signed []byte) error { return keydir.WriteFile(file, signed) }},
			)
		})
	}

	preview, err := coordinator.PreviewListCopy(doc, predecessor)
	if err != nil {
		return err
	}

	protector, err := ls.showAndApprove(preview)
	if err != nil {
		return err
	}

	signedCopy, err := coordinator.SignListCopy(doc, predecessor, keyPath, protector, ls.isDiscarded)
	if err != nil {
		return err
	}

	if err := keydir.WriteFile(file, signedCopy); err != nil {
		return err
	}

	alreadySigned := bytes.Equal(signedCopy, doc.Raw)
	if doc, err = national.ReadTrusted(signedCopy); err != nil {
		return err
	}

	if progress, err = coordinator.CountSignatures(doc, predecessor); err != nil {
		return err
	}

	progress.Again = alreadySigned
	return ls.publishAndReport(doc, file, progress, preview.Changes)
}

// findPredecessor returns the list that d follows, from a file, the lists stored with the key, or
// the node. It returns nil if none of them has the list.
func (ls *listSigner) findPredecessor(d *national.Document, file string) (*national.Document, error) {
	if file != "" {
		return userfile.Parse(file, userfile.MaxSmallBytes, national.Read)
	}

	candidates := ls.signerKnownLists()
	if d.Sequence > 1 && ls.probeNode() && ls.listInForce != nil {
		candidates = append(candidates, ls.listInForce)
	}

	if i := slices.IndexFunc(candidates, func(l *national.Document) bool { return l.Digest == d.Previous }); i >= 0 {
		return candidates[i], nil
	}

	return nil, nil
}

func (ls *listSigner) showAndApprove(preview *signing.Preview) (keyfile.Protector, error) {
	if err := ls.signFlags.ShowPreviews(ls.cmd, preview); err != nil {
		return keyfile.Protector{}, err
	}

	return ls.signFlags.ReadProtectorAndConfirm(ls.cmd)
}

// signInCoordinatorDir takes the next step with the coordinator's list. If file is not empty, it
// names a copy of the list to merge in and keep up to date.
func (ls *listSigner) signInCoordinatorDir(coord *coordinator.Coordinator, file string) error {
	cli.PrintTargetDir(ls.cmd, *ls.dir)
	now := cli.Now()
	validityDays := ls.signFlags.LifetimeDays
	if doc := ls.listFromFile; doc != nil {
		droppedChanges, err := coord.ImportListCopy(doc)
		ls.printWarnings(droppedChanges)
		if err != nil {
			return err
		}

		if lastList := coord.LastPublished(); lastList != nil && doc.Sequence <= lastList.Sequence {
			if doc, err = coord.PublishedList(doc.Sequence); err != nil {
				return err
			}

			return ls.reportWithoutSigning(doc, file)
		}

		now = doc.Issued
		validityDays = coordinator.LifetimeDays(doc)
	}

	if p, err := coord.PendingProgress(); err == nil && p.Complete {
		d, err := coord.ListToPublish()
		if err != nil {
			return err
		}

		if file != "" || coordinator.IsInSigningWindow(d, now) {
			return ls.publishAndReport(d, coord.ExchangeFile(), p, nil)
		}

		if err := coord.MarkPublished(); err != nil {
			return err
		}
	}

	keyPath, err := ls.keyFile()
	switch {
	case errors.Is(err, errNoKey), err != nil && file != "":
		return ls.prepareNextList(coord, now, validityDays)
	case err != nil:
		return err
	}

	nextList, err := coord.NextList(now, validityDays)
	if err != nil {
		return err
	}

	preview, err := coord.Preview(now, validityDays)
	if err != nil {
		return err
	}

	updateFileUnlessError := func(err error) error {
		if err != nil {
			return err
		}

		if file == "" {
			return nil
		}

		signedList, err := coord.NextList(now, validityDays)
		if err != nil {
			return err
		}

		return keydir.WriteFile(file, signedList.Raw)
	}

	if err := ls.sendMissingLists(coord); err != nil {
		return err
	}

	if ls.signsThroughNode(nextList.Sequence) {
		return ls.withSession(func(s *signer.Session) error {
			return ls.signNewList(s, nextList, &localListCopy{preview, func(signed []byte) error {
				if _, err := coord.FreezeNextList(now, validityDays); err != nil {
					return err
				}

				_, err := coord.MergeSignatures(signed)
				return updateFileUnlessError(err)
			}})
		})
	}

	protector, err := ls.showAndApprove(preview)
	if err != nil {
		return err
	}

	coord.AllDiscarded = ls.assumeDiscarded
	progress, err := coord.Sign(keyPath, protector, now, validityDays)
	if err := updateFileUnlessError(err); err != nil {
		return err
	}

	if nextList, err = coord.NextList(now, validityDays); err != nil {
		return err
	}

	return ls.publishAndReport(nextList, coord.ExchangeFile(), progress, preview.Changes)
}

// sendMissingLists sends the node the published lists that it is missing, because a node accepts
// signatures only for the list that follows its current list.
func (ls *listSigner) sendMissingLists(coord *coordinator.Coordinator) (err error) {
	lastList := coord.LastPublished()
	canSend := lastList != nil && ls.probeNode()
	if canSend && (ls.listInForce == nil || ls.listInForce.Sequence < lastList.Sequence) {
		if _, ls.nodeErr = ls.sendList(ls.firstNode(), lastList); ls.nodeErr == nil {
			ls.listInForce = lastList
		}
	}

	if ls.isFlagSet("node") && coord.LastPublished() != nil {
		return ls.nodeErr
	}

	return nil
}

// prepareNextList writes the next list for signers elsewhere. A recent list needs no successor that
// only changes its dates.
func (ls *listSigner) prepareNextList(coord *coordinator.Coordinator, now trust.Time, validityDays int) error {
	_, err := coord.PendingProgress()
	if err != nil && ls.listFromFile == nil && !coord.HasDraftChanges() &&
		coordinator.IsInSigningWindow(coord.LastPublished(), now) &&
		!ls.isFlagSet("days") {
		return ls.reportWithoutSigning(coord.LastPublished(), coord.PublishedFile(coord.LastPublished().Sequence))
	}

	d, err := coord.PrepareForSigning(now, validityDays)
	if err != nil {
		return err
	}

	return ls.reportWithoutSigning(d, coord.ExchangeFile())
}

// reportWithoutSigning is publishAndReport for a list in the coordinator's directory to which no
// signature was added.
func (ls *listSigner) reportWithoutSigning(d *national.Document, file string) error {
	predecessor, _ := ls.coord.PublishedList(d.Sequence - 1) // nil for the first list
	p, err := coordinator.CountSignatures(d, predecessor)
	if err != nil {
		return err
	}

	return ls.publishAndReport(d, file, p, nil)
}
