package verify

import (
	"errors"
	"io"
	"net/http"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
)

// A Relay forwards a request to a node, unchanged and at most once, and writes the node's response.
// A mirror can neither query a code's home province nor authenticate the office, so the node judges
// such a request again.
type Relay interface {
	Forward(c *route.Call, body []byte) error
}

// errNeedsRelay is returned at a mirror if a request for a province's own code carries
// authentication.
var errNeedsRelay = errors.New("the request must be relayed to a node")

// A retainedBody is a request body that has been read. Its exact bytes are retained because a
// signature covers them.
type retainedBody struct {
	io.ReadCloser
	bytes []byte
}

func (h *Handler) canRelay(r *http.Request) bool { return h.relay != nil && api.HasAuthHeaders(r) }
