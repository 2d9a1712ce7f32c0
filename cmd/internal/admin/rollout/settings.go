package rollout

import (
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

// publishSettings signs new settings if the plan says so, and then sends the newest settings.
func (r *run) publishSettings(p *province.Province, plan *settingsPlan) error {
	if plan.err != nil {
		return plan.err
	}

	if plan.preview == nil {
		r.Docs.Settings = plan.last
		return r.sendSettings()
	}

	if err := r.signSettings(p, plan); err != nil {
		return err
	}

	lockoutErr := r.sendSettings()
	if lockoutErr != nil { // no node accepted the new settings
		r.Changes = nil
		r.AddError(p.RevertSettings(plan.last))
	}

	return lockoutErr
}

func (r *run) signSettings(p *province.Province, plan *settingsPlan) error {
	r.Signer.ShowSettings(plan.preview)
	protector, err := r.Signer.Protector()
	if err != nil {
		return err
	}

	if !plan.isConfirmed || plan.preview.MayUndoRemovals {
		if err := r.Signer.Confirm(); err != nil {
			return signingDeclinedError{err}
		}
	}

	signed, err := p.SignSettings(plan.draft, plan.overwrittenNumber, protector, now())
	if err != nil {
		return err
	}

	r.Docs.Settings = signed
	r.Changes = append(plan.preview.Changes, phrase.New("signed province settings %d", signed.Number))
	return nil
}

// areSettingsUnchanged reports whether the draft of the settings is known to equal the last signed
// settings. planSettings reports any error.
func areSettingsUnchanged(p *province.Province) bool {
	lastSettings, err := p.LastSettings()
	if err != nil {
		return false
	}

	draftSettings, err := p.DraftSettings()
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
func (r *run) dropRemovedEntries(p *province.Province) error {
	if r.nodes == nil {
		return nil
	}

	lastSettings, err := p.LastSettings()
	if err != nil {
		return err
	}

	if r.nodes.NodeWithNewerSettings(lastSettings) != nil && !r.OverwriteSettings {
		return nil // planSettings refuses this copy of the key directory
	}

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

		droppedEntries, err := p.ApplyAccessRemovals(nodeSettings.Removals)
		if err != nil {
			return err
		}

		for _, entry := range droppedEntries {
			r.Display.Printf("%q has been dropped from the draft: %q removed it on the nodes at %s\n", entry.Name, entry.By, entry.At)
		}
	}

	return nil
}
