package issuing

import (
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/server/route"
)

const MaxCRLEvents = maxCRLEvents

var ConvertEvents = convertEvents

func (h *Handler) Importing() *sync.Mutex { return &h.importing }

func (h *Handler) CRLBodies() *route.BodyQuota { return h.crlBodies }

func (h *Handler) SetPublishTimeout(d time.Duration) { h.publishTimeout = d }
