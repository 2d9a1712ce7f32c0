package rollout

import (
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// A SettingsPreview is what a signer must know about new province settings.
type SettingsPreview struct {
	Province    trust.Province
	Changes     []phrase.Text // since the settings that the key directory signed last
	Warnings    []phrase.Text
	HasOperator bool // whether any operator keeps access

	RestoredAt trust.Time // when the cluster was restored from a backup, or zero
	Overwrites bool       // whether the settings of another copy of the key directory are replaced

	// MayUndoRemovals is set if the nodes do not have what the key directory signed last. Access then
	// holds all entries that will be in force.
	MayUndoRemovals bool
	Access          []access.Principal
}

// publishSettings signs new settings if the draft differs from the last signed settings, and then
// sends the newest settings.
func (r *run) publishSettings() error {
	lastSettings, err := r.province.LastSettings()
	if err != nil {
		return err
	}

	var overwrittenNumber uint64 // the number of another copy's settings, with --overwrite-settings
	var restoredAt trust.Time
	if r.nodes != nil {
		if nodeAhead := r.nodes.NodeWithNewerSettings(lastSettings); nodeAhead != nil {
			if !r.OverwriteSettings {
				r.hadNonRenewalWork = true
				return SettingsBehindError(nodeAhead)
			}

			overwrittenNumber = nodeAhead.SettingsState().InForce.Number
		}

		for _, t := range r.nodes.Reachable() {
			restoredAt = max(restoredAt, t.SettingsState().Restored)
		}

		if err := r.dropRemovedEntries(); err != nil {
			return err
		}
	}

	draftSettings, err := r.province.DraftSettings()
	if err != nil {
		return err
	}

	prevSettings := lastSettings
	changes := province.SettingsChanges(lastSettings, draftSettings, r.ShowAllChanges)

	// If the nodes have diverged from lastSettings, changes does not describe the difference from
	// what was in force.
	nodesDiverged := overwrittenNumber > 0 || !restoredAt.IsZero()
	needsSignature := len(changes) > 0 || r.SettingsOnly || nodesDiverged ||
		!r.province.IsSignedByCurrentKey(lastSettings)
	if needsSignature {
		r.hadNonRenewalWork = true
		preview := &SettingsPreview{
			Province:    r.province.Code,
			Changes:     changes,
			RestoredAt:  restoredAt,
			Overwrites:  overwrittenNumber > 0,
			Warnings:    province.SettingsWarnings(lastSettings, draftSettings, r.province.NationalList),
			HasOperator: slices.ContainsFunc(draftSettings.Access, access.Principal.IsOperator),
		}
		if nodesDiverged {
			preview.MayUndoRemovals = true
			preview.Access = draftSettings.Access
		}

		r.Signer.ShowSettings(preview)
		protector, err := r.Signer.Protector()
		if err != nil {
			return err
		}

		if !r.areSettingsConfirmed || nodesDiverged {
			if err := r.Signer.Confirm(); err != nil {
				return signingDeclinedError{err}
			}
		}

		lastSettings, err = r.province.SignSettings(draftSettings, overwrittenNumber, protector, now())
		if err != nil {
			return err
		}

		r.Changes = append(changes, phrase.New("signed province settings %d", lastSettings.Number))
	}

	r.Docs.Settings = lastSettings
	lockoutErr := r.sendSettings()
	if lockoutErr != nil && lastSettings != prevSettings { // no node accepted the new settings
		r.Changes = nil
		r.AddError(r.province.RevertSettings(prevSettings))
	}

	return lockoutErr
}

// areSettingsUnchanged reports whether the draft of the settings is known to equal the last signed
// settings. publishSettings reports any error.
func (r *run) areSettingsUnchanged() bool {
	lastSettings, err := r.province.LastSettings()
	if err != nil {
		return false
	}

	draftSettings, err := r.province.DraftSettings()
	return err == nil && len(province.SettingsChanges(lastSettings, draftSettings, false)) == 0
}

// SettingsBehindError returns the refusal for a result of Nodes.NodeWithNewerSettings.
func SettingsBehindError(nodeAhead *Node) error {
	return trust.Refuse(trust.Rollback,
		"%s has province settings %d, which this key directory did not publish; use the directory that did, or adopt the settings with `hutong province discard --restore`",
		nodeAhead.Address, nodeAhead.SettingsState().InForce.Number)
}

// dropRemovedEntries deletes from the draft the entries that operators have removed on the nodes.
// If it cannot read the removals, RecordRemovedAccessEntries reports them later.
func (r *run) dropRemovedEntries() error {
	for _, t := range r.nodes.Reachable() {
		if t.SettingsState().InForce.Removals.IsZero() {
			continue
		}

		nodeSettings, err := WithToken(r.nodes, func(token string) (api.Settings, error) {
			return t.Settings(r.ctx, token)
		})
		if err != nil {
			r.Display.Warnf("warning: cannot read which entries were removed on %s: %s\n",
				t.Address, ErrorText(err))
			return nil
		}

		droppedEntries, err := r.province.ApplyAccessRemovals(nodeSettings.Removals)
		if err != nil {
			return err
		}

		for _, entry := range droppedEntries {
			r.Display.Printf("%q has been dropped from the draft: %q removed it on the nodes at %s\n", entry.Name, entry.By, entry.At)
		}
	}

	return nil
}
