package province

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/rollout"
	"github.com/hutong-project/hutong/node/api"
)

// signerReportsTimeout limits one request, for which a node reads all its events about seals.
const signerReportsTimeout = time.Minute

// A reportFetcher reads the status log from the first node that can serve it. It connects only when
// it is used, because a spreadsheet or a draft needs no nodes.
type reportFetcher struct {
	cmd    *cobra.Command
	keyDir *province.Province
	flags  *nodeFlags

	nodes   *rollout.Nodes
	lastErr error
}

// fetch is an enrol.ReportReader.
func (f *reportFetcher) fetch(req api.SignerReportsRequest) (reports api.SignerReports, _ error) {
	if f.lastErr = f.connect(); f.lastErr != nil {
		return reports, f.lastErr
	}

	for _, node := range f.nodes.Reachable() {
		if reports, f.lastErr = f.fetchFrom(node, req); f.lastErr == nil {
			break
		}
	}

	return reports, f.lastErr
}

// connect fails unless at least one node is reachable.
func (f *reportFetcher) connect() (err error) {
	if f.nodes != nil && len(f.nodes.Reachable()) > 0 {
		return nil
	}

	f.close()
	if f.nodes, err = f.flags.openTargets(f.cmd, f.keyDir); err != nil {
		return err
	}

	return f.nodes.RefreshStates(f.cmd.Context())
}

func (f *reportFetcher) fetchFrom(node *rollout.Node, req api.SignerReportsRequest) (api.SignerReports, error) {
	ctx, cancel := context.WithTimeout(f.cmd.Context(), signerReportsTimeout)
	defer cancel()

	return rollout.WithToken(f.nodes, func(token string) (api.SignerReports, error) {
		return node.SignerReports(ctx, token, req)
	})
}

func (f *reportFetcher) close() {
	if f.nodes != nil {
		f.nodes.Close()
	}
}
