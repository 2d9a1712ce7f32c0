package province

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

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
// reach a cluster without a quorum. It fails only if all nodes refuse them with api.LocksOut, in
// which case the publication continues without settings. Other failures are reported per node.
func (r *publishRun) sendSettings() error {
	if r.nodes == nil {
		return nil
	}

	for _, t := range r.nodes.reachable() {
		r.hadOtherWork = r.hadOtherWork || !r.docs.matchesSettings(t.settings().InForce)
	}

	r.nodes.forEach(func(t *target) {
		if !r.docs.matchesSettings(t.settings().InForce) || !t.settings().Replicated {
			_, t.refusal = client.RetryWhileBusy(r.cmd.Context(), func() (api.SettingsState, error) {
				return t.PublishSettings(r.cmd.Context(), r.docs.settings.Raw)
			})
		}
	})

	var refusal error
	for _, t := range r.nodes.reachable() {
		problem, isProblem := errors.AsType[*client.ProblemError](t.refusal)
		if !isProblem || problem.Code != string(api.CodeLocksOut) {
			return nil // this node may have accepted them, and then passes them to the others
		}

		refusal = t.refusal
	}

	r.docs.settings = nil
	return refusal
}

// sendNationalList sends a national list if it is newer than the cluster's, since the trust list
// may be signed by keys that appear only in the newer national list.
func (r *publishRun) sendNationalList(nationalList *national.Document) error {
	// A new cluster accepts the national list from its bundle.
	if clusterList := r.nodes.mostUpToDate().state.National; clusterList == nil ||
		clusterList.Sequence >= nationalList.Sequence {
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

// sendList sends trustList unless it is in force.
func (r *publishRun) sendList(trustList *list.Document) error {
	if r.nodes.newestListDigest() != trustList.Digest {
		r.hadOtherWork = true
		err := r.nodes.submitList(func(n *client.Client) (api.ListAccepted, error) {
			return r.sendUntilCounted(n, trustList)
		})
		if err != nil {
			return err
		}

		cli.PreviewPrinter(r.cmd).Printf("the cluster accepted trust list %d\n", trustList.Number)
	}

	r.docs.list = trustList
	return nil
}

// countingNoticeInterval is the time between progress messages while the cluster counts its status
// log.
const countingNoticeInterval = 10 * time.Second

// sendUntilCounted sends trustList until the cluster has counted its status log under that list.
// --wait does not apply, because each request advances the count.
func (r *publishRun) sendUntilCounted(n *client.Client, trustList *list.Document) (api.ListAccepted, error) {
	var announcedAt time.Time
	return n.PublishTrustListUntilCounted(r.cmd.Context(), trustList.Raw, func() {
		if time.Since(announcedAt) >= countingNoticeInterval {
			cli.Stderr(r.cmd).
				Printf("waiting for the cluster to count the status log under trust list %d\n", trustList.Number)
			announcedAt = time.Now()
		}
	})
}

// publishToFile signs the documents offline and writes them to --out.
func (r *publishRun) publishToFile() error {
	if _, err := os.Stat(filepath.Dir(r.outFile)); err != nil { // fail before a document number is used up
		return err
	}

	hadPublished := r.province.TrustList.HasPublishedInEpoch() // before this run's list counts as published
	for _, run := range []func() error{r.publishSettings, r.publishList} {
		if err := r.runStep(run); err != nil {
			return err
		}
	}

	file := &province.Publication{
		Province:     r.province.Code,
		NationalList: r.province.NationalList,
		TrustList:    r.docs.list,
		Settings:     r.docs.settings,
	}
	if d, _ := r.province.TrustList.PendingList(); r.province.TrustList.MatchesDraft(d) && !r.settingsOnly {
		file.PendingList = d
		if err := r.province.TrustList.MarkPendingSent(); err != nil {
			return err
		}
	}

	if len(r.Problems) > 0 && len(r.Changes) == 0 { // a file of unchanged documents would be mistaken for the draft
		return r.finish(r.cmd, r.docs)
	}

	file.ContinuesEpoch = hadPublished
	file.SentListDigests = r.province.TrustList.SentListDigests()
	file.IsPartial = len(r.Problems) > 0
	r.checkBundles(r.province)
	return r.writeFile(file)
}

// writeFile writes f to --out, and reports the remaining steps.
func (r *publishRun) writeFile(f *province.Publication) error {
	if err := f.Write(r.outFile); err != nil {
		return fmt.Errorf("writing %s: %w; run the command again with another --out", r.outFile, err)
	}

	r.File = r.outFile
	cli.PreviewPrinter(r.cmd).Printf("wrote %s\n", r.outFile)
	if f.PendingList != nil {
		r.reportMissingSignatures(f, r.outFile)
	} else {
		r.addProblem(exitPending, "on a machine that can reach the nodes, run `hutong province publish %s`", r.outFile)
	}

	return r.finish(r.cmd, expectedDocs{f.TrustList, f.Settings})
}

func (r *publishRun) reportMissingSignatures(f *province.Publication, path string) {
	r.addProblem(
		exitPending,
		"trust list %d needs more signatures; the next officer must run `hutong province publish %s --key KEY --out %[2]s`, or sign in the key directory",
		f.PendingList.Number,
		path,
	)
}

// publishFromFile adds the signature of --key to the documents in a file, and then sends them or
// writes them to --out. It does not need a key directory. If dir is the province's key directory,
// the directory records any list that was completed elsewhere, and its draft is compared with the
// file.
func (r *publishRun) publishFromFile(path, dir string, flags *nodeFlags) error {
	file, err := province.ReadPublication(path)
	if err != nil {
		return err
	}

	if r.signFlags.KeyFile != "" && file.PendingList != nil {
		if err := r.signFile(file); err != nil {
			return err
		}

		if err := file.Write(cmp.Or(r.outFile, path)); err != nil {
			return err
		}
	}

	var wasInForce bool
	err = updateKeyDir(dir, file, func(p *province.Province) error {
		wasInForce = p.TrustList.IsLastListConfirmed()
		return r.compareWithDraft(file, p)
	})
	if err != nil {
		return err
	}

	if r.outFile != "" {
		return r.writeFile(file)
	}

	if err := r.connect(flags, file.Province); err != nil {
		return err
	}

	defer r.nodes.close()

	if err := r.nodes.checkNoDataLoss(file.ContinuesEpoch || wasInForce, wasInForce); err != nil {
		return err
	}

	// Another copy of the file got the signatures.
	if file.PendingList != nil && r.nodes.newestListDigest() == file.PendingList.Digest {
		file.TrustList = file.PendingList
		file.PendingList = nil
	}

	if file.PendingList != nil {
		r.reportMissingSignatures(file, path)
	}

	if file.TrustList != nil {
		if r.listInForce, err = r.nodes.fetchTrustList(r.nodes.newestListDigest(), file.TrustList); err != nil {
			return err
		}

		// The key directory is not out of date if it is merely unaware that its own list was
		// completed elsewhere.
		isFromSameDir := r.listInForce != nil && slices.Contains(file.SentListDigests, r.listInForce.Digest)
		if isFromSameDir && r.listInForce.CheckFollows(file.TrustList) == nil {
			file.TrustList = r.listInForce
		}

		if err := checkFileNotOutdated(file.TrustList, r.listInForce); err != nil {
			return err
		}
	}

	r.sendFile(file)
	r.addError(
		updateKeyDir(dir, file, func(p *province.Province) error { return p.TrustList.RecordConfirmed(r.docs.list) }),
	)
	if file.IsPartial {
		r.addProblem(
			exitPending,
			"the file contains only part of the draft; run `hutong province publish --out FILE` in the key directory again",
		)
	}

	return r.awaitConfirmation()
}

// sendFile sends the documents in f. If a document cannot be sent, it records the error and
// continues with the next.
func (r *publishRun) sendFile(f *province.Publication) {
	r.docs.settings = f.Settings
	if f.Settings != nil {
		r.addError(r.sendSettings())
	}

	r.addError(r.sendNationalList(f.NationalList))
	if f.TrustList != nil {
		if err := r.checkKeysInstalled(f.TrustList); err != nil {
			r.addError(err)
		} else if err := r.sendList(f.TrustList); err != nil {
			r.addError(fmt.Errorf("sending trust list %d: %w; run `hutong doctor`", f.TrustList.Number, err))
		}
	}
}

// updateKeyDir calls change if dir is the key directory of the province of f.
func updateKeyDir(dir string, f *province.Publication, change func(*province.Province) error) error {
	if !province.IsKeyDir(dir) {
		return nil
	}

	return cli.ProvinceKeyDir.RunLocked(dir, func(p *province.Province) error {
		if p.Code != f.Province {
			return nil
		}

		return change(p)
	})
}

// compareWithDraft records a problem if the draft of p has changed since f was written.
func (r *publishRun) compareWithDraft(f *province.Publication, p *province.Province) error {
	draft, err := p.DraftSettings()
	r.addError(err)
	if err == nil && !f.IsPartial {
		settingsChanged := len(province.SettingsChanges(f.Settings, draft)) > 0
		if settingsChanged || !p.TrustList.MatchesDraft(cmp.Or(f.PendingList, f.TrustList)) {
			r.addProblem(exitPending, "the draft has changes that are not in the file; run `hutong province publish`")
		}
	}

	return p.TrustList.RecordFullySigned(f.TrustList)
}

// signFile shows the list in f that still needs signatures, and signs it with --key. This machine
// cannot tell whether the lists that f provides for comparison are genuine, so the signer is told
// to check them, unless the same key has signed the earlier list.
func (r *publishRun) signFile(f *province.Publication) error {
	protector, err := r.protector()
	if err != nil {
		return err
	}

	key, err := f.Quorum().OpenKey(r.signFlags.KeyFile, protector)
	if err != nil {
		return err
	}

	preview := province.PreviewList(f.TrustList, f.PendingList, f.NationalList, cli.Now())
	if f.TrustList != nil {
		cli.PrintIndented(cli.PreviewPrinter(r.cmd), 0, "Compared with trust list %d, issued %s (%s):",
			f.TrustList.Number, f.TrustList.Issued, f.TrustList.Digest.Short())

		// Signing again changes nothing if the list has this key's signature.
		signedList, _ := province.AddSignatures(f.TrustList.Raw, []*sm2sig.PrivateKey{key})
		if !bytes.Equal(signedList, f.TrustList.Raw) {
			preview.Warnings = append(preview.Warnings,
				phrase.New("this key did not sign trust list %d; check its digest %s with `hutong province show`",
					f.TrustList.Number, f.TrustList.Digest))
		}
	}

	if err := r.askForApproval(preview); err != nil {
		return err
	}

	progress, err := f.Sign(key)
	if err != nil {
		return err
	}

	r.recordSigningProgress(progress)
	return nil
}
