package verify

import (
	"errors"
	"io"
	"net/http"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
)

// A Relay passes a request on to a node, unchanged and at most once, and writes the node's
// response. A mirror can neither ask a code's home nor check the office's credential, so the node
// judges such a request anew.
type Relay interface {
	Pass(c *route.Call, body []byte) error
}

// errForHome is returned at a mirror for a province's own code that comes with a credential.
var errForHome = errors.New("the request is for a home node")

// A keptBody is a body that has been read. A signature covers its exact bytes.
type keptBody struct {
	io.ReadCloser
	bytes []byte
}

func (h *Handler) mayRelay(r *http.Request) bool { return h.relay != nil && api.HasAuthHeaders(r) }
