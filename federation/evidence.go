package federation

import (
	"context"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// fetchEquivocationProofs fetches the proofs that a peer announces by sending two heads of one
// epoch. A proof can show more than the heads do: two leaves at one index, or a contradiction
// between heads older than the stored head.
func (f *fetcher) fetchEquivocationProofs(ctx context.Context, source peer.ID, heads []*head.Document) {
	firstHeads := make(map[trust.Province]*head.Document)
	for _, doc := range heads {
		firstHead := firstHeads[doc.Province]
		if firstHead == nil {
			firstHeads[doc.Province] = doc
			continue
		}

		if firstHead.Epoch != doc.Epoch || firstHead.Digest == doc.Digest || !f.needsProof(doc) {
			continue
		}

		if err := f.fetchProof(ctx, source, doc); err != nil {
			f.log.Info("proof of equivocation not accepted", "peer", source, "province", doc.Province, "error", err)
		}
	}
}

// needsProof reports whether a proof about doc's epoch is needed. A head of that epoch must be
// stored first, because no head is accepted after the proof.
func (f *fetcher) needsProof(doc *head.Document) bool {
	entry, state := lookupProvince(f.registry, doc.Province)
	return entry != nil && state != nil && !state.IsLocal && state.Equivocation == nil && state.Head != nil &&
		state.Head.Epoch == doc.Epoch && entry.Epoch == doc.Epoch
}

func (f *fetcher) fetchProof(ctx context.Context, source peer.ID, doc *head.Document) error {
	var response wire.EvidenceResponse
	err := f.net.Request(ctx, source, wire.EvidenceProtocol, &wire.EvidenceRequest{
		Province: doc.Province,
		Epoch:    doc.Epoch,
	}, &response)
	if err != nil {
		return err
	}

	if len(response.File) == 0 {
		return fmt.Errorf("asking %s for a proof of equivocation: %w", source, ErrNotHeld)
	}

	f.reporter.countFetchedBytes("evidence", len(response.File))
	proof, err := parseSingleProof(response.File, doc.Province)
	if err != nil {
		f.reporter.blameSourceAndProvince(source, err)
		return err
	}

	if err := f.acceptProof(ctx, proof); refusalCode(err) != trust.Equivocation {
		if _, refused := trust.AsRefusal(err); refused {
			f.reporter.blameSourceAndProvince(source, err)
		}

		return err
	}

	return nil
}

func parseSingleProof(raw []byte, province trust.Province) (evidence.Proof, error) {
	file, err := evidence.Read(raw)
	if err != nil {
		return evidence.Proof{}, err
	}

	if len(file.Proofs) != 1 || file.Proofs[0].Province != province {
		return evidence.Proof{}, trust.Refuse(trust.Malformed,
			"evidence contains %d proofs, expected exactly one about %s", len(file.Proofs), province)
	}

	return file.Proofs[0], nil
}

// acceptProof passes a proof to the registry, which verifies it. On success it records and returns
// the Equivocation refusal that applies to all subsequent heads of the epoch.
func (f *fetcher) acceptProof(ctx context.Context, proof evidence.Proof) error {
	if err := f.registry.AcceptProof(ctx, proof); err != nil {
		return err
	}

	err := trust.Refuse(trust.Equivocation, "%s contradicted itself, as shown by a proof of kind %s",
		proof.Province, proof.Kind)
	f.log.Error("a province contradicted itself", "province", proof.Province, "kind", string(proof.Kind))
	f.reporter.recordError(proof.Province, err)
	return err
}

// isRootMismatch reports whether a fetch failed because the leaves did not match the pinned root or
// because the stored log is not a prefix of the pinned log.
func isRootMismatch(err error) bool {
	var fetchErr *fetchError
	return errors.Is(err, errLogDiverged) ||
		(errors.As(err, &fetchErr) && refusalCode(fetchErr.lastErr) == trust.RootMismatch)
}

// proveLogFork searches for the first leaf at which the log pinned by cand differs from the stored
// log. It requests only single leaves with their paths. If it finds such a leaf, it returns the
// result of acceptProof. It returns nil if one log is a prefix of the other.
func (f *fetcher) proveLogFork(ctx context.Context, cand *headCandidate) error {
	entry, state := lookupProvince(f.registry, cand.head.Province)
	if entry == nil || state == nil || state.Head == nil || state.Equivocation != nil ||
		state.Head.Epoch != cand.head.Epoch {
		return errors.New("there is no stored log to compare with")
	}

	var lastErr error
	for _, source := range f.net.FetchSourcesFor(entry.Code, cand.sender) {
		fork, err := statuslog.FindFork(f.storedLogSide(state.Head), f.remoteLogSide(ctx, source, cand.head))
		if err != nil {
			lastErr = err
			continue
		}

		if fork == nil {
			return nil
		}

		forkEvidence := registry.Evidence{A: state.Head, B: cand.head, Fork: fork}
		return f.acceptProof(ctx, forkEvidence.Proof())
	}

	return lastErr
}

// storedLogSide reads the log that doc pins from the registry.
func (f *fetcher) storedLogSide(doc *head.Document) statuslog.LogSide {
	return statuslog.LogSide{
		Log: doc.Log,
		FetchLeaf: func(index uint64) (statuslog.Inclusion, error) {
			subtree, err := f.registry.Subtree(doc.Province, doc.Log.Size, 0, index, wire.MaxLeavesBytes)
			if err != nil {
				return statuslog.Inclusion{}, err
			}

			if subtree == nil {
				return statuslog.Inclusion{}, fmt.Errorf("reading leaf %d of %s: %w", index, doc.Province, ErrNotHeld)
			}

			return statuslog.Inclusion{Leaf: subtree.Leaves[0], Path: subtree.Path}, nil
		},
	}
}

// remoteLogSide reads the log that doc pins from a peer.
func (f *fetcher) remoteLogSide(ctx context.Context, source peer.ID, doc *head.Document) statuslog.LogSide {
	return statuslog.LogSide{
		Log: doc.Log,
		FetchLeaf: func(index uint64) (statuslog.Inclusion, error) {
			request := &wire.LogRequest{Province: doc.Province, Size: doc.Log.Size, Index: index}
			var response wire.LogResponse
			if err := f.requestData(ctx, source, doc.Province, wire.LogProtocol, request, &response); err != nil {
				return statuslog.Inclusion{}, err
			}

			if len(response.Leaves) != 1 {
				return statuslog.Inclusion{}, fmt.Errorf("asking %s for leaf %d of %s: %w",
					source, index, doc.Province, ErrNotHeld)
			}

			return statuslog.Inclusion{Leaf: response.Leaves[0], Path: response.Path}, nil
		},
	}
}
