package rollout

import (
	"fmt"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// publishTrustList first delivers any fully signed list. It then signs the draft, or a renewal if
// one is needed, and delivers the new list.
func (r *run) publishTrustList() error {
	listManager := r.province.TrustList
	if err := r.deliverNewestSignedList(); err != nil {
		return err
	}

	if !r.SettingsOnly {
		listManager.ScheduleListing(now())
	}

	pendingList, _ := listManager.PendingList()
	draftChanged := !listManager.MatchesDraft(r.Docs.List)
	if r.SettingsOnly {
		if draftChanged {
			r.AddPending(
				"the draft trust list has changes; run `hutong province publish` without --settings-only")
		}

		return nil
	}

	// A run that had other work renews an unchanged list only on request, or when its renewal is
	// due.
	nothingToSign := !draftChanged && !listManager.MatchesDraft(pendingList)
	wantsRenewal := !r.hadNonRenewalWork || r.Renew || r.KeyFile != ""
	if nothingToSign && !wantsRenewal && !province.IsDueForRenewal(r.Docs.List, now()) {
		return nil
	}

	r.raiseCoverageStarts()
	nextList, err := listManager.ListToSign(now(), r.LifetimeDays)
	if err != nil {
		return err
	}

	if err := r.checkKeysInstalled(nextList); err != nil {
		return err
	}

	preview := PreviewList(r.Display, listManager.LastPublished(), nextList, r.province.NationalList)
	preview.Warnings = append(preview.Warnings, r.bundleInstallWarnings(listManager.LastPublished(), nextList)...)
	if _, isMoving, _ := r.province.UnfinishedMove(); isMoving { // an earlier check has reported any error
		preview.Warnings = append(preview.Warnings,
			phrase.New("the new epoch is part of the move, and drops no status; the counters stay closed until you sign"))
	}

	if pendingList != nil && pendingList.Digest != nextList.Digest {
		preview.Warnings = append(preview.Warnings,
			phrase.New("this replaces trust list %d (%s), which is outdated and not fully signed; its signers must sign again",
				pendingList.Number, pendingList.Digest.Short()))
	}

	if err := r.askForApproval(preview); err != nil {
		return err
	}

	keys, err := r.openListKeys()
	if err != nil {
		return err
	}

	if r.BeforeSigningList != nil {
		hadNoChanges := r.areSettingsUnchanged()
		if err := r.BeforeSigningList(); err != nil {
			return err
		}

		r.areSettingsConfirmed = hadNoChanges
	}

	stopWait := r.Display.ShowWait(phrase.New("signing trust list %d", nextList.Number))
	progress, err := listManager.SignWith(nextList, keys)
	stopWait()
	if err != nil {
		return err
	}

	r.recordSigningProgress(progress)
	if progress.Complete {
		return r.deliverNewestSignedList()
	}

	if r.OutFile == "" {
		r.AddPending(
			"trust list %d has %d of %d signatures; the next officer must run `hutong province publish`, with --key FILE or their own passphrase",
			nextList.Number, progress.Signatures, progress.Threshold)
	}

	return nil
}

// raiseCoverageStarts adds the authorities' first heartbeats to the draft. A failure is only a
// warning, because the list may be urgent and is correct without them.
func (r *run) raiseCoverageStarts() {
	if r.nodes == nil || r.listInForce == nil {
		return
	}

	firstHeartbeats, err := r.nodes.MostUpToDate().FirstHeartbeats(r.ctx)
	if err != nil {
		r.Display.Warnf("warning: reading the first heartbeats: %s\n", ErrorText(err))
		return
	}

	r.province.TrustList.RaiseCoverageStarts(firstHeartbeats, now())
}

// PreviewList is province.PreviewList with a display of its progress, because it verifies the
// certificate of every anchor.
func PreviewList(d Display, prev, doc *list.Document, nationalList *national.Document) *signing.Preview {
	defer d.ShowWait(phrase.New("checking %d anchors", len(doc.Anchors)))()
	return province.PreviewList(prev, doc, nationalList, now())
}

// askForApproval shows a list to its signer, and asks for the passphrase and then for confirmation,
// like every command that signs.
func (r *run) askForApproval(preview *signing.Preview) error {
	if r.ShowAllChanges {
		preview.Summary = nil
	}

	if err := r.Signer.ShowList(preview); err != nil {
		return signingDeclinedError{err}
	}

	if r.hasListKey() {
		if _, err := r.Signer.Protector(); err != nil {
			return err
		}
	}

	if err := r.Signer.Confirm(); err != nil {
		return signingDeclinedError{err}
	}

	r.Changes = append(r.Changes, preview.Changes...)
	return nil
}

func (r *run) recordSigningProgress(progress *signing.Progress) {
	r.Signer.ShowSignatures(progress)
	if !progress.Complete {
		r.Signing = progress
	}
}

func (r *run) hasListKey() bool {
	return r.KeyFile != "" || len(r.province.TrustList.KeyFiles()) > 0
}

// openListKeys opens the available list keys. No key is needed for a list that is written to a
// file, because other machines can sign it.
func (r *run) openListKeys() ([]*sm2sig.PrivateKey, error) {
	if !r.hasListKey() {
		if r.OutFile == "" {
			return nil, province.ErrNoListKey
		}

		return nil, nil
	}

	protector, err := r.Signer.Protector()
	if err != nil {
		return nil, err
	}

	return r.province.TrustList.OpenKeys(r.KeyFile, protector)
}

// deliverNewestSignedList sends the newest fully signed list, unless the nodes already have it, and
// records it as published. A list that is written to a file counts as published immediately, so
// that work in the key directory can continue without a confirmation.
func (r *run) deliverNewestSignedList() error {
	listManager := r.province.TrustList
	trustList := listManager.NewestSignedList()
	if trustList == nil {
		return nil
	}

	isPending := trustList != listManager.LastPublished()
	epochEnded := !isPending && trustList.Epoch < r.province.NationalEntry().Epoch
	if epochEnded && r.nodes != nil && r.listInForce == nil {
		return nil // a rebuilt cluster accepts only the list that continues trustList
	}

	if err := r.checkKeysInstalled(trustList); err != nil {
		return err
	}

	if isPending {
		r.hadNonRenewalWork = true
		if err := listManager.MarkPendingSent(); err != nil {
			return err
		}
	}

	if r.nodes == nil {
		r.Docs.List = trustList
		if isPending {
			return listManager.MarkPublished()
		}

		return nil
	}

	switch err := r.sendTrustList(trustList); {
	case err == nil:
		return listManager.RecordConfirmed(trustList)
	case !isRefusal(err):
		return fmt.Errorf("sending trust list %d: %w; run `hutong province publish` again when the cluster is ready; `hutong doctor` explains why it is not ready",
			trustList.Number, err)
	case isPending:
		return fmt.Errorf("sending trust list %d: %w; if no node has ever accepted it, discard it with `hutong province discard --never-published`",
			trustList.Number, err)
	default: // a new list may fix this
		r.Display.Warnf("warning: the nodes refuse trust list %d: %s\n", trustList.Number, ErrorText(err))
		return nil
	}
}
