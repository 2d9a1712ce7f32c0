package client

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// VerifyBatch asks about one credential a line (docs/http-api.md), however many there are, and returns the answers, one a
// line (httpapi.LineAnswer), which come while questions is still being read: take them, or the node stops reading. What asked
// holds beside a credential is asked about all. The caller closes the answers; an error in reading them means that they
// broke off.
func (c *Client) VerifyBatch(ctx context.Context, asked httpapi.Verify, questions io.Reader) (answers io.ReadCloser, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.base+"/v1/verify/batch?"+verifyQuery(asked), io.NopCloser(questions))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", httpapi.LinesType)
	unbounded := *c.http
	unbounded.Timeout = 0
	resp, err := unbounded.Do(req)
	if err != nil {
		return nil, fmt.Errorf("asking a node: %w", err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return nil, fmt.Errorf("reading the answer of %s: %w", c.base, err)
	}
	var p httpapi.Problem
	if err := strictjson.Unmarshal(answer, &p); err != nil {
		return nil, fmt.Errorf("asking %s: %w: status %s", c.base, ErrResponse, resp.Status)
	}
	return nil, &ProblemError{p}
}
