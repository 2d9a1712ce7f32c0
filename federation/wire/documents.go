package wire

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A NationalRequest asks for the national lists starting at a number, or for the rival of a fork.
type NationalRequest struct {
	_     struct{} `cbor:",toarray"`
	From  uint64
	Rival trust.Digest // if not zero, the response has only that list
}

func (*NationalRequest) maxSize() int { return 64 }

func (r *NationalRequest) validate() error { return checkIntegerRange(r.From) }

// A NationalResponse contains as many consecutive lists as fit, or none if the peer does not have
// the first list.
type NationalResponse struct {
	_     struct{} `cbor:",toarray"`
	Lists [][]byte
}

func (*NationalResponse) maxSize() int { return MaxChainBytes + MaxElements*5 + cborOverhead }

func (r *NationalResponse) validate() error {
	return checkItemSizes("national list", r.Lists, national.MaxBytes)
}

// A ListRequest asks for one trust list, as a patch of a list that the requester has.
type ListRequest struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Digest   trust.Digest
	Base     trust.Digest // zero if the requester has no list of the province
}

func (*ListRequest) maxSize() int { return 96 }

func (r *ListRequest) validate() error { return checkProvince(r.Province) }

// A ListResponse contains a patch in the format of package listpatch, or nothing if the peer does
// not have the list.
type ListResponse struct {
	_     struct{} `cbor:",toarray"`
	Patch []byte
}

func (*ListResponse) maxSize() int { return maxListResponseBytes }

func (*ListResponse) validate() error { return nil }

// A LogRequest asks for the leaves [Index·2^Level, (Index+1)·2^Level) of a province's log, and for
// their inclusion path in the tree of the first Size leaves.
type LogRequest struct {
	_            struct{} `cbor:",toarray"`
	Province     trust.Province
	Size         uint64
	Level, Index uint64
}

func (*LogRequest) maxSize() int { return 64 }

func (r *LogRequest) validate() error {
	if err := checkIntegerRange(r.Size, r.Index); err != nil {
		return err
	}

	if r.Level > MaxLevel || r.Index >= r.Size>>r.Level {
		return trust.Refuse(trust.Malformed,
			"invalid subtree %d of level %d in a log of %d leaves: must lie within the log and have a level of at most %d",
			r.Index, r.Level, r.Size, MaxLevel)
	}

	return checkProvince(r.Province)
}

// A LogResponse contains the requested subtree, or its largest leading subtree that fits, with the
// inclusion path. It is empty if the peer does not have the leaves.
type LogResponse struct {
	_      struct{} `cbor:",toarray"`
	Level  uint64
	Leaves [][]byte
	Path   []trust.Digest
}

func (*LogResponse) maxSize() int {
	return MaxLeavesBytes + MaxElements*5 + maxPathLen*(trust.HashSize+2) + cborOverhead
}

func (r *LogResponse) validate() error {
	if len(r.Leaves) == 0 {
		if r.Level != 0 || len(r.Path) != 0 {
			return trust.Refuse(trust.Malformed,
				"a response without leaves must be empty, but has level %d and a path of %d hashes",
				r.Level, len(r.Path))
		}

		return nil
	}

	if r.Level > MaxLevel || len(r.Leaves) != 1<<r.Level {
		return trust.Refuse(trust.Malformed, "leaf count %d does not match subtree level %d", len(r.Leaves), r.Level)
	}

	if len(r.Path) > maxPathLen {
		return trust.Refuse(trust.Malformed, "inclusion path has %d hashes, must have at most %d",
			len(r.Path), maxPathLen)
	}

	return checkItemSizes("leaf", r.Leaves, maxLeafBytes)
}

// maxEvidenceBytes bounds a file with one proof: two leaves of the largest size, two heads and two
// paths, in base64.
const maxEvidenceBytes = 3 << 20

// An EvidenceRequest asks for the proof that a province contradicted itself in an epoch.
type EvidenceRequest struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Epoch    uint64
}

func (*EvidenceRequest) maxSize() int { return 64 }

func (r *EvidenceRequest) validate() error {
	if err := checkIntegerRange(r.Epoch); err != nil {
		return err
	}

	return checkProvince(r.Province)
}

// An EvidenceResponse contains an evidence file with that proof. File is empty if the peer has none.
type EvidenceResponse struct {
	_    struct{} `cbor:",toarray"`
	File []byte
}

func (*EvidenceResponse) maxSize() int { return maxEvidenceBytes + cborOverhead }

func (*EvidenceResponse) validate() error { return nil }

// A SubjectKeyRequest asks for a province's subject key by its SM3 digest.
type SubjectKeyRequest struct {
	_        struct{} `cbor:",toarray"`
	Province trust.Province
	Digest   trust.Digest
}

func (*SubjectKeyRequest) maxSize() int { return 64 }

func (r *SubjectKeyRequest) validate() error {
	if r.Digest.IsZero() {
		return trust.Refuse(trust.Malformed, "subject key digest must not be all zeros")
	}

	return checkProvince(r.Province)
}

// A SubjectKeyResponse contains the key. It is empty if the peer does not have the key or the
// province's trust list does not name it.
type SubjectKeyResponse struct {
	_   struct{} `cbor:",toarray"`
	Key []byte
}

func (*SubjectKeyResponse) maxSize() int { return 64 }

func (r *SubjectKeyResponse) validate() error {
	if n := len(r.Key); n != 0 && n != statuslog.SubjectKeySize {
		return trust.Refuse(trust.Malformed, "subject key is %d bytes, must be %d", n, statuslog.SubjectKeySize)
	}

	return nil
}
