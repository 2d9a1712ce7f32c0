package operate

import (
	"context"
	"net/url"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

// ClusterReporter collects reports from all members, and manages backup tickets that any member
// accepts once.
type ClusterReporter interface {
	Reports(ctx context.Context) Reports
	IssueBackupTicket(checkAccess func() error) string
	RedeemBackupTicket(ctx context.Context, ticket string) bool
}

// Reports holds the report of each member that responded.
type Reports struct {
	Now     trust.Time `json:"now"`
	Nodes   []Report   `json:"nodes"`
	Missing []string   `json:"missing"` // ids of the members that did not respond
	// the sum of the checks of the members in Nodes
	Checks api.CheckStatistics `json:"checks"`
}

// A Report holds what only the member itself knows.
type Report struct {
	ID        string              `json:"id"`
	Version   string              `json:"version"`
	DiskSize  uint64              `json:"diskBytes"` // 0 if unknown
	Backup    BackupState         `json:"backup"`
	Deadlines []api.DeadlineState `json:"deadlines,omitzero"`
	Samples   []Sample            `json:"samples"` // oldest first; at most 24 hours
	// when the member began to count checks; a new or replaced data directory starts from zero
	CountingSince trust.Time `json:"countingSince"`
}

// A BackupLink allows one backup to be downloaded without a token. It is valid for a minute.
type BackupLink struct {
	Path string `json:"path"`
}

func (h *Handler) handleReports(c *route.Call) error {
	reports := h.cfg.Reporter.Reports(c.R.Context())
	for _, report := range reports.Nodes {
		for i := range report.Deadlines {
			route.Translate(c.W, c.R, &report.Deadlines[i].Detail)
		}
	}

	return c.WritePrivateJSON(reports)
}

func (h *Handler) handleCreateBackupLink(c *route.Call) error {
	c.Log.Info("issuing a backup link")
	ticket := h.cfg.Reporter.IssueBackupTicket(c.NewAccessCheck())
	c.Audit.NoteTicket(ticket)
	return c.WritePrivateJSON(BackupLink{"/v1/snapshot-links/" + url.PathEscape(ticket)})
}

func (h *Handler) handleRedeemBackupLink(c *route.Call) error {
	c.Audit.NoteTicket(c.R.PathValue("ticket"))
	c.W.Header().Set("Cache-Control", "no-store")
	if err := refuseHeadMethod(c); err != nil {
		return err
	}

	if !h.cfg.Reporter.RedeemBackupTicket(c.R.Context(), c.R.PathValue("ticket")) {
		return route.NotFound("The link is unknown, has already been used or has expired")
	}

	c.W.Header().Set("Content-Disposition", "attachment")
	return h.handleSnapshot(c)
}

func (h *Handler) handleAuditCheckpoint(c *route.Call) error {
	checkpoint := h.AuditLog.Checkpoint()
	if checkpoint == nil {
		return route.ErrAuditUnavailable
	}

	return c.Write(route.JSONMediaType, checkpoint)
}
