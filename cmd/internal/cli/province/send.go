package province

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// sendSettings sends the settings directly to every node that does not have them, so that they also
// reach a cluster without a quorum. It fails only if all nodes refuse them with api.CodeLocksOut,
// in which case the publication continues without settings. Other failures are reported per node.
func (r *publishRun) sendSettings() error {
	if r.nodes == nil {
		return nil
	}

	for _, t := range r.nodes.reachable() {
		r.hadNonRenewalWork = r.hadNonRenewalWork || !r.signedDocs.matchesSettings(t.settingsState().InForce)
	}

	r.nodes.forEachReachable(func(t *targetNode) {
		if !r.signedDocs.matchesSettings(t.settingsState().InForce) || !t.settingsState().Replicated {
			_, t.settingsErr = client.RetryWhileBusy(r.cmd.Context(), func() (api.SettingsState, error) {
				return t.PublishSettings(r.cmd.Context(), r.signedDocs.settings.Raw)
			})
		}
	})

	var lockoutErr error
	for _, t := range r.nodes.reachable() {
		problem, isProblem := errors.AsType[*client.ProblemError](t.settingsErr)
		if !isProblem || problem.Code != string(api.CodeLocksOut) {
			return nil // this node may have accepted them, and then passes them to the others
		}

		lockoutErr = t.settingsErr
	}

	r.signedDocs.settings = nil
	return lockoutErr
}

// sendNationalList sends a national list if it is newer than the cluster's, since the trust list
// may be signed by keys that appear only in the newer national list.
func (r *publishRun) sendNationalList(nationalList *national.Document) error {
	// A new cluster accepts the national list from its bundle.
	clusterList := r.nodes.mostUpToDate().state.National
	if clusterList == nil || clusterList.Sequence >= nationalList.Sequence {
		return nil
	}

	err := r.nodes.submitList(func(n *client.Client) (api.ListAccepted, error) {
		return n.PublishNationalList(r.cmd.Context(), nationalList.Raw)
	})
	if err != nil {
		return fmt.Errorf("sending national list %d: %w; run `hutong doctor`", nationalList.Sequence, err)
	}

	return nil
}

// sendTrustList sends trustList unless it is in force.
func (r *publishRun) sendTrustList(trustList *list.Document) error {
	if r.nodes.trustListDigestInForce() != trustList.Digest {
		r.hadNonRenewalWork = true
		err := r.nodes.submitList(func(n *client.Client) (api.ListAccepted, error) {
			return r.uploadTrustList(n, trustList)
		})
		if err != nil {
			return err
		}

		cli.PreviewPrinter(r.cmd).Printf("the cluster accepted trust list %d\n", trustList.Number)
	}

	r.signedDocs.list = trustList
	return nil
}

// uploadTrustList sends trustList and shows the progress. --wait does not apply while the node is
// working on the list.
func (r *publishRun) uploadTrustList(n *client.Client, trustList *list.Document) (api.ListAccepted, error) {
	ctx, stop := cli.ShowTransfer(r.cmd, cli.Transfer{
		Name:       phrase.New("sending trust list %d", trustList.Number),
		TotalBytes: len(trustList.Raw),
		Afterwards: phrase.New("waiting for the cluster to check trust list %d", trustList.Number),
	})
	defer stop()

	return n.PublishTrustList(ctx, trustList.Raw)
}

// publishToFile signs the documents offline and writes them to --out.
func (r *publishRun) publishToFile() error {
	if _, err := os.Stat(filepath.Dir(r.outFile)); err != nil { // fail before a document number is used up
		return err
	}

	if err := r.checkCanPublishOffline(); err != nil {
		return err
	}

	hadPublished := r.province.TrustList.HasPublishedInEpoch() // before this run's list counts as published
	for _, step := range []func() error{r.publishSettings, r.publishTrustList} {
		if err := r.runStep(step); err != nil {
			return err
		}
	}

	publication := &province.Publication{
		Province:     r.province.Code,
		NationalList: r.province.NationalList,
		TrustList:    r.signedDocs.list,
		Settings:     r.signedDocs.settings,
	}
	pendingList, _ := r.province.TrustList.PendingList()
	if r.province.TrustList.MatchesDraft(pendingList) && !r.settingsOnly {
		publication.PendingList = pendingList
		if err := r.province.TrustList.MarkPendingSent(); err != nil {
			return err
		}
	}

	if len(r.Problems) > 0 && len(r.Changes) == 0 { // a file of unchanged documents would be mistaken for the draft
		return r.emitResult(r.cmd, r.signedDocs)
	}

	publication.ContinuesEpoch = hadPublished
	publication.SentListDigests = r.province.TrustList.SentListDigests()
	publication.IsPartial = len(r.Problems) > 0
	r.recordStaleBundles(r.province)
	return r.writePublication(publication)
}

// writePublication writes publication to --out, and reports the remaining steps.
func (r *publishRun) writePublication(publication *province.Publication) error {
	if err := publication.Write(r.outFile); err != nil {
		return fmt.Errorf("writing %s: %w; run the command again with another --out", r.outFile, err)
	}

	r.File = r.outFile
	cli.PreviewPrinter(r.cmd).Printf("wrote %s\n", r.outFile)
	if publication.PendingList != nil {
		r.reportMissingSignatures(publication, r.outFile)
	} else {
		r.addProblem(exitPending, "on a machine that can reach the nodes, run `hutong province publish %s`", r.outFile)
	}

	return r.emitResult(r.cmd, expectedDocs{publication.TrustList, publication.Settings})
}

func (r *publishRun) reportMissingSignatures(f *province.Publication, path string) {
	r.addProblem(exitPending,
		"trust list %d needs more signatures; the next officer must run `hutong province publish %s --key KEY --out %[2]s`, or sign in the key directory",
		f.PendingList.Number, path)
}

// publishFromFile adds the signature of --key to the documents in a file, and then sends them or
// writes them to --out. It does not need a key directory. If dir is the province's key directory,
// the directory records any list that was completed elsewhere, and its draft is compared with the
// file.
func (r *publishRun) publishFromFile(path, dir string, flags *nodeFlags) error {
	publication, err := province.ReadPublication(path)
	if err != nil {
		return err
	}

	if r.signFlags.KeyFile != "" && publication.PendingList != nil {
		if err := r.signPendingList(publication); err != nil {
			return err
		}

		if err := publication.Write(cmp.Or(r.outFile, path)); err != nil {
			return err
		}
	}

	var wasInForce bool
	err = r.updateKeyDirIfMatching(dir, publication, func(p *province.Province) error {
		wasInForce = p.TrustList.IsLastListConfirmed()
		return r.compareWithDraft(publication, p)
	})
	if err != nil {
		return err
	}

	if r.outFile != "" {
		return r.writePublication(publication)
	}

	if err := r.connect(flags, publication.Province); err != nil {
		return err
	}

	defer r.nodes.close()

	if err := r.nodes.checkNoDataLoss(publication.ContinuesEpoch || wasInForce, wasInForce); err != nil {
		return err
	}

	// Another copy of the file got the signatures.
	if publication.PendingList != nil && r.nodes.trustListDigestInForce() == publication.PendingList.Digest {
		publication.TrustList = publication.PendingList
		publication.PendingList = nil
	}

	if publication.PendingList != nil {
		r.reportMissingSignatures(publication, path)
	}

	if publication.TrustList != nil {
		r.listInForce, err = r.nodes.fetchTrustList(r.nodes.trustListDigestInForce(), publication.TrustList)
		if err != nil {
			return err
		}

		// The key directory is not out of date if it is merely unaware that its own list was
		// completed elsewhere.
		isFromSameDir := r.listInForce != nil && slices.Contains(publication.SentListDigests, r.listInForce.Digest)
		if isFromSameDir && r.listInForce.CheckFollows(publication.TrustList) == nil {
			publication.TrustList = r.listInForce
		}

		if err := checkFileNotOutdated(publication.TrustList, r.listInForce); err != nil {
			return err
		}
	}

	r.sendPublication(publication)
	r.addError(
		r.updateKeyDirIfMatching(
			dir,
			publication,
			func(p *province.Province) error { return p.TrustList.RecordConfirmed(r.signedDocs.list) },
		),
	)
	if publication.IsPartial {
		r.addProblem(exitPending,
			"the file contains only part of the draft; run `hutong province publish --out FILE` in the key directory again")
	}

	return r.awaitConfirmation()
}

// sendPublication sends the documents in publication. If a document cannot be sent, it records the
// error and continues with the next.
func (r *publishRun) sendPublication(publication *province.Publication) {
	r.signedDocs.settings = publication.Settings
	if publication.Settings != nil {
		r.addError(r.sendSettings())
	}

	r.addError(r.sendNationalList(publication.NationalList))
	if publication.TrustList != nil {
		if err := r.checkKeysInstalled(publication.TrustList); err != nil {
			r.addError(err)
		} else if err := r.sendTrustList(publication.TrustList); err != nil {
			r.addError(fmt.Errorf("sending trust list %d: %w; run `hutong doctor`", publication.TrustList.Number, err))
		}
	}
}

// updateKeyDirIfMatching calls change if dir is the key directory of the province of publication.
func (r *publishRun) updateKeyDirIfMatching(
	dir string,
	publication *province.Publication,
	change func(*province.Province) error,
) error {
	if !province.IsKeyDir(dir) {
		return nil
	}

	return cli.ProvinceKeyDir.RunLocked(r.cmd, dir, func(p *province.Province) error {
		if p.Code != publication.Province {
			return nil
		}

		return change(p)
	})
}

// compareWithDraft records a problem if the draft of p has changed since publication was written.
func (r *publishRun) compareWithDraft(publication *province.Publication, p *province.Province) error {
	draft, err := p.DraftSettings()
	r.addError(err)
	if err == nil && !publication.IsPartial {
		settingsChanged := len(province.SettingsChanges(publication.Settings, draft, false)) > 0
		if settingsChanged || !p.TrustList.MatchesDraft(cmp.Or(publication.PendingList, publication.TrustList)) {
			r.addProblem(exitPending, "the draft has changes that are not in the file; run `hutong province publish`")
		}
	}

	return p.TrustList.RecordFullySigned(publication.TrustList)
}

// signPendingList shows the list in publication that still needs signatures, and signs it with
// --key. This machine cannot tell whether the lists that publication provides for comparison are
// genuine, so the signer is told to check them, unless the same key has signed the earlier list.
func (r *publishRun) signPendingList(publication *province.Publication) error {
	protector, err := r.readProtector()
	if err != nil {
		return err
	}

	key, err := publication.Quorum().OpenKey(r.signFlags.KeyFile, protector)
	if err != nil {
		return err
	}

	preview := previewList(r.cmd, publication.TrustList, publication.PendingList, publication.NationalList)
	if publication.TrustList != nil {
		cli.PrintIndented(cli.PreviewPrinter(r.cmd), 0, "Compared with trust list %d, issued %s (%s):",
			publication.TrustList.Number, publication.TrustList.Issued, publication.TrustList.Digest.Short())

		// Signing again changes nothing if the list has this key's signature.
		signedList, _ := province.AddSignatures(publication.TrustList.Raw, []*sm2sig.PrivateKey{key})
		if !bytes.Equal(signedList, publication.TrustList.Raw) {
			preview.Warnings = append(preview.Warnings,
				phrase.New("this key did not sign trust list %d; check its digest %s with `hutong province show`",
					publication.TrustList.Number, publication.TrustList.Digest))
		}
	}

	if err := r.askForApproval(preview); err != nil {
		return err
	}

	progress, err := publication.Sign(key)
	if err != nil {
		return err
	}

	r.recordSigningProgress(progress)
	return nil
}
