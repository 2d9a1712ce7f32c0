package wire

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A NationalRequest asks for the national lists starting at a number, or for the rival of a fork.
type NationalRequest struct {
	_     struct{} `cbor:",toarray"`
	From  uint64
	Rival trust.Digest // if not zero, the response has only that list
}

func (*NationalRequest) limit() int { return 64 }

func (m *NationalRequest) check() error { return checkIntegers(m.From) }

// A NationalResponse contains as many consecutive lists as fit, or none if the peer lacks the first.
type NationalResponse struct {
	_     struct{} `cbor:",toarray"`
	Lists [][]byte
}

func (*NationalResponse) limit() int { return ChainBytes + MaxElements*5 + overhead }

func (m *NationalResponse) check() error {
	return checkItems("national list", m.Lists, national.MaxBytes)
}

// A ListRequest asks for one trust list.
type ListRequest struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Digest   trust.Digest
}

func (*ListRequest) limit() int { return 64 }

func (m *ListRequest) check() error { return checkProvince(m.Province) }

// A ListResponse contains the list's envelope, or nothing if the peer lacks it.
type ListResponse struct {
	_    struct{} `cbor:",toarray"`
	List []byte
}

func (*ListResponse) limit() int { return list.MaxBytes + overhead }

func (*ListResponse) check() error {
	return nil
}

// A LogRequest asks for the leaves [Index·2^Level, (Index+1)·2^Level) of a province's log, and for
// their inclusion path in the tree of the first Size leaves.
type LogRequest struct {
	_            struct{} `cbor:",toarray"`
	Province     trust.Province
	Size         uint64
	Level, Index uint64
}

func (*LogRequest) limit() int { return 64 }

func (m *LogRequest) check() error {
	if err := checkIntegers(m.Size, m.Index); err != nil {
		return err
	}

	if m.Level > MaxLevel || m.Index >= m.Size>>m.Level {
		return trust.Refuse(
			trust.Malformed,
			"subtree %d of level %d in a log of %d leaves, want one within, of level %d at most",
			m.Index, m.Level, m.Size, MaxLevel,
		)
	}

	return checkProvince(m.Province)
}

// A LogResponse contains the requested subtree, or its largest leading subtree that fits, with the
// inclusion path. It is empty if the peer lacks the leaves.
type LogResponse struct {
	_      struct{} `cbor:",toarray"`
	Level  uint64
	Leaves [][]byte
	Path   []trust.Digest
}

func (*LogResponse) limit() int {
	return LeavesBytes + MaxElements*5 + maxPath*(trust.HashSize+2) + overhead
}

func (m *LogResponse) check() error {
	if len(m.Leaves) == 0 {
		if m.Level != 0 || len(m.Path) != 0 {
			return trust.Refuse(trust.Malformed, "response without leaves has level %d and a path of %d hashes",
				m.Level, len(m.Path))
		}

		return nil
	}

	if m.Level > MaxLevel || len(m.Leaves) != 1<<m.Level {
		return trust.Refuse(trust.Malformed, "%d leaves in a subtree of level %d", len(m.Leaves), m.Level)
	}

	if len(m.Path) > maxPath {
		return trust.Refuse(trust.Malformed, "path of %d hashes, want at most %d", len(m.Path), maxPath)
	}

	return checkItems("leaf", m.Leaves, maxLeaf)
}

// maxEvidence bounds a file with one proof: two leaves of the largest size, two heads and two
// paths, in base64.
const maxEvidence = 3 << 20

// An EvidenceRequest asks for the proof that a province contradicted itself in an epoch.
type EvidenceRequest struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Epoch    uint64
}

func (*EvidenceRequest) limit() int { return 64 }

func (m *EvidenceRequest) check() error {
	if err := checkIntegers(m.Epoch); err != nil {
		return err
	}

	return checkProvince(m.Province)
}

// An EvidenceResponse contains an evidence file with that proof. File is empty if the peer has none.
type EvidenceResponse struct {
	_    struct{} `cbor:",toarray"`
	File []byte
}

func (*EvidenceResponse) limit() int { return maxEvidence + overhead }

func (*EvidenceResponse) check() error { return nil }

// A SubjectKeyRequest asks for a province's subject key by its SM3.
type SubjectKeyRequest struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Digest   trust.Digest
}

func (*SubjectKeyRequest) limit() int { return 64 }

func (m *SubjectKeyRequest) check() error {
	if m.Digest.IsZero() {
		return trust.Refuse(trust.Malformed, "digest of a subject key is all zero")
	}

	return checkProvince(m.Province)
}

// A SubjectKeyResponse contains the key. It is empty if the peer lacks the key or the province's
// trust list does not name it.
type SubjectKeyResponse struct {
	_   struct{} `cbor:",toarray"`
	Key []byte
}

func (*SubjectKeyResponse) limit() int { return 64 }

func (m *SubjectKeyResponse) check() error {
	if n := len(m.Key); n != 0 && n != statuslog.SubjectKeySize {
		return trust.Refuse(trust.Malformed, "subject key of %d bytes, want %d", n, statuslog.SubjectKeySize)
	}

	return nil
}
