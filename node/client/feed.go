package client

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/hutong-project/hutong/node/feed"
	"github.com/hutong-project/hutong/trust"
)

// A FeedRequest selects the status changes of a province that follow a cursor.
type FeedRequest struct {
	Province trust.Province
	After    string // Next of the previous page or file; empty means the start
}

// Feed returns the next page. If there is no change yet, the node waits for up to wait, which is at most httpapi.MaxFeedWait.
func (c *Client) Feed(ctx context.Context, token string, in FeedRequest, wait time.Duration) (feed.Page, error) {
	path := fmt.Sprintf("/v1/feed/%s?after=%s&wait=%d", in.Province, url.QueryEscape(in.After), wait/time.Second)
	return call[feed.Page](ctx, c, request{path: path, token: token, timeout: wait + defaultTimeout})
}

// FeedFile returns the next signed file, for feed.ReadFile.
func (c *Client) FeedFile(ctx context.Context, token string, in FeedRequest) ([]byte, error) {
	path := fmt.Sprintf("/v1/feed/%s/file?after=%s", in.Province, url.QueryEscape(in.After))
	return c.read(ctx, request{path: path, token: token, timeout: 10 * time.Minute})
}
