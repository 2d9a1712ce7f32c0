package client

import (
	"context"
	"io"
	"net/url"
	"strconv"

	"github.com/hutong-project/hutong/node/api"
)

// A Period selects days in China Standard Time. The zero value is the last seven whose reports are due.
type Period struct {
	Days  int    // 1 to 35
	Until string // the last day, such as 2026-12-27
	Today bool   // instead of both: the running day of the node's own cluster
}

func (p Period) query() string {
	q := url.Values{}
	if p.Days != 0 {
		q.Set("days", strconv.Itoa(p.Days))
	}
	if p.Until != "" {
		q.Set("until", p.Until)
	}
	if p.Today {
		q.Set("today", "true")
	}
	return "?" + q.Encode()
}

// Counts returns who verified whose licences in a period. It needs an operator's token.
func (c *Client) Counts(ctx context.Context, token string, p Period) (api.Counts, error) {
	return call[api.Counts](ctx, c, request{path: "/v1/country/counts" + p.query(), token: token, to: firstNode, again: harmless})
}

// CountsCSV writes all rows of the period's daily reports to w, and returns the number of bytes. It needs an operator's token.
func (c *Client) CountsCSV(ctx context.Context, token string, p Period, w io.Writer) (int64, error) {
	return download(ctx, c, request{path: "/v1/country/counts.csv" + p.query(), token: token, timeout: noTimeout}, w)
}
