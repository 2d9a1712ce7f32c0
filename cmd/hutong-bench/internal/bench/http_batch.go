package bench

import (
	"bufio"
	"bytes"
	"fmt"
	"net/http"

	"github.com/hutong-project/hutong/node/httpapi"
)

// httpBatch is how many credentials one request asks about, one a line.
const httpBatch = 1024

// askTogether makes a client that asks about the good credentials in batches, by Go's usual HTTP client: what that costs is
// shared by the lines.
func (h *service) askTogether(worker int) (func() error, error) {
	transport := &http.Transport{}
	h.mu.Lock()
	h.transports = append(h.transports, transport)
	h.mu.Unlock()
	client := &http.Client{Transport: transport}
	next := h.subject.from(worker)
	asked := make([]*question, httpBatch)
	var body []byte
	for i := range asked {
		asked[i] = next()
		body = fmt.Appendf(body, `{"id":%d,"credential":"%s"}`+"\n", i+1, asked[i].text)
	}
	return func() error {
		resp, err := client.Post("http://"+h.address+"/v1/verify/batch", httpapi.LinesType, bytes.NewReader(body))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("%w: status %s", errWrongAnswer, resp.Status)
		}
		answers := bufio.NewScanner(resp.Body)
		answers.Buffer(make([]byte, 64<<10), maxAnswer)
		var begins []byte
		for i, q := range asked {
			if !answers.Scan() {
				return fmt.Errorf("%w: %d answers to %d lines (%v)", errWrongAnswer, i, len(asked), answers.Err())
			}
			begins = fmt.Appendf(begins[:0], `{"line":%d,"id":%d,"verdict":%s`, i+1, i+1, startsValid)
			if !bytes.HasPrefix(answers.Bytes(), begins) || !bytes.Contains(answers.Bytes(), []byte(q.digest)) {
				return fmt.Errorf("%w: %.100s", errWrongAnswer, answers.Bytes())
			}
		}
		if answers.Scan() {
			return fmt.Errorf("%w: more answers than lines", errWrongAnswer)
		}
		return answers.Err()
	}, nil
}
