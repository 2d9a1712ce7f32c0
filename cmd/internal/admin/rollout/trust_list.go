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

// publishLists delivers the lists of the plan. It then signs the draft if that differs from the delivered
// trust list, or else a renewal if the plan has one. beforeSigning may be nil.
func (r *run) publishLists(p *province.Province, plan *plan, beforeSigning func() error) error {
	if plan.nationalList != nil {
		r.AddError(r.sendNationalList(plan.nationalList))
	}

	if plan.dataLossErr != nil {
		return plan.dataLossErr
	}

	if err := r.deliverList(p, plan.signedList); err != nil {
		return err
	}

	if r.SettingsOnly {
		if !p.TrustList.MatchesDraft(r.Docs.List) {
			r.AddPending(
				"the draft trust list has changes; run `hutong province publish` without --settings-only")
		}

		return nil
	}

	// The draft is compared only now, because the nodes may have refused the list, and because a pending
	// list keeps ScheduleListing from changing the draft.
	p.TrustList.ScheduleListing(now())
	pendingList, _ := p.TrustList.PendingList()
	hasChanges := !p.TrustList.MatchesDraft(r.Docs.List) || p.TrustList.MatchesDraft(pendingList)
	if !hasChanges && !plan.renewsList {
		return nil
	}

	return r.signAndDeliverList(p, beforeSigning)
}

func (r *run) signAndDeliverList(p *province.Province, beforeSigning func() error) error {
	r.raiseCoverageStarts(p)
	nextList, err := p.TrustList.ListToSign(now(), r.LifetimeDays)
	if err != nil {
		return err
	}

	if err := r.checkDraftKeysInstalled(p, nextList); err != nil {
		return err
	}

	if err := r.askForApproval(r.previewNextList(p, nextList), r.hasListKey(p)); err != nil {
		return err
	}

	keys, err := r.openListKeys(p)
	if err != nil {
		return err
	}

	if beforeSigning != nil {
		if err := beforeSigning(); err != nil {
			return err
		}
	}

	stopWait := r.Display.ShowWait(phrase.New("signing trust list %d", nextList.Number))
	progress, err := p.TrustList.SignWith(nextList, keys)
	stopWait()
	if err != nil {
		return err
	}

	r.recordSigningProgress(progress)
	if progress.Complete {
		return r.deliverList(p, r.listToDeliver(p))
	}

	if r.OutFile == "" {
		r.AddPending(
			"trust list %d has %d of %d signatures; the next officer must run `hutong province publish`, with --key FILE or their own passphrase",
			nextList.Number, progress.Signatures, progress.Threshold)
	}

	return nil
}

func (r *run) previewNextList(p *province.Province, nextList *list.Document) *signing.Preview {
	preview := PreviewList(r.Display, p.TrustList.Evaluator, p.TrustList.LastPublished(), nextList, p.NationalList)
	preview.Warnings = append(preview.Warnings, r.bundleInstallWarnings(p.TrustList.LastPublished(), nextList)...)
	if _, isMoving, _ := p.UnfinishedMove(); isMoving { // an earlier check has reported any error
		preview.Warnings = append(preview.Warnings,
			phrase.New("the new epoch is part of the move, and drops no status; the counters stay closed until you sign"))
	}

	if pendingList, _ := p.TrustList.PendingList(); pendingList != nil && pendingList.Digest != nextList.Digest {
		preview.Warnings = append(preview.Warnings,
			phrase.New("this replaces trust list %d (%s), which is outdated and not fully signed; its signers must sign again",
				pendingList.Number, pendingList.Digest.Short()))
	}

	return preview
}

// raiseCoverageStarts adds the authorities' first heartbeats to the draft. A failure is only a
// warning, because the list may be urgent and is correct without them.
func (r *run) raiseCoverageStarts(p *province.Province) {
	if r.nodes == nil || r.listInForce == nil {
		return
	}

	firstHeartbeats, err := r.nodes.MostUpToDate().FirstHeartbeats(r.ctx)
	if err != nil {
		r.Display.Warnf("warning: reading the first heartbeats: %s\n", ErrorText(err))
		return
	}

	p.TrustList.RaiseCoverageStarts(firstHeartbeats, now())
}

// PreviewList is province.PreviewList with a display of its progress, because it verifies the
// certificate of every anchor.
func PreviewList(
	d Display,
	evaluator *list.Evaluator,
	prev, doc *list.Document,
	nationalList *national.Document,
) *signing.Preview {
	defer d.ShowWait(phrase.New("checking %d anchors", len(doc.Anchors)))()
	return province.PreviewList(evaluator, prev, doc, nationalList, now())
}

// askForApproval shows a list to its signer, and asks for the passphrase and then for confirmation,
// like every command that signs.
func (r *run) askForApproval(preview *signing.Preview, needsPassphrase bool) error {
	if r.ShowAllChanges {
		preview.Summary = nil
	}

	if err := r.Signer.ShowList(preview); err != nil {
		return signingDeclinedError{err}
	}

	if needsPassphrase {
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

func (r *run) hasListKey(p *province.Province) bool {
	return r.KeyFile != "" || len(p.TrustList.KeyFiles()) > 0
}

// openListKeys opens the available list keys. No key is needed for a list that is written to a
// file, because other machines can sign it.
func (r *run) openListKeys(p *province.Province) ([]*sm2sig.PrivateKey, error) {
	if !r.hasListKey(p) {
		if r.OutFile == "" {
			return nil, province.ErrNoListKey
		}

		return nil, nil
	}

	protector, err := r.Signer.Protector()
	if err != nil {
		return nil, err
	}

	return p.TrustList.OpenKeys(r.KeyFile, protector)
}

// deliverList sends a fully signed list, which may be nil, unless the nodes already have it, and records
// it as published. A list that is written to a file counts as published immediately, so that work in
// the key directory can continue without a confirmation.
func (r *run) deliverList(p *province.Province, trustList *list.Document) error {
	if trustList == nil {
		return nil
	}

	if err := r.checkDraftKeysInstalled(p, trustList); err != nil {
		return err
	}

	isPending := trustList != p.TrustList.LastPublished()
	if isPending {
		if err := p.TrustList.MarkPendingSent(); err != nil {
			return err
		}
	}

	if r.nodes == nil {
		r.Docs.List = trustList
		if isPending {
			return p.TrustList.MarkPublished()
		}

		return nil
	}

	switch err := r.sendTrustList(trustList); {
	case err == nil:
		return p.TrustList.RecordConfirmed(trustList)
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
