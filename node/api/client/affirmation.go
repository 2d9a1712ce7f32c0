package client

import (
	"bytes"
	"context"
	"net/url"

	"github.com/hutong-project/hutong/node/api"
)

// An Affirmation is a sealed file that its authority wants to affirm.
type Affirmation struct {
	File      string // the file's content
	Extension string // as in verdict.Request
	Expires   string // a date or "never"; an earlier expiry date in the file itself takes precedence
}

// DraftAffirmation returns the events that affirm a file, for PushEvents. It changes nothing. The
// error is a *ProblemError if the file is altered or belongs to a different authority.
func (c *Client) DraftAffirmation(ctx context.Context, token string, affirmation Affirmation) (api.StatusDraft, error) {
	query := url.Values{
		"kind":    {"affirmation"},
		"status":  {"valid"},
		"as":      {affirmation.Extension},
		"expires": {affirmation.Expires},
	}
	return call[api.StatusDraft](ctx, c, request{
		path:        "/v1/status-drafts?" + query.Encode(),
		token:       token,
		body:        bytes.NewReader([]byte(affirmation.File)),
		contentType: "application/octet-stream",
		retry:       retryReadOnly,
	})
}
