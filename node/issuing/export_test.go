package issuing

import (
	"sync"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/status/statement"
)

const MaxCRLEvents = maxCRLEvents

var ConvertEvents = toLogEvents

func (h *Handler) CRLImportMutex() *sync.Mutex { return &h.crlImportMu }

func (h *Handler) CRLBodyQuota() *route.BodyQuota { return h.crlBodyQuota }

func (h *Handler) SetPublishTimeout(d time.Duration) { h.publishTimeout = d }

type AuthorityLog = authorityLog

var (
	NewAuthorityLog  = (*Handler).newAuthorityLog
	DraftAffirmation = authorityLog.draftAffirmation
	DraftListing     = authorityLog.draftListing
	DraftForFile     = authorityLog.draftFileStatusChange
	DraftForLicence  = authorityLog.draftLicenceStatusChange
)

// PresentLicence returns c as examine would.
func PresentLicence(c *credential.Credential, subject trust.Subject) *presentedCredential {
	p := &presentedCredential{History: api.History{Identifier: c.Identifier, Subject: subject}, credential: c}
	p.Summary = p.licenceSummary()
	return p
}

// PresentFile returns a bare file whose ranges have the digests {1}, {2} and so on.
func PresentFile(ranges []statement.Range) *presentedCredential {
	p := new(presentedCredential)
	for i, r := range ranges {
		r.Subject = trust.Subject{byte(i + 1)}
		p.rangeStates = append(p.rangeStates, r)
		p.Ranges = append(p.Ranges, trust.Digest{byte(i + 1)})
	}

	return p
}
