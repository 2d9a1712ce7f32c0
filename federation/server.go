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
	own      trust.Province
	registry Registry
	net      *transport.Transport
	keys     registry.SubjectKeys // may be nil
	records  Records              // may be nil
}

func (s *server) national(_ context.Context, _ transport.Caller, q *wire.NationalRequest) (wire.Message, error) {
	if !q.Rival.IsZero() {
		raw, err := s.registry.RivalEnvelope(q.Rival)
		if raw == nil {
			return &wire.NationalResponse{}, err
		}

		return &wire.NationalResponse{Lists: [][]byte{raw}}, nil
	}

	lists, err := s.registry.NationalChain(q.From, wire.ChainBytes)
	return &wire.NationalResponse{Lists: wire.Fit(lists, wire.ChainBytes)}, err
}

func (s *server) list(_ context.Context, from transport.Caller, q *wire.ListRequest) (wire.Message, error) {
	raw, err := s.registry.ListEnvelope(q.Province, q.Digest)
	if err != nil {
		return nil, err
	}

	return &wire.ListResponse{List: raw}, wire.Reserve(from.Scope, len(raw))
}

func (s *server) log(_ context.Context, from transport.Caller, q *wire.LogRequest) (wire.Message, error) {
	if err := wire.Reserve(from.Scope, wire.LeavesBytes); err != nil {
		return nil, err
	}

	subtree, err := s.registry.Subtree(q.Province, q.Size, uint(q.Level), q.Index, wire.LeavesBytes)
	if err != nil || subtree == nil {
		return &wire.LogResponse{}, err
	}

	return &wire.LogResponse{Level: uint64(subtree.Level), Leaves: subtree.Leaves, Path: subtree.Path}, nil
}

func (s *server) evidence(_ context.Context, from transport.Caller, q *wire.EvidenceRequest) (wire.Message, error) {
	held := s.registry.View().Provinces[q.Province]
	if held == nil || held.Equivocation == nil || held.Equivocation.A.Epoch != q.Epoch {
		return &wire.EvidenceResponse{}, nil
	}

	file := evidence.File{Version: evidence.FormatVersion, Proofs: []evidence.Proof{held.Equivocation.Proof()}}
	raw, err := file.Marshal()
	if err != nil {
		return nil, err
	}

	return &wire.EvidenceResponse{File: raw}, wire.Reserve(from.Scope, len(raw))
}

// subjectKey returns a key only if the province's accepted trust list names it. The stream is
// encrypted and the peer is admitted.
func (s *server) subjectKey(_ context.Context, _ transport.Caller, q *wire.SubjectKeyRequest) (wire.Message, error) {
	p := s.registry.View().Provinces[q.Province]
	if s.keys != nil && p != nil && p.List != nil && slices.Contains(p.List.SubjectKeyDigests(), q.Digest) {
		if key := s.keys.SubjectKey(q.Digest); key != nil {
			return &wire.SubjectKeyResponse{Key: key.Bytes()}, nil
		}
	}

	return &wire.SubjectKeyResponse{}, nil
}

// use accepts records of the caller's own verdicts on credentials of the own province.
func (s *server) use(ctx context.Context, from transport.Caller, q *wire.UseRequest) (wire.Message, error) {
	for _, u := range q.Uses {
		if u.Verifier == s.own || !s.net.Admitted().IsPeerOf(from.ID, u.Verifier) {
			return nil, trust.Refuse(trust.ForeignProvince, "record of use from %s, which does not list the peer",
				u.Verifier)
		}

		if u.Home != s.own {
			return nil, trust.Refuse(trust.ForeignProvince, "record of use for %s, which this cluster does not serve",
				u.Home)
		}
	}

	if s.records == nil {
		return &wire.UseResponse{}, nil
	}

	kept, err := s.records.Receive(ctx, q.Uses)
	return &wire.UseResponse{Kept: uint64(kept)}, err
}
