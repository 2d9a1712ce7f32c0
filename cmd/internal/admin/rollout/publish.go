package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Options describe one publication.
type Options struct {
	Display Display
	Signer  Signer
	// OpenNodes opens the nodes, which the publication then closes. It is not called with OutFile.
	OpenNodes func() (*Nodes, error)

	// BeforeSigningList, if set, is called once the signer has confirmed a trust list, and may add to the
	// draft of the settings. The list is then published before the settings instead of after them, so that
	// a signer who declines it has signed nothing. The caller must have shown what it will add: if the
	// settings have no other changes, the signer is not asked again.
	BeforeSigningList func() error

	OutFile      string // write the signed documents to this file instead of sending them
	KeyFile      string // the list key; if empty, the keys in the key directory
	LifetimeDays int    // of a new trust list

	Renew                bool // sign an unchanged trust list even if there is other work
	ShowAllChanges       bool // preview every change instead of a summary
	SettingsOnly         bool // sign the settings even if they are unchanged, and no trust list
	OverwriteSettings    bool // replace the newer settings of another copy of the key directory
	AllowUninstalledKeys bool // publish a key that a node does not have yet
}

// A run holds the state of one publication. A failure to publish the settings does not block the
// trust list, or vice versa, because either may remove a stolen key or token.
type run struct {
	Options
	Report

	ctx               context.Context
	province          *province.Province // nil if a file is published
	nodes             *Nodes             // nil with OutFile
	listInForce       *list.Document     // on the nodes when the run began
	hadNonRenewalWork bool
	// areSettingsConfirmed is set if all changes to the settings come from BeforeSigningList.
	areSettingsConfirmed bool
}

// Publish signs what has changed in the draft of p, or else a renewal of the trust list, and sends
// it to the nodes or writes it to opts.OutFile. It also writes the bundles that the nodes need. The
// caller must hold the lock of the key directory.
//
// An error means that the publication was refused as a whole, not confirmed, or interrupted.
// Otherwise the report says whether the draft is in force, and what failed or remains to be done.
func Publish(ctx context.Context, p *province.Province, opts Options) (*Report, error) {
	if p.NationalList == nil {
		return nil, province.ErrNoNationalList
	}

	r := &run{Options: opts, ctx: ctx, province: p}
	if opts.OutFile != "" {
		return r.finish(r.publishToFile())
	}

	return r.finish(r.publishToNodes())
}

// finish returns the result of a run that has ended with err.
func (r *run) finish(err error) (*Report, error) {
	if err != nil {
		return nil, err
	}

	if err := r.ctx.Err(); err != nil {
		return nil, err
	}

	r.SetSummary()
	return &r.Report, nil
}

// connect opens the nodes and fetches their state. If it returns true, the caller must close the
// nodes. If no node responds, it records why.
func (r *run) connect(provinceCode trust.Province) (isConnected bool, err error) {
	if r.nodes, err = r.OpenNodes(); err != nil {
		return false, err
	}

	r.nodes.Province = provinceCode
	if r.nodes.RefreshStates(r.ctx) == nil {
		return true, nil
	}

	r.nodes.Close()
	r.CompareNodesAndPeers(r.nodes)
	if r.province != nil {
		r.AddFailure(ErrNotConfirmed,
			"nothing was signed; on an offline machine, use `hutong province publish --out FILE`")
	}

	return false, nil
}

func (r *run) publishToNodes() error {
	if isConnected, err := r.connect(r.province.Code); !isConnected {
		return err
	}

	defer r.nodes.Close()

	if r.nodes.IsAwaitingMove(r.province) {
		return r.publishBeforeMove()
	}

	r.AddError(r.nodes.ImportNationalLists(r.ctx, r.province))
	lastList := r.province.TrustList.LastPublished()
	listInForce, err := r.nodes.FetchTrustList(r.ctx, r.nodes.TrustListDigestInForce(), lastList)
	if err != nil {
		return err
	}

	r.listInForce = listInForce
	if IsKeyDirOutdated(r.province, listInForce) {
		return ListBehindError(listInForce)
	}

	if err := r.province.TrustList.RecordConfirmed(listInForce); err != nil {
		return err
	}

	// Settings alone may still be published, because they may remove a stolen token.
	dataLossErr := r.nodes.checkHasMovedData(r.province)
	if dataLossErr == nil {
		dataLossErr = r.nodes.CheckNoDataLoss(
			r.province.TrustList.HasPublishedInEpoch(),
			r.province.TrustList.IsLastListConfirmed(),
		)
	}

	if dataLossErr != nil && !r.SettingsOnly {
		return dataLossErr
	}

	r.hadNonRenewalWork = r.hasBundlesToWrite()
	err = r.runSteps(func() error {
		r.AddError(r.sendNationalList(r.province.NationalList))
		if dataLossErr != nil {
			return dataLossErr
		}

		return r.publishTrustList()
	})
	if err != nil {
		return err
	}

	return r.awaitConfirmation()
}

// runSteps publishes the settings and calls publishLists, each as in runStep.
func (r *run) runSteps(publishLists func() error) error {
	steps := []func() error{r.publishSettings, publishLists}
	if r.BeforeSigningList != nil {
		slices.Reverse(steps)
	}

	for _, step := range steps {
		if err := r.runStep(step); err != nil {
			return err
		}
	}

	return nil
}

// awaitConfirmation waits for the nodes, reports on each, and writes the bundles that they need.
func (r *run) awaitConfirmation() error {
	r.nodes.waitForDocs(r.ctx, r.Docs)
	r.CompareNodesAndPeers(r.nodes)
	if r.Docs.Settings != nil {
		r.RecordRemovedAccessEntries(r.nodes)
	}

	if r.province == nil || r.ctx.Err() != nil {
		return nil
	}

	// The bundles come last, so that they contain the new settings and cannot delay an urgent list.
	if err := r.writeBundles(); err != nil {
		r.AddError(fmt.Errorf("writing the bundles: %w; fix the problem, then run `hutong province pack`", err))
	}

	r.RecordBundles(r.Display, r.province, r.nodes)
	return nil
}

// IsKeyDirOutdated reports whether p is out of date because another copy of the key directory has
// published listInForce. After a compromise it returns false, because that list may be the
// attacker's.
func IsKeyDirOutdated(p *province.Province, listInForce *list.Document) bool {
	return p.TrustList.PinnedListDigest().IsZero() && p.TrustList.IsBehind(listInForce)
}

// ListBehindError returns the refusal for a key directory for which IsKeyDirOutdated is true.
func ListBehindError(listInForce *list.Document) error {
	return trust.Refuse(trust.Rollback,
		"the nodes have trust list %d (%s), which this key directory did not publish; use the directory that did, or adopt the list with `hutong province discard --restore`",
		listInForce.Number, listInForce.Digest.Short())
}

// A signingDeclinedError means that the signer did not confirm. It ends the publication.
type signingDeclinedError struct{ error }

// runStep runs one part of the publication, and records its failure. It returns an error only after
// an interruption, or if the signer did not confirm and there is nothing to report.
func (r *run) runStep(step func() error) error {
	err := step()
	if declinedErr, ok := errors.AsType[signingDeclinedError](err); ok {
		if len(r.Changes) == 0 && len(r.Problems) == 0 {
			return declinedErr.error
		}

		err = errors.New("signing was not confirmed; run `hutong province publish` again, at a terminal or with --yes")
	}

	r.AddError(err)
	return r.ctx.Err()
}
