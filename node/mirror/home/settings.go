package home

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/publish/settingsync"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// syncSettings fetches the province settings if the node's differ from the mirror's, and reports
// whether the settings in force have changed. The mirror verifies the document itself. It trusts
// the node for the removals, because they only take rights away.
func (l *Link) syncSettings(ctx context.Context, nodeStamp api.SettingsStamp) (changed bool) {
	store := l.cfg.Settings
	oldSettings := store.Current()
	if nodeStamp.Number == 0 || nodeStamp.Matches(oldSettings.Stamp) {
		return false
	}

	var resp api.Settings
	raw, err := l.call(ctx, settingsync.Path, "", nil)
	if err == nil {
		err = strictjson.UnmarshalResponse(raw, &resp)
	}

	if err == nil {
		err = store.Merge(resp.Envelope, livesettings.RemovalsFromAPI(resp.Removals))
	}

	if err != nil && ctx.Err() == nil {
		l.cfg.Logger.Warn("cannot update the province settings from a home node", "error", err)
	}

	return store.Current() != oldSettings
}
