package rollout

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// sendSettings sends the settings directly to every node that does not have them, so that they also
// reach a cluster without a quorum. It fails only if all nodes refuse them with api.CodeLocksOut,
// in which case the publication continues without settings. Other failures are reported per node.
func (r *run) sendSettings() error {
	if r.nodes == nil {
		return nil
	}

	r.nodes.ForEachReachable(func(t *Node) {
		if !r.Docs.matchesSettings(t.SettingsState().InForce) || !t.SettingsState().Replicated {
			_, t.SettingsErr = client.RetryWhileBusy(r.ctx, func() (api.SettingsState, error) {
				return t.PublishSettings(r.ctx, r.Docs.Settings.Raw)
			})
		}
	})

	var lockoutErr error
	for _, t := range r.nodes.Reachable() {
		problem, isProblem := errors.AsType[*client.ProblemError](t.SettingsErr)
		if !isProblem || problem.Code != string(api.CodeLocksOut) {
			return nil // this node may have accepted them, and then passes them to the others
		}

		lockoutErr = t.SettingsErr
	}

	r.Docs.Settings = nil
	return lockoutErr
}

// sendNationalList sends a national list if it is newer than the cluster's, since the trust list
// may be signed by keys that appear only in the newer national list.
func (r *run) sendNationalList(nationalList *national.Document) error {
	// A new cluster accepts the national list from its bundle.
	clusterList := r.nodes.MostUpToDate().State.National
	if clusterList == nil || clusterList.Sequence >= nationalList.Sequence {
		return nil
	}

	err := r.nodes.submitList(r.ctx, func(n *client.Client) (api.ListAccepted, error) {
		return n.PublishNationalList(r.ctx, nationalList.Raw)
	})
	if err != nil {
		return fmt.Errorf("sending national list %d: %w; run `hutong doctor`", nationalList.Sequence, err)
	}

	return nil
}

// sendTrustList sends trustList unless it is in force.
func (r *run) sendTrustList(trustList *list.Document) error {
	if r.nodes.TrustListDigestInForce() != trustList.Digest {
		submit := func(token string) error {
			return r.nodes.submitList(r.ctx, func(n *client.Client) (api.ListAccepted, error) {
				return r.uploadTrustList(n, token, trustList)
			})
		}
		if err := r.asOperatorIfFirst(submit); err != nil {
			return err
		}

		r.Display.Printf("the cluster accepted trust list %d\n", trustList.Number)
	}

	r.Docs.List = trustList
	return nil
}

// asOperatorIfFirst calls submit with an operator's token if the cluster has no list yet, and otherwise with "".
// The key directory's own token stands in for a command that has none, or that of a different role.
func (r *run) asOperatorIfFirst(submit func(token string) error) error {
	if !r.nodes.TrustListDigestInForce().IsZero() {
		return submit("")
	}

	token, err := r.nodes.ReadToken()
	if err != nil {
		err = fmt.Errorf("a cluster accepts its first trust list only from an operator: %w", err)
	} else if err = submit(token); !isAccessDenied(err) {
		return err
	}

	if r.nodes.ReadKeyDirToken != nil {
		if ownToken, readErr := r.nodes.ReadKeyDirToken(); readErr == nil && ownToken != "" && ownToken != token {
			return submit(ownToken)
		}
	}

	return err
}

func isAccessDenied(err error) bool {
	problem, isProblem := errors.AsType[*client.ProblemError](err)
	return isProblem && (problem.Status == http.StatusUnauthorized || problem.Status == http.StatusForbidden)
}

// uploadTrustList sends trustList and shows the progress. --wait does not apply while the node is
// working on the list.
func (r *run) uploadTrustList(n *client.Client, token string, trustList *list.Document) (api.ListAccepted, error) {
	ctx, stop := r.Display.ShowTransfer(r.ctx, Transfer{
		Name:       phrase.New("sending trust list %d", trustList.Number),
		TotalBytes: len(trustList.Raw),
		Afterwards: phrase.New("waiting for the cluster to check trust list %d", trustList.Number),
	})
	defer stop()

	return n.PublishFirstTrustList(ctx, token, trustList.Raw)
}
