package home

import (
	"context"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/publish/settingsync"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// followSettings fetches the province settings if a node has others than the mirror, and reports
// whether those in force have changed. The mirror verifies the document itself. It takes the
// removals on the node's word, because they only take rights away.
func (l *Link) followSettings(ctx context.Context, atNode api.SettingsStamp) (changed bool) {
	own := l.cfg.Settings
	before := own.Current()
	if atNode.Number == 0 || atNode.Matches(before.Stamp) {
		return false
	}

	var in api.Settings
	raw, err := l.call(ctx, settingsync.Path, "", nil)
	if err == nil {
		err = strictjson.UnmarshalResponse(raw, &in)
	}

	if err == nil {
		err = own.Merge(in.Envelope, livesettings.Stored(in.Removals))
	}

	if err != nil && ctx.Err() == nil {
		l.cfg.Logger.Warn("taking the province settings of a home node", "error", err)
	}

	return own.Current() != before
}
