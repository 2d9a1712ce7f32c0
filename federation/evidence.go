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

// fetchProofs fetches the proofs that a peer announces by sending two heads of one epoch. A proof
// can show more than the heads do: two leaves at one index, or a contradiction between heads older
// than the held one.
func (f *fetcher) fetchProofs(ctx context.Context, source peer.ID, docs []*head.Document) {
	first := make(map[trust.Province]*head.Document)
	for _, doc := range docs {
		other := first[doc.Province]
		if other == nil {
			first[doc.Province] = doc
			continue
		}

		if other.Epoch != doc.Epoch || other.Digest == doc.Digest || !f.wantsProof(doc) {
			continue
		}

		if err := f.fetchProof(ctx, source, doc); err != nil {
			f.log.Info("proof of equivocation not accepted", "peer", source, "province", doc.Province, "error", err)
		}
	}
}

// wantsProof reports whether a proof about doc's epoch is needed. A head of that epoch must be held
// first, because none is accepted after the proof.
func (f *fetcher) wantsProof(doc *head.Document) bool {
	entry, held := lookup(f.registry, doc.Province)
	return entry != nil && held != nil && !held.IsLocal && held.Equivocation == nil && held.Head != nil &&
		held.Head.Epoch == doc.Epoch && entry.Epoch == doc.Epoch
}

func (f *fetcher) fetchProof(ctx context.Context, source peer.ID, doc *head.Document) error {
	var reply wire.EvidenceResponse
	err := f.net.Request(ctx, source, wire.EvidenceProtocol, &wire.EvidenceRequest{
		Province: doc.Province,
		Epoch:    doc.Epoch,
	}, &reply)
	if err != nil {
		return err
	}

	if len(reply.File) == 0 {
		return fmt.Errorf("asking %s for a proof: %w", source, ErrNotHeld)
	}

	f.report.fetched("evidence", len(reply.File))
	proof, err := oneProof(reply.File, doc.Province)
	if err != nil {
		f.report.blameHome(source, err)
		return err
	}

	if err := f.acceptProof(ctx, proof); refusalCode(err) != trust.Equivocation {
		if _, refused := trust.AsRefusal(err); refused {
			f.report.blameHome(source, err)
		}

		return err
	}

	return nil
}

func oneProof(raw []byte, code trust.Province) (evidence.Proof, error) {
	file, err := evidence.Read(raw)
	if err != nil {
		return evidence.Proof{}, err
	}

	if len(file.Proofs) != 1 || file.Proofs[0].Province != code {
		return evidence.Proof{}, trust.Refuse(trust.Malformed, "evidence of %d proofs, want one about %s",
			len(file.Proofs), code)
	}

	return file.Proofs[0], nil
}

// acceptProof passes a proof to the registry, which verifies it. On success it records and returns
// the Equivocation refusal that applies to all further heads of the epoch.
func (f *fetcher) acceptProof(ctx context.Context, proof evidence.Proof) error {
	if err := f.registry.AcceptProof(ctx, proof); err != nil {
		return err
	}

	err := trust.Refuse(trust.Equivocation, "%s contradicted itself, as a proof of kind %s shows",
		proof.Province, proof.Kind)
	f.log.Error("a province contradicted itself", "province", proof.Province, "kind", string(proof.Kind))
	f.report.failed(proof.Province, err)
	return err
}

// rootDiffers reports whether a fetch failed because the leaves did not match the pinned root or
// the held log is not its prefix.
func rootDiffers(err error) bool {
	var fetch *fetchError
	return errors.Is(err, errOtherLog) || (errors.As(err, &fetch) && refusalCode(fetch.last) == trust.RootMismatch)
}

// proveFork searches for the first leaf at which the log pinned by c differs from the held log. It
// requests only single leaves with their paths. If it finds one, it returns the result of
// acceptProof. It returns nil if one log is a prefix of the other.
func (f *fetcher) proveFork(ctx context.Context, c *candidate) error {
	entry, held := lookup(f.registry, c.doc.Province)
	if entry == nil || held == nil || held.Head == nil || held.Equivocation != nil || held.Head.Epoch != c.doc.Epoch {
		return errors.New("there is no held log to compare with")
	}

	var last error
	for _, source := range f.net.Sources(entry.Code, c.source) {
		fork, err := statuslog.FindFork(f.heldLog(held.Head), f.remoteLog(ctx, source, c.doc))
		if err != nil {
			last = err
			continue
		}

		if fork == nil {
			return nil
		}

		found := registry.Evidence{A: held.Head, B: c.doc, Fork: fork}
		return f.acceptProof(ctx, found.Proof())
	}

	return last
}

// heldLog reads the log that doc pins from the registry.
func (f *fetcher) heldLog(doc *head.Document) statuslog.LogSide {
	return statuslog.LogSide{
		Log: doc.Log,
		Leaf: func(index uint64) (statuslog.Inclusion, error) {
			s, err := f.registry.Subtree(doc.Province, doc.Log.Size, 0, index, wire.LeavesBytes)
			if err != nil {
				return statuslog.Inclusion{}, err
			}

			if s == nil {
				return statuslog.Inclusion{}, fmt.Errorf("reading leaf %d of %s: %w", index, doc.Province, ErrNotHeld)
			}

			return statuslog.Inclusion{Leaf: s.Leaves[0], Path: s.Path}, nil
		},
	}
}

// remoteLog reads the log that doc pins from a peer.
func (f *fetcher) remoteLog(ctx context.Context, source peer.ID, doc *head.Document) statuslog.LogSide {
	return statuslog.LogSide{
		Log: doc.Log,
		Leaf: func(index uint64) (statuslog.Inclusion, error) {
			request := &wire.LogRequest{Province: doc.Province, Size: doc.Log.Size, Index: index}
			var reply wire.LogResponse
			if err := f.net.Request(ctx, source, wire.LogProtocol, request, &reply); err != nil {
				return statuslog.Inclusion{}, err
			}

			if len(reply.Leaves) != 1 {
				return statuslog.Inclusion{}, fmt.Errorf("asking %s for leaf %d of %s: %w",
					source, index, doc.Province, ErrNotHeld)
			}

			return statuslog.Inclusion{Leaf: reply.Leaves[0], Path: reply.Path}, nil
		},
	}
}
