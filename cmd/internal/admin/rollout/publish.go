package rollout

import (
	"context"
	"errors"
	"fmt"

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

// A run carries out one publication. A failure to publish the settings does not block the trust list,
// or vice versa, because either may remove a stolen key or token.
type run struct {
	Options
	Report
	cluster

	ctx context.Context
}

// A cluster is what a publication has found at the nodes. It is zero with OutFile.
type cluster struct {
	nodes       *Nodes
	listInForce *list.Document // when the run began
	removalsErr error          // why the draft still has entries that were removed on the nodes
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

	r := &run{Options: opts, ctx: ctx}
	if opts.OutFile != "" {
		return r.finish(r.publishToFile(p))
	}

	return r.finish(r.publishToNodes(p))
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
	return false, nil
}

func (r *run) publishToNodes(p *province.Province) error {
	isConnected, err := r.connect(p.Code)
	if err != nil {
		return err
	}

	if !isConnected {
		r.AddFailure(ErrNotConfirmed,
			"nothing was signed; on an offline machine, use `hutong province publish --out FILE`")
		return nil
	}

	defer r.nodes.Close()

	if err := r.updateKeyDir(p); err != nil {
		return err
	}

	if !areListsFirst(p, r.Options, r.nodes) {
		r.removalsErr = r.dropRemovedEntries(p)
	}

	if err := r.planAndExecute(p); err != nil {
		return err
	}

	r.awaitConfirmation()
	if r.ctx.Err() != nil {
		return nil // finish reports it
	}

	// The bundles come last, so that they contain the new settings and cannot delay an urgent list.
	if err := r.writeBundles(p); err != nil {
		r.AddError(fmt.Errorf("writing the bundles: %w; fix the problem, then run `hutong province pack`", err))
	}

	r.RecordBundles(r.Display, p, r.nodes)
	return nil
}

// updateKeyDir fetches the lists that the nodes have, and records them in p. It refuses an outdated
// copy of the key directory.
func (r *run) updateKeyDir(p *province.Province) (err error) {
	if r.nodes.IsAwaitingMove(p) {
		return nil // the nodes have the lists of the former federation
	}

	r.AddError(r.nodes.ImportNationalLists(r.ctx, p))
	r.listInForce, err = r.nodes.FetchTrustList(r.ctx, r.nodes.TrustListDigestInForce(), p.TrustList.LastPublished())
	if err != nil {
		return err
	}

	if IsKeyDirOutdated(p, r.listInForce) {
		return ListBehindError(r.listInForce)
	}

	return p.TrustList.RecordConfirmed(r.listInForce)
}

// planAndExecute decides what p has to publish, and then signs and delivers it.
func (r *run) planAndExecute(p *province.Province) error {
	plan, err := planPublication(p, r.Options, r.cluster)
	if err != nil {
		return err
	}

	if plan.areListsFirst {
		return r.publishListsFirst(p, plan)
	}

	if err := r.recordStep(r.publishSettings(p, plan.settings)); err != nil {
		return err
	}

	if plan.isBeforeMove {
		r.AddPending(
			"the node has not moved yet, so no trust list was published; run `hutong node install BUNDLE` on its machine, and publish again")
		return nil
	}

	return r.recordStep(r.publishLists(p, plan, nil))
}

// publishListsFirst plans the settings after the lists, because BeforeSigningList adds to them.
func (r *run) publishListsFirst(p *province.Province, plan *plan) error {
	var areSettingsConfirmed bool // all their changes come from BeforeSigningList
	err := r.publishLists(p, plan, func() error {
		hadNoChanges := areSettingsUnchanged(p)
		err := r.BeforeSigningList()
		areSettingsConfirmed = hadNoChanges && err == nil
		return err
	})
	if err := r.recordStep(err); err != nil {
		return err
	}

	r.removalsErr = r.dropRemovedEntries(p)
	settings := planSettings(p, r.Options, r.cluster)
	settings.isConfirmed = areSettingsConfirmed
	return r.recordStep(r.publishSettings(p, settings))
}

// awaitConfirmation waits for the nodes, and reports on each.
func (r *run) awaitConfirmation() {
	r.nodes.waitForDocs(r.ctx, r.Docs)
	r.CompareNodesAndPeers(r.nodes)
	if r.Docs.Settings != nil {
		r.RecordRemovedAccessEntries(r.nodes)
	}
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

// recordStep records the result of one part of the publication. It returns an error only after an
// interruption, or if the signer did not confirm and there is nothing to report.
func (r *run) recordStep(err error) error {
	if declinedErr, ok := errors.AsType[signingDeclinedError](err); ok {
		if len(r.Changes) == 0 && len(r.Problems) == 0 {
			return declinedErr.error
		}

		err = errors.New("signing was not confirmed; run `hutong province publish` again, at a terminal or with --yes")
	}

	r.AddError(err)
	return r.ctx.Err()
}
