package rollout

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A plan says what a publication from a key directory will sign and deliver. Making it changes nothing,
// and asks neither the nodes nor the signer.
type plan struct {
	// isBeforeMove is set if the node has not moved yet, and would refuse the lists of the new federation.
	// Only the settings are published then, because they may remove a stolen token.
	isBeforeMove bool
	// areListsFirst is set if Options.BeforeSigningList will add to the settings. They are then planned
	// after the lists, and settings is nil.
	areListsFirst bool
	settings      *settingsPlan

	nationalList *national.Document // to offer to the nodes, or nil
	dataLossErr  error              // why no trust list may be delivered
	signedList   *list.Document     // the fully signed list to deliver first, or nil
	// renewsList is set if a new list is signed even if the draft equals signedList.
	renewsList bool
}

// A settingsPlan says whether new province settings will be signed. The newest are then sent.
type settingsPlan struct {
	err error // why the settings cannot be published

	last    *settings.SignedDocument // what the key directory signed last, or nil
	draft   settings.Document
	preview *SettingsPreview // nil if draft needs no signature

	overwrittenNumber uint64 // the number of another copy's settings, with --overwrite-settings
	hasWork           bool   // the settings are a reason to publish, even if they are refused
	isConfirmed       bool   // the signer has already agreed to the changes
}

// planPublication returns the plan for p, or an error if the publication is refused as a whole.
func planPublication(p *province.Province, opts Options, c cluster) (*plan, error) {
	result := &plan{
		isBeforeMove:  c.nodes != nil && c.nodes.IsAwaitingMove(p),
		areListsFirst: areListsFirst(p, opts, c.nodes),
	}
	if !result.areListsFirst {
		result.settings = planSettings(p, opts, c)
	}

	if result.isBeforeMove {
		return result, nil
	}

	if c.nodes != nil {
		result.nationalList = p.NationalList
		result.dataLossErr = c.nodes.checkHasData(p)
	}

	// Settings alone may still be published, because they may remove a stolen token.
	if result.dataLossErr != nil && !opts.SettingsOnly {
		return nil, result.dataLossErr
	}

	// A publication that has other work renews an unchanged list only on request, or when that is due.
	result.signedList = c.listToDeliver(p)
	hasOtherWork := (result.settings != nil && result.settings.hasWork) ||
		c.needsDelivery(p, result.signedList) || c.needsNewBundles(p)
	isRenewalDue := result.signedList != nil && province.IsDueForRenewal(result.signedList, now())
	isRenewalRequested := opts.Renew || opts.KeyFile != ""
	result.renewsList = !hasOtherWork || isRenewalRequested || isRenewalDue
	return result, nil
}

func areListsFirst(p *province.Province, opts Options, nodes *Nodes) bool {
	return opts.BeforeSigningList != nil && (nodes == nil || !nodes.IsAwaitingMove(p))
}

// checkHasData refuses a cluster that has lost the data which p has published.
func (s *Nodes) checkHasData(p *province.Province) error {
	if err := s.checkHasMovedData(p); err != nil {
		return err
	}

	return s.CheckNoDataLoss(p.TrustList.HasPublishedInEpoch(), p.TrustList.IsLastListConfirmed())
}

// listToDeliver returns the newest fully signed list of p, or nil if the cluster cannot accept any.
func (c cluster) listToDeliver(p *province.Province) *list.Document {
	trustList := p.TrustList.NewestSignedList()
	if trustList == nil || trustList != p.TrustList.LastPublished() {
		return trustList
	}

	if epochEnded := trustList.Epoch < p.NationalEntry().Epoch; epochEnded && c.nodes != nil && c.listInForce == nil {
		return nil // a rebuilt cluster accepts only the list that continues trustList
	}

	return trustList
}

// needsDelivery reports whether signedList, which may be nil, has yet to be published or to reach the nodes.
func (c cluster) needsDelivery(p *province.Province, signedList *list.Document) bool {
	if signedList == nil {
		return false
	}

	isMissingOnNodes := c.nodes != nil && c.nodes.TrustListDigestInForce() != signedList.Digest
	return isMissingOnNodes || signedList != p.TrustList.LastPublished()
}

// needsNewBundles reports whether writeBundles will need the keys.
func (c cluster) needsNewBundles(p *province.Province) bool {
	if c.nodes == nil {
		return false
	}

	comparison, err := CompareBundles(p, c.nodes.states())
	return err == nil && comparison.needsWriting() // RecordBundles reports the error
}

// planSettings plans a signature if the draft differs from the last signed settings, or the nodes do.
func planSettings(p *province.Province, opts Options, c cluster) *settingsPlan {
	last, err := p.LastSettings()
	if err != nil {
		return &settingsPlan{err: err}
	}

	result := &settingsPlan{last: last}
	preview := &SettingsPreview{Province: p.Code}
	if c.nodes != nil {
		if nodeAhead := c.nodes.NodeWithNewerSettings(last); nodeAhead != nil {
			if !opts.OverwriteSettings {
				return &settingsPlan{err: SettingsBehindError(nodeAhead), hasWork: true}
			}

			result.overwrittenNumber = nodeAhead.SettingsState().InForce.Number
		}

		for _, t := range c.nodes.Reachable() {
			preview.RestoredAt = max(preview.RestoredAt, t.SettingsState().Restored)
			result.hasWork = result.hasWork || !Docs{Settings: last}.matchesSettings(t.SettingsState().InForce)
		}
	}

	if c.removalsErr != nil {
		return &settingsPlan{err: c.removalsErr}
	}

	if result.draft, err = p.DraftSettings(); err != nil {
		return &settingsPlan{err: err}
	}

	preview.Changes = province.SettingsChanges(last, result.draft, opts.ShowAllChanges)
	preview.Overwrites = result.overwrittenNumber > 0

	// If the nodes have diverged from last, the changes do not describe the difference from what was in force.
	preview.MayUndoRemovals = preview.Overwrites || !preview.RestoredAt.IsZero()
	if preview.MayUndoRemovals {
		preview.Access = result.draft.Access
	}

	mayChangeNodes := len(preview.Changes) > 0 || preview.MayUndoRemovals
	if mayChangeNodes || opts.SettingsOnly || !p.IsSignedByCurrentKey(last) {
		preview.Warnings = province.SettingsWarnings(last, result.draft, p.NationalList)
		preview.HasOperator = slices.ContainsFunc(result.draft.Access, access.Principal.IsOperator)
		result.preview = preview
		result.hasWork = true
	}

	return result
}

// planFile returns the documents to send for a file, or an error if the file is refused as a whole.
// wasInForce is that of CheckNoDataLoss.
func planFile(file province.Publication, c cluster, wasInForce bool) (*province.Publication, error) {
	if err := c.nodes.CheckNoDataLoss(file.ContinuesEpoch || wasInForce, wasInForce); err != nil {
		return nil, err
	}

	// Another copy of the file got the signatures.
	if file.PendingList != nil && c.nodes.TrustListDigestInForce() == file.PendingList.Digest {
		file.TrustList = file.PendingList
		file.PendingList = nil
	}

	if file.TrustList == nil {
		return &file, nil
	}

	// The key directory is not out of date if it is merely unaware that its own list was completed elsewhere.
	isFromSameDir := c.listInForce != nil && slices.Contains(file.SentListDigests, c.listInForce.Digest)
	if isFromSameDir && c.listInForce.CheckFollows(file.TrustList) == nil {
		file.TrustList = c.listInForce
	}

	return &file, checkFileNotOutdated(file.TrustList, c.listInForce)
}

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
