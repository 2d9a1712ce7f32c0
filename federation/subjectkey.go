package federation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// subjectKeyConversation hands the subject keys of provinces to admitted peers. Like every conversation it runs over an
// encrypted channel whose other end has proved a peer id that the lists bind to an admitted province.
var subjectKeyConversation = conversation{"/hutong/subject-key/1", 10 * time.Second, 4 * time.Second, 2, 8}

// subjectKeySources bounds how many peers are asked for one key at a time.
const subjectKeySources = 8

// A subjectKeyRequest asks for the subject key of a province with that SM3.
type subjectKeyRequest struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Digest   trust.Digest
}

func (*subjectKeyRequest) limit() int { return 64 }

func (m *subjectKeyRequest) check() error {
	if m.Digest.IsZero() {
		return trust.Refuse(trust.Malformed, "digest of a subject key is all zero")
	}
	return checkProvince(m.Province)
}

// A subjectKeyAnswer holds the key asked for; empty: not held, or not one that the province's list names.
type subjectKeyAnswer struct {
	_   struct{} `cbor:",toarray"`
	Key []byte
}

func (*subjectKeyAnswer) limit() int { return 64 }

func (m *subjectKeyAnswer) check() error {
	if n := len(m.Key); n != 0 && n != statuslog.SubjectKeySize {
		return trust.Refuse(trust.Malformed, "subject key of %d bytes, want %d", n, statuslog.SubjectKeySize)
	}
	return nil
}

// SubjectKey fetches the subject key of a province with that SM3: from the province's own peers, else from the own
// cluster's, else from others, some at most. What does not have the SM3 is not taken. The error is ErrNotHeld when nobody
// who answered has it.
func (n *Node) SubjectKey(ctx context.Context, code trust.Province, digest trust.Digest) (*statuslog.SubjectKey, error) {
	err := fmt.Errorf("fetching the subject key of %s: %w", code, ErrNotHeld)
	for _, id := range n.subjectKeySources(code) {
		key, failure := n.subjectKeyFrom(ctx, id, code, digest)
		switch {
		case key != nil:
			return key, nil
		case failure != nil:
			err = fmt.Errorf("fetching the subject key of %s: %w", code, failure)
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil, err
}

func (n *Node) subjectKeyFrom(ctx context.Context, id peer.ID, code trust.Province, digest trust.Digest) (*statuslog.SubjectKey, error) {
	var answer subjectKeyAnswer
	if err := n.ask(ctx, id, subjectKeyConversation, &subjectKeyRequest{Province: code, Digest: digest}, &answer); err != nil {
		return nil, err
	}
	if len(answer.Key) == 0 {
		return nil, nil
	}
	key, err := statuslog.ReadSubjectKey(answer.Key)
	if err == nil && key.Digest() != digest {
		err = trust.Refuse(trust.Contradiction, "the key that peer %s gave does not have the SM3 %s, which the trust list names", id, digest.Short())
	}
	if err != nil {
		n.metrics.refuse(code, trust.Contradiction)
		return nil, err
	}
	return key, nil
}

// subjectKeySources returns whom to ask for a key of a province, in this order.
func (n *Node) subjectKeySources(code trust.Province) []peer.ID {
	a := n.gate.current.Load()
	ids := n.peersOf(code)
	add := func(more []peer.ID) {
		for _, id := range more {
			if !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	for _, other := range a.targets {
		if other != code && len(ids) < subjectKeySources {
			add(slices.DeleteFunc(n.peersOf(other), func(id peer.ID) bool { return !n.connected(id) }))
		}
	}
	return ids[:min(len(ids), subjectKeySources)]
}

// serveSubjectKey hands out keys that the adopted list of the province names, and nothing else that this node may hold.
func (n *Node) serveSubjectKey(_ context.Context, _ caller, s network.Stream) error {
	var request subjectKeyRequest
	if err := readFrame(s, s.Scope(), &request); err != nil {
		return err
	}
	var answer subjectKeyAnswer
	p := n.view().Provinces[request.Province]
	if n.cfg.SubjectKeys != nil && p != nil && p.List != nil && slices.Contains(p.List.SubjectKeys(), request.Digest) {
		if key := n.cfg.SubjectKeys.SubjectKey(request.Digest); key != nil {
			answer.Key = key.Bytes()
		}
	}
	return writeFrame(s, &answer)
}
