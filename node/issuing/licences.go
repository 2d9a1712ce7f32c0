package issuing

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// handleLookupLicences responds with the events of many licences. Like handleLookupRanges, it keeps
// an authority that affirms its archive from being throttled by api.rate.
func (h *Handler) handleLookupLicences(c *route.Call) error {
	var req api.LicencesRequest
	if err := c.ReadJSON(h.TokenBodyQuota, statuslog.MaxBatchBytes, &req); err != nil {
		return err
	}

	if len(req.Licences) == 0 || len(req.Licences) > api.MaxLicences {
		return trust.Refuse(trust.Malformed, "the request has %d licences, must have 1 to %d",
			len(req.Licences), api.MaxLicences)
	}

	localLog, err := h.Registry.OpenLocalLog(c.R.Context(), route.Linearizable, 0, h.Now())
	if err != nil {
		return err
	}
	defer localLog.Close()

	authorityLog := h.newAuthorityLog(localLog, c.Principal.Authority)
	out := make([]api.LicenceHistory, len(req.Licences))
	for i, name := range req.Licences {
		subject, entries, err := authorityLog.readNamedLicence(name)
		if refusal, isRefused := trust.AsRefusal(err); isRefused && refusal.Code != trust.NotReady {
			out[i].Fault = refusal.Detail
			route.Translate(c.W, c.R, &out[i].Fault)
			continue
		}

		if err != nil {
			return err
		}

		c.Audit.NoteSubjects(subject)
		out[i] = api.LicenceHistory{Subject: subject, Events: toLoggedEvents(entries, nil)}
	}

	return c.WritePrivateJSON(out)
}

// readNamedLicence returns the subject that the authority uses for a licence, and its events under all
// the subjects of that licence.
func (l authorityLog) readNamedLicence(name api.LicenceName) (trust.Subject, []statuslog.Entry, error) {
	if (name.Identifier == "") == name.Subject.IsZero() {
		return trust.Subject{}, nil, trust.Refuse(trust.Malformed, "specify exactly one of identifier and subject")
	}

	if name.Identifier == "" {
		entries, err := l.readEntries(statuslog.KindCredential, name.Subject)
		return name.Subject, entries, err
	}

	subject, err := l.resolver.ResolveIdentifier(name.Identifier)
	if err != nil {
		return subject, nil, fieldError("identifier", err)
	}

	entries, err := l.readLicenceHistory(name.Identifier)
	return subject, entries, err
}
