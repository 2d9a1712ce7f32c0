package federation

import (
	"context"
	"slices"

	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/evidence"
)

// A server responds to requests for stored data. It serves the documents of any province: they are
// signed, so a relay is as good as their author.
type server struct {
	localProvince trust.Province
	registry      Registry
	net           *transport.Transport
	patcher       *listPatcher
	subjectKeys   registry.SubjectKeys // may be nil
	usageRecords  UsageRecordStore     // may be nil
}

func (s *server) handleNationalLists(
	_ context.Context,
	_ transport.Caller,
	req *wire.NationalRequest,
) (wire.Message, error) {
	if !req.Rival.IsZero() {
		raw, err := s.registry.ConflictingListEnvelope(req.Rival)
		if raw == nil {
			return &wire.NationalResponse{}, err
		}

		return &wire.NationalResponse{Lists: [][]byte{raw}}, nil
	}

	lists, err := s.registry.NationalChain(req.From, wire.MaxChainBytes)
	return &wire.NationalResponse{Lists: wire.TruncateItems(lists, wire.MaxChainBytes)}, err
}

// handleTrustList charges the peer for the whole list, because even a tiny patch takes that much
// work.
func (s *server) handleTrustList(
	ctx context.Context,
	caller transport.Caller,
	req *wire.ListRequest,
) (wire.Message, error) {
	patch, err := s.patcher.patchFor(ctx, caller.Province, req)
	if err != nil {
		return nil, err
	}

	s.net.ChargeBytes(caller, patch.listBytes)
	return &wire.ListResponse{Patch: patch.raw}, wire.ReserveMemory(caller.Scope, len(patch.raw))
}

func (s *server) handleLog(_ context.Context, caller transport.Caller, req *wire.LogRequest) (wire.Message, error) {
	if err := wire.ReserveMemory(caller.Scope, wire.MaxLeavesBytes); err != nil {
		return nil, err
	}

	subtree, err := s.registry.Subtree(req.Province, req.Size, uint(req.Level), req.Index, wire.MaxLeavesBytes)
	if err != nil {
		return &wire.LogResponse{}, err
	}

	if subtree == nil {
		return &wire.LogResponse{}, nil // this node does not have the leaves
	}

	return &wire.LogResponse{Level: uint64(subtree.Level), Leaves: subtree.Leaves, Path: subtree.Path}, nil
}

func (s *server) handleEvidence(
	_ context.Context,
	caller transport.Caller,
	req *wire.EvidenceRequest,
) (wire.Message, error) {
	state := s.registry.View().Provinces[req.Province]
	if state == nil || state.Equivocation == nil || state.Equivocation.A.Epoch != req.Epoch {
		return &wire.EvidenceResponse{}, nil
	}

	file := evidence.File{Version: evidence.FormatVersion, Proofs: []evidence.Proof{state.Equivocation.Proof()}}
	raw, err := file.Marshal()
	if err != nil {
		return nil, err
	}

	return &wire.EvidenceResponse{File: raw}, wire.ReserveMemory(caller.Scope, len(raw))
}

// handleSubjectKey returns a key only if the province's accepted trust list names it. The stream is
// encrypted and the peer is admitted.
func (s *server) handleSubjectKey(
	_ context.Context,
	_ transport.Caller,
	req *wire.SubjectKeyRequest,
) (wire.Message, error) {
	state := s.registry.View().Provinces[req.Province]
	if s.subjectKeys != nil && state != nil && state.List != nil &&
		slices.Contains(state.List.SubjectKeyDigests(), req.Digest) {
		if key := s.subjectKeys.SubjectKey(req.Digest); key != nil {
			return &wire.SubjectKeyResponse{Key: key.Bytes()}, nil
		}
	}

	return &wire.SubjectKeyResponse{}, nil
}

// handleUsageRecords accepts records of the caller's own verdicts on credentials of the local
// province.
func (s *server) handleUsageRecords(
	ctx context.Context,
	caller transport.Caller,
	req *wire.UsageRequest,
) (wire.Message, error) {
	for _, record := range req.Records {
		if record.VerifierProvince == s.localProvince ||
			!s.net.AdmittedSet().IsPeerOf(caller.ID, record.VerifierProvince) {
			return nil, trust.Refuse(trust.ForeignProvince,
				"the usage record claims to be from %s, which does not list the sending peer", record.VerifierProvince)
		}

		if record.HomeProvince != s.localProvince {
			return nil, trust.Refuse(trust.ForeignProvince,
				"the usage record is for %s, which this cluster does not serve", record.HomeProvince)
		}
	}

	if s.usageRecords == nil {
		return &wire.UsageResponse{}, nil
	}

	storedCount, err := s.usageRecords.Receive(ctx, req.Records)
	return &wire.UsageResponse{StoredCount: uint64(storedCount)}, err
}
