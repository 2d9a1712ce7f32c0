package authority

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/workers"
)

// readLog brings the copy of the authority's events up to date, with the first of its tokens that the node
// accepts. If there is more than a page to read, it moves j to the workers for long work.
func (a *Authority) readLog(ctx context.Context, j *workers.Job) error {
	hasMore := false
	err := a.session.TryTokens(func() (err error) {
		_, hasMore, err = a.readLogPage(ctx)
		return err
	})
	if err != nil || !hasMore {
		return err
	}

	j.MoveTo(a.longWorkKind())
	_, err = a.refreshLogCopy(ctx)
	return err
}

// refreshLogCopy reads the rest of the log with the token that is in use. It reports whether the copy has changed.
func (a *Authority) refreshLogCopy(ctx context.Context) (hasChanged bool, _ error) {
	for {
		hasPageChanged, hasMore, err := a.readLogPage(ctx)
		hasChanged = hasChanged || hasPageChanged
		if err != nil || !hasMore {
			return hasChanged, err
		}
	}
}

// readLogPage adds the next page to the copy of the log, and loads the authority's details if they are missing or
// outdated. It reports whether the copy has changed, and whether another page follows.
func (a *Authority) readLogPage(ctx context.Context) (hasChanged, hasMore bool, _ error) {
	page, err := a.session.ReadLog(ctx, a.store.Cursor)
	if err != nil {
		return false, false, err
	}

	a.recordLogRead()

	// After a restore of the cluster, the log starts again, and the details may have changed too.
	isReset := page.Reset != ""
	if a.info == nil || a.info.TrustList != page.TrustList || isReset {
		if err := a.loadInfo(ctx); err != nil {
			return false, false, err
		}
	}

	if err := a.storeLogPage(page); err != nil {
		return false, false, err
	}

	hasChanged = isReset || len(page.Batches) > 0
	if hasChanged && a.hold != nil { // an officer may have reinstated a held licence
		a.agenda.needsReconcile = true
	}

	return hasChanged, page.More, nil
}

// recordLogRead notes that the log has just been read. The stored rows may now be older than the log, so the
// authority may send only once it has stored a snapshot that begins later.
func (a *Authority) recordLogRead() {
	a.agenda.logReadID = a.shared.lastLogReadID.Add(1)
	a.table.minIDToSend = a.shared.NextSnapshotID()
}

// storeLogPage stores a page. If the page changes the log's past, the comparisons with the old log are discarded,
// even if the page cannot be stored.
func (a *Authority) storeLogPage(page *api.AuthorityBatchPage) error {
	if page.Reset != "" && page.Reset != api.ResetStart {
		a.log.Warn("the history of the status log has changed; reading the log again", "cause", page.Reset)
	}

	outdatesComparisons, err := a.store.StoreLogPage(page)
	if outdatesComparisons {
		a.discardComparisons()
	}

	return err
}

// loadInfo fetches the authority's details under the trust list in force.
func (a *Authority) loadInfo(ctx context.Context) error {
	info, err := a.session.LoadAuthority(ctx, a.folder.NewSignerRecorder())
	if err != nil {
		return err
	}

	if err := a.checkInfo(info); err != nil {
		return err
	}

	a.info = info
	a.agenda.needsReconcile = true // the coverage may have changed
	a.store.Authority = qualifiedName(info)
	a.store.SetTerms(info.Terms())
	return nil
}

func qualifiedName(info *remote.Authority) string {
	return string(info.Province) + " " + info.Authority
}

// checkInfo returns an error if this connector must not send for the token's authority.
func (a *Authority) checkInfo(info *remote.Authority) error {
	switch {
	case a.store.Authority != "" && a.store.Authority != qualifiedName(info):
		return fmt.Errorf("%s belongs to the authority %s, but the token belongs to %s",
			a.folder.Dir(), a.store.Authority, qualifiedName(info))
	case len(info.Anchors) == 0:
		return fmt.Errorf("the trust list has no anchor for the authority %s", info.Authority)
	case !info.Operated:
		return a.shared.CheckSelfSigning(info.Authority)
	}

	return nil
}
