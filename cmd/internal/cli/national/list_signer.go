package national

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator/signer"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A listSigner signs national lists through a node.
type listSigner struct {
	*workspace
	signFlags                                    *cli.SignFlags
	assumeDiscarded, allowRival, abandonPrevious bool
	lostKeyPrefixes                              []string
	baseDigestPrefix                             string
}

// addListSignerFlags adds the flags of a signer.
func addListSignerFlags(c *cobra.Command) *listSigner {
	ls := &listSigner{workspace: addWorkspaceFlags(c), signFlags: cli.AddSignFlags(c, true)}
	ls.keyFileFlag = &ls.signFlags.KeyFile
	c.Flag("key").Usage = "file with the signing key (default: the only one in the directory)"
	c.Flags().BoolVar(&ls.assumeDiscarded, "discarded", false,
		"confirm that the coordinator has discarded the list that this key last signed as a file")
	c.Flags().
		BoolVar(&ls.allowRival, "rival", false, "start a new list even though it voids another list that is waiting for signatures")
	return ls
}

// addEmergencyFlags is addListSignerFlags for a command that makes a list of its own.
func addEmergencyFlags(c *cobra.Command) *listSigner {
	ls := addListSignerFlags(c)
	c.Flags().StringVar(&ls.baseDigestPrefix, "after", "",
		"also sign the waiting list whose digest starts with this prefix, and build on that list")
	c.MarkFlagsMutuallyExclusive("after", "rival")
	return ls
}

// signsImmediately reports whether an emergency change is signed now. Otherwise it goes into the
// coordinator's draft.
func (ls *listSigner) signsImmediately() bool {
	return ls.signFlags.KeyFile != "" || !coordinator.IsKeyDir(*ls.dir)
}

// isDiscarded implements signer.DiscardedFunc.
func (ls *listSigner) isDiscarded(digest trust.Digest) bool {
	return ls.assumeDiscarded || (ls.coord != nil && ls.coord.IsDiscarded(digest))
}

// withSession calls action with the signer's session.
func (ls *listSigner) withSession(action func(*signer.Session) error) error {
	keyPath, err := ls.keyFile()
	if err != nil {
		return err
	}

	if err := ls.checkHasNode(); err != nil {
		return err
	}

	protector, err := cli.ReadProtector(ls.cmd)
	if err != nil {
		return err
	}

	session, err := signer.Open(keyPath, protector, ls.listSource(), cli.Now())
	if err != nil {
		return err
	}
	defer session.Close()

	session.ForgetDiscardedFiles(ls.isDiscarded)
	session.AllowAbandon = ls.abandonPrevious
	session.LostKeyPrefixes = ls.lostKeyPrefixes
	for _, d := range session.VoidedLists {
		cli.PrintHangingIndent(cli.PreviewPrinter(ls.cmd), 0,
			"! National list %d with digest %s, which you signed, did not take effect. Check whether its changes are still needed.",
			d.Sequence, d.Digest.Short())
	}

	return action(session)
}

func (ls *listSigner) signWaitingList(digestPrefix string) error {
	return ls.withSession(func(session *signer.Session) error {
		doc, err := session.ChooseList(digestPrefix)
		if errors.Is(err, signer.ErrNoListWaiting) {
			return fmt.Errorf("%w, and list %d is in force; use the same node as the first signer; if that node is lost, everyone who has signed must sign again at this node",
				err, session.ListInForce.Sequence)
		} else if err != nil {
			ls.printWaitingLists(session.WaitingLists)
			return err
		}

		return ls.signAndPost(session, doc, nil)
	})
}

// A localListCopy is the copy of the list being signed that is stored in the coordinator's
// directory or in a file.
type localListCopy struct {
	preview *signing.Preview          // may be nil
	save    func(signed []byte) error // stores the signature
}

// signNewList signs a list that the node may not have yet.
func (ls *listSigner) signNewList(session *signer.Session, doc *national.Document, localCopy *localListCopy) error {
	rivals := session.ConflictingLists(doc)
	isNewRival := !ls.allowRival && len(rivals) > 0 && session.FindWaitingList(doc.Digest) == nil
	if !ls.allowRival && (isNewRival || slices.ContainsFunc(rivals, (*draft.Draft).IsEmergency)) {
		ls.printWaitingLists(rivals)
		return trust.Refuse(trust.Contradiction,
			"this list would void another list that is waiting for signatures; complete that list first (pass --digest and no FILE), or add --rival")
	}

	session.IncludeListCopy(doc)
	return ls.signAndPost(session, doc, localCopy)
}

// signEmergencyList signs a list that contains an emergency change. It signs or voids another
// signer's list only if told to.
func (ls *listSigner) signEmergencyList(session *signer.Session, change coordinator.EmergencySuspension) (err error) {
	baseList := session.EmergencyPredecessor()
	now := cli.Now()
	if ls.baseDigestPrefix != "" {
		if baseList, err = session.ChooseList(ls.baseDigestPrefix); err != nil {
			return err
		}
	}

	for _, waitingList := range session.WaitingLists {
		// Another signer has already started a list with the same change.
		_, err := session.PlanSigning(waitingList.Document)
		if waitingList.Previous == baseList.Digest && change.Matches(waitingList) && err == nil && !ls.allowRival {
			return ls.signAndPost(session, waitingList.Document, nil)
		}

		if waitingList.Issued == now { // only a later list can defeat it
			now++
		}
	}

	doc, err := change.NextList(baseList, now, ls.signFlags.LifetimeDays)
	switch {
	case err != nil:
		return err
	case doc == nil && baseList == session.ListInForce:
		return fmt.Errorf("national list %d already contains this change to %s", baseList.Sequence, change.Province)
	case doc == nil:
		return ls.signAndPost(session, baseList, nil)
	}

	if rivals := session.ConflictingLists(doc); len(rivals) > 0 && !ls.allowRival {
		ls.printWaitingLists(rivals)
		return trust.Refuse(
			trust.Contradiction,
			"another list is waiting for signatures. Pass --after DIGEST to sign it too, so that any signer can complete both. "+
				"Or pass --rival to void it; you then need signers who have not signed it",
		)
	}

	return ls.signAndPost(session, doc, nil)
}

type postedList struct {
	Number  uint64            `json:"number"`
	Digest  trust.Digest      `json:"digest"`
	Changes []phrase.Text     `json:"changes"`
	Missing int               `json:"missing"`         // signatures
	InForce bool              `json:"inForce"`         // according to the node
	Spread  propagationStatus `json:"spread,omitzero"` // of the last list in force
}

// signAndPost shows doc, asks for confirmation, signs it and posts it to the node. localCopy may be
// nil.
func (ls *listSigner) signAndPost(session *signer.Session, doc *national.Document, localCopy *localListCopy) error {
	signingSteps, err := session.PlanSigning(doc)
	if err != nil {
		return err
	}

	previews, err := ls.buildPreviews(session, signingSteps, localCopy)
	if err != nil {
		return err
	}

	if err := ls.signFlags.ShowPreviews(ls.cmd, previews...); err != nil {
		return err
	}

	if err := ls.signFlags.Confirm(ls.cmd); err != nil {
		return err
	}

	signedLists, err := session.Sign(signingSteps)
	if err != nil {
		return err
	}

	if localCopy != nil {
		if err := localCopy.save(signedLists[len(signedLists)-1].Raw); err != nil {
			return err
		}
	}

	cli.PrintTargetNode(ls.cmd, ls.firstNode())
	var out []postedList
	var savedListFile string
	for i, signedList := range signedLists {
		state, err := cli.CallNode(ls.firstNode(), func(n *client.Client) (api.NationalDrafts, error) {
			return n.PostNationalDraft(ls.cmd.Context(), signedList.Raw)
		})
		if err != nil {
			return fmt.Errorf("sending national list %d: %w; the signature has been saved, so run `hutong national sign --node URL` with this node, or with another node that all signers must then use",
				signedList.Sequence, err)
		}

		inForce := false
		if state.InForce >= signedList.Sequence {
			nodeList, err := ls.listSource().FetchList(signedList.Sequence)
			if inForce = err == nil && nodeList.Digest == signedList.Digest; !inForce {
				return errors.Join(
					err,
					fmt.Errorf("a different national list %d took effect first; make the change again",
						signedList.Sequence),
				)
			}

			if err := nodeList.CheckFollows(signedList.Predecessor); err != nil {
				return fmt.Errorf("the node reports national list %d as in force, but that list is invalid: %w; use another node",
					signedList.Sequence, err)
			}

			if savedListFile, err = ls.storeListInForce(nodeList); err != nil {
				return err
			}
		}

		out = append(out, postedList{
			Number:  signedList.Sequence,
			Digest:  signedList.Digest,
			Changes: previews[i].Changes,
			Missing: signedList.SignaturesNeeded(),
			InForce: inForce,
		})
	}

	for i, l := range slices.Backward(out) {
		if l.InForce {
			out[i].Spread = awaitPropagation(ls.cmd.Context(), ls.fetchCountryOverview, l.Number)
			break
		}
	}

	err = cli.Emit(ls.cmd, out, func(w i18n.Printer) {
		printPostedLists(w, out, ls.firstNode())
		if savedListFile != "" {
			w.Printf("the list is saved in %s, for any province that is new or has new keys\n", savedListFile)
		}
	})
	if err != nil {
		return err
	}

	if ls.cmd.Name() != "sign" { // an emergency list deliberately omits the draft's changes
		return nil
	}

	return ls.checkIncludesDraftChanges(doc)
}

// storeListInForce stores a list that has taken effect in the coordinator's or the signer's
// directory, and returns its file or "".
func (ls *listSigner) storeListInForce(d *national.Document) (string, error) {
	if ls.coord != nil {
		ls.listInForce = d
		return ls.coord.PublishedFile(d.Sequence), ls.fetchNewerLists(ls.coord, ls.listSource())
	}

	if file := coordinator.SignerListFile(*ls.dir); file != "" {
		return file, keydir.WriteFile(file, d.Raw)
	}

	return "", nil
}

func (ls *listSigner) fetchCountryOverview() (api.Country, error) {
	return cli.CallNode(
		ls.firstNode(),
		func(n *client.Client) (api.Country, error) { return n.Country(ls.cmd.Context()) },
	)
}
