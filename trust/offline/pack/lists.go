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

// A binaryList is the envelope of a trust list without its base64, which hides repetitions from a
// compressor.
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

// ListPart returns the part for the envelope of a trust list, which has about a fifth of its size.
// It takes about 20 ms per MB.
func ListPart(raw []byte) ([]byte, error) {
	e, err := dsse.Parse(raw, list.MaxBytes)
	if err != nil {
		return nil, err
	}

	l := binaryList{Payload: e.Payload}
	for _, s := range e.Signatures {
		l.Signatures = append(l.Signatures, binarySignature{KeyID: s.KeyID, Sig: s.Sig})
	}

	plain, err := encode(l)
	if err != nil {
		return nil, err
	}

	var part bytes.Buffer
	w, _ := flate.NewWriter(&part, flate.DefaultCompression) // the level is valid
	_, err = w.Write(plain)
	err = errors.Join(err, w.Close())
	return part.Bytes(), err
}

// readListPart reverses ListPart.
func readListPart(part []byte) ([]byte, error) {
	plain, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(part)), list.MaxBytes))
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "offline pack: %v", err)
	}

	var l binaryList
	if err := decode(plain, &l); err != nil {
		return nil, err
	}

	e := dsse.Envelope{PayloadType: list.PayloadType, Payload: l.Payload}
	for _, s := range l.Signatures {
		e.Signatures = append(e.Signatures, dsse.Signature{KeyID: s.KeyID, Sig: s.Sig})
	}

	raw, err := e.Marshal()
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "offline pack: %v", err)
	}

	return raw, nil
}

// An index is what a device found when it verified a trust list. With it, the device opens a pack
// and searches all provinces without reading their lists. It never comes from a node, which could
// otherwise add an issuer. It is stored as CBOR and a CRC-32.
type index struct {
	_        struct{} `cbor:",toarray"`
	Name     trust.Digest
	Summary  list.Summary
	Findings list.Findings
}

// indexName covers all that an index depends on. A node cannot plant an index: the only part with
// this digest is the input of this hash.
func indexName(part Ref, entry *national.Province, n *national.Document) trust.Digest {
	grounds := list.InputDigest(entry, n.Roots)
	return sm3.Sum(
		[]byte("index"),
		[]byte{list.FindingsVersion},
		part.Digest[:],
		grounds[:],
		binary.BigEndian.AppendUint64(nil, entry.Epoch),
	)
}

// indexOf returns the index of a list part. If the store has none, or a damaged one, it verifies
// the list and stores a new one.
func (v *Verified) indexOf(part Ref, entry *national.Province) (*index, error) {
	name := indexName(part, entry, v.national)
	stored, err := v.store.Get(name)
	if x := readIndex(stored); err == nil && x != nil && x.Name == name {
		return x, nil
	}

	raw, err := load(v.store, part, readListPart)
	if err != nil {
		return nil, err
	}

	d, err := list.Read(raw)
	if err != nil {
		return nil, err
	}

	if err := d.CheckSigned(entry); err != nil {
		return nil, err
	}

	x := &index{Name: name, Summary: *d.Summary(), Findings: list.FindLazily(d, entry, v.national.Roots)}
	if stored, err = encode(x); err != nil {
		return nil, err
	}

	return x, v.store.Put(name, binary.BigEndian.AppendUint32(stored, crc32.ChecksumIEEE(stored)))
}

// readIndex returns nil for anything but an intact index.
func readIndex(stored []byte) *index {
	x := new(index)
	end := len(stored) - crc32.Size
	if end < 0 ||
		binary.BigEndian.Uint32(stored[end:]) != crc32.ChecksumIEEE(stored[:end]) ||
		decode(stored[:end], x) != nil {
		return nil
	}

	return x
}

// hold returns the trust list of p. It reads the part when an anchor is needed.
func (v *Verified) hold(p *province) *list.Indexed {
	source := list.Source{Read: func() ([]byte, error) { return load(v.store, p.List, readListPart) }}
	return list.NewIndexed(source, &p.index.Summary, &p.index.Findings, v.national.Roots)
}
