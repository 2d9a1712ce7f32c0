package files

import (
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/federation/listpatch"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// buildPatch returns the file of a patch. It serves only patches from a stored list, or from
// nothing, to a list that a revision names, so that a client cannot invent work for the publisher.
func buildPatch(store Store, revisions []*revision, name mirrorfile.FileName) ([]byte, error) {
	isPublished := slices.ContainsFunc(revisions, func(rev *revision) bool {
		entry := rev.entryFor(name.Province)
		return entry != nil && entry.head.TrustList.Digest == name.Digest
	})
	if !isPublished {
		return nil, ErrMissing
	}

	pair, err := listpatch.LoadPair(store, listpatch.ID{Province: name.Province, Base: name.Base, Target: name.Digest})
	if err != nil {
		return nil, err
	}

	if pair.Target == nil || (pair.Base == nil && !name.Base.IsZero()) {
		return nil, ErrMissing
	}

	return pair.MakePatch()
}

// maxPatchAttempts is how often the transfer of a patch may fail before the whole list is requested.
// A busy upstream is not a reason for that download, but a proxy that rejects all patches is.
const maxPatchAttempts = 3

// fetchList returns the trust list that the head pins, in the form of list.Compress. It prefers a
// patch. The document remains the fallback, because directories have no
// patches, and a patch's name does not cover the list's signatures, which may be replaced.
func (j *syncJob) fetchList(ctx context.Context, storedState *registry.Province) ([]byte, error) {
	id := listpatch.ID{Province: j.province, Target: j.head.TrustList.Digest}
	if storedState.List != nil {
		id.Base = storedState.List.Digest
	}

	// A patch without a base would make the publisher hold several copies of the whole list.
	if _, isLive := j.upstream.source.(liveSource); isLive && !id.Base.IsZero() && id.Base != id.Target {
		compressed, err := j.fetchPatchedList(ctx, id, storedState)
		switch {
		case err == nil:
			return compressed, nil
		case j.isUpstreamSlow || ctx.Err() != nil:
			return nil, err
		case errors.Is(err, ErrMissing):
		case errors.Is(err, errCorrupt) || j.failedPatchCount+1 >= maxPatchAttempts:
			j.cfg.Logger.Warn("cannot use the patch of a trust list; fetching the whole list",
				"upstream", j.String(), "province", j.province, "error", err)
		default:
			j.failedPatchCount++
			return nil, err
		}
	}

	raw, err := fetchDocument(ctx, j, j.TrustList)
	if err != nil {
		return nil, err
	}

	return list.CompressEnvelope(raw)
}

func (j *syncJob) fetchPatchedList(ctx context.Context, id listpatch.ID, stored *registry.Province) ([]byte, error) {
	verify := func(envelope *dsse.Envelope) error { return list.CheckSignatures(envelope, stored.Entry) }
	name := mirrorfile.PatchName(id.Province, id.Base, id.Target)
	return fetchAndParse(ctx, j, name, func(patch []byte) ([]byte, error) {
		return j.patchApplier.Apply(ctx, id, patch, verify)
	})
}
