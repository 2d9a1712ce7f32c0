package httpapi

import (
	"context"
	"net/url"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/ops/backups"
	"github.com/hutong-project/hutong/node/ops/vitals"
	"github.com/hutong-project/hutong/trust"
)

// Operations collects reports from all members, and manages backup tickets that any member accepts once.
type Operations interface {
	Reports(ctx context.Context) Reports
	IssueTicket() string
	RedeemTicket(ctx context.Context, ticket string) bool
}

// Reports holds the report of each member that responded.
type Reports struct {
	Now     trust.Time `json:"now"`
	Nodes   []Report   `json:"nodes"`
	Missing []string   `json:"missing"` // ids of the other members
}

// A Report holds what only the member itself knows.
type Report struct {
	ID        string              `json:"id"`
	Version   string              `json:"version"`
	DiskSize  uint64              `json:"diskBytes"` // 0 if unknown
	Backup    backups.State       `json:"backup"`
	Deadlines []api.DeadlineState `json:"deadlines,omitzero"`
	Samples   []vitals.Sample     `json:"samples"` // oldest first; at most 24 hours
}

// A BackupLink downloads one backup without a token, within a minute.
type BackupLink struct {
	Path string `json:"path"`
}

func (h *clusterHandler) reports(c *call) error {
	return c.writePrivateJSON(h.operations.Reports(c.r.Context()))
}

func (h *snapshotHandler) newLink(c *call) error {
	c.log.Info("issuing a backup link")
	ticket := h.operations.IssueTicket()
	c.trail.noteTicket(ticket)
	return c.writePrivateJSON(BackupLink{"/v1/snapshot-links/" + url.PathEscape(ticket)})
}

func (h *snapshotHandler) followLink(c *call) error {
	c.trail.noteTicket(c.r.PathValue("ticket"))
	c.w.Header().Set("Cache-Control", "no-store")
	if err := refuseHead(c); err != nil {
		return err
	}
	if !h.operations.RedeemTicket(c.r.Context(), c.r.PathValue("ticket")) {
		return notFound("The link is unknown, used or expired")
	}
	c.w.Header().Set("Content-Disposition", "attachment")
	return h.stream(c)
}
