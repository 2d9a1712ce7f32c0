package pack

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A binaryList is the envelope of a trust list with the base64 encoding removed, because base64
// hides repetitions from a compressor.
type binaryList struct {
	_          struct{} `cbor:",toarray"`
	Payload    []byte
	Signatures []binarySignature
}

type binarySignature struct {
	_     struct{} `cbor:",toarray"`
	KeyID string
	Sig   []byte
}

// MarshalListPart compresses the envelope of a trust list into a part of about a fifth of the size.
// It takes about 20 ms per MB.
func MarshalListPart(raw []byte) ([]byte, error) {
	envelope, err := dsse.Parse(raw, list.MaxBytes)
	if err != nil {
		return nil, err
	}

	binaryEnvelope := binaryList{Payload: envelope.Payload}
	for _, s := range envelope.Signatures {
		binaryEnvelope.Signatures = append(binaryEnvelope.Signatures, binarySignature{KeyID: s.KeyID, Sig: s.Sig})
	}

	rawCBOR, err := encode(binaryEnvelope)
	if err != nil {
		return nil, err
	}

	var part bytes.Buffer
	w, _ := flate.NewWriter(&part, flate.DefaultCompression) // the level is valid
	_, err = w.Write(rawCBOR)
	err = errors.Join(err, w.Close())
	return part.Bytes(), err
}

// readListPart reverses MarshalListPart.
func readListPart(part []byte) ([]byte, error) {
	rawCBOR, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(part)), list.MaxBytes))
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "offline pack: %v", err)
	}

	var l binaryList
	if err := decode(rawCBOR, &l); err != nil {
		return nil, err
	}

	envelope := dsse.Envelope{PayloadType: list.PayloadType, Payload: l.Payload}
	for _, s := range l.Signatures {
		envelope.Signatures = append(envelope.Signatures, dsse.Signature{KeyID: s.KeyID, Sig: s.Sig})
	}

	raw, err := envelope.Marshal()
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "offline pack: %v", err)
	}

	return raw, nil
}

// A listIndex records what a device found when it verified a trust list. It lets the device open a
// pack and search all provinces without reading their lists. An index never comes from a node,
// which could otherwise add an issuer. It is stored as CBOR followed by a CRC-32.
type listIndex struct {
	_        struct{} `cbor:",toarray"`
	Name     trust.Digest
	Summary  list.Summary
	Findings list.Findings
}

// indexName returns the name under which an index is stored: a digest of everything that the index
// depends on. A node cannot plant an index, because the only part with this digest is the input of
// this hash.
func indexName(listRef PartRef, nationalEntry *national.Province, nationalList *national.Document) trust.Digest {
	inputDigest := list.InputDigest(nationalEntry, nationalList.Roots)
	return sm3.Sum(
		[]byte("index"),
		[]byte{list.FindingsVersion},
		listRef.Digest[:],
		inputDigest[:],
		binary.BigEndian.AppendUint64(nil, nationalEntry.Epoch),
	)
}

// loadOrBuildIndex returns the index of a list part. If the stored index is missing or corrupt, it
// verifies the list and stores a new index.
func (p *Pack) loadOrBuildIndex(listRef PartRef, nationalEntry *national.Province) (*listIndex, error) {
	name := indexName(listRef, nationalEntry, p.nationalList)
	rawIndex, err := p.store.Get(name)
	if index := readIndex(rawIndex); err == nil && index != nil && index.Name == name {
		return index, nil
	}

	rawList, err := loadPart(p.store, listRef, readListPart)
	if err != nil {
		return nil, err
	}

	trustList, err := list.Read(rawList)
	if err != nil {
		return nil, err
	}

	if err := trustList.CheckSigned(nationalEntry); err != nil {
		return nil, err
	}

	index := &listIndex{
		Name:     name,
		Summary:  *trustList.Summary(),
		Findings: list.ComputeFindingsLazily(trustList, nationalEntry, p.nationalList.Roots),
	}
	if rawIndex, err = encode(index); err != nil {
		return nil, err
	}

	return index, p.store.Put(name, binary.BigEndian.AppendUint32(rawIndex, crc32.ChecksumIEEE(rawIndex)))
}

// readIndex parses a stored index. It returns nil unless the index is intact.
func readIndex(raw []byte) *listIndex {
	index := new(listIndex)
	checksumOffset := len(raw) - crc32.Size
	if checksumOffset < 0 ||
		binary.BigEndian.Uint32(raw[checksumOffset:]) != crc32.ChecksumIEEE(raw[:checksumOffset]) ||
		decode(raw[:checksumOffset], index) != nil {
		return nil
	}

	return index
}

// lazyTrustList returns the trust list of state. The list's part is not read until an anchor is
// needed.
func (p *Pack) lazyTrustList(state *provinceState) *list.Indexed {
	source := list.Source{Read: func() ([]byte, error) { return loadPart(p.store, state.TrustList, readListPart) }}
	return list.NewIndexed(source, &state.listIndex.Summary, &state.listIndex.Findings, p.nationalList.Roots)
}
