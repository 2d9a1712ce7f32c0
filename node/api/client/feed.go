package client

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// A Feed reads the status changes of one province. A cursor is the previous page's Next, or empty
// to start from the beginning.
type Feed struct {
	Client   *Client
	Token    string
	Province trust.Province
	// OnlyInDoubt asks only for the void events of subjects that are still in doubt. The node then
	// skips the rest of the log.
	OnlyInDoubt bool
}

// Page returns the next page. If there is no change yet, the node waits for up to wait, which is at
// most api.MaxFeedWait.
func (f Feed) Page(ctx context.Context, cursor string, wait time.Duration) (api.ChangePage, error) {
	path := fmt.Sprintf("/v1/feed/%s?after=%s&wait=%d", f.Province, url.QueryEscape(cursor), wait/time.Second)
	if f.OnlyInDoubt {
		path += "&only=doubts"
	}

	return call[api.ChangePage](ctx, f.Client, request{
		path:         path,
		token:        f.Token,
		timeout:      wait + defaultTimeout,
		longPollWait: wait,
		retry:        retryReadOnly,
	})
}
