package list

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// FindingsVersion versions both the encoding of Findings and the rules of Evaluate.
const FindingsVersion = 1

// Findings are the result of Evaluate as a cluster replicates and stores it. They show which
// anchors count without any signature checks.
type Findings struct {
	_               struct{}     `cbor:",toarray"`
	Version         uint64       // FindingsVersion
	InputDigest     trust.Digest // see the function InputDigest
	ListKeysRevoked bool         // too few of the keys that signed the list are listed
	Counting        uint64       // how many anchors count
	Refused         uint64       // and how many do not
	Outcomes        []byte       // CBOR of outcomes, followed by the index; decoded on first use
}

// The options are constant and valid, so these calls cannot fail.
var (
	encoder, _ = cbor.CoreDetEncOptions().EncMode()
	decoder, _ = cbor.DecOptions{
		IndefLength:      cbor.IndefLengthForbidden,
		TagsMd:           cbor.TagsForbidden,
		MaxNestedLevels:  5,
		MaxArrayElements: 1 << 20,
	}.DecMode()
)

// Find evaluates a list and returns its findings. See Evaluate for the cost.
func Find(d *Document, entry *national.Province, roots []*certs.Certificate) Findings {
	return Evaluate(d, entry, roots).findings(entry)
}

func (e *Evaluated) findings(entry *national.Province) Findings {
	rest := e.List
	rest.Anchors = nil
	text, err := strictjson.Marshal(&rest)
	if err != nil {
		panic(fmt.Sprintf("list: indexing a list: %v", err)) // Read has parsed it
	}

	spans, err := strictjson.ItemSpans(e.envelope.Payload, "anchors")
	if err != nil {
		panic(fmt.Sprintf("list: indexing a list: %v", err)) // Read has parsed it
	}

	o, parsed := e.outcomes()
	return Findings{
		Version:         FindingsVersion,
		InputDigest:     InputDigest(entry, e.roots),
		ListKeysRevoked: e.CheckKeys(entry) != nil,
		Counting:        uint64(len(e.Anchors)),
		Refused:         uint64(len(e.Refused)),
		Outcomes:        bytes.Clone(appendIndex(o.encode(), &e.List, parsed, spans, text)), // without spare capacity
	}
}

// index returns the end of Outcomes that holds the index.
func (f *Findings) index() []byte {
	index, _ := decoder.UnmarshalFirst(f.Outcomes, new(cbor.RawMessage)) // nil after an error, which first use reports
	return index
}

// WithoutIndex returns f without its largest part, which does not depend on the national list.
func (f Findings) WithoutIndex() Findings {
	f.Outcomes = f.Outcomes[:len(f.Outcomes)-len(f.index())]
	return f
}

// WithIndexOf reverses WithoutIndex with earlier findings about the same list. It returns f if that
// has an index.
func (f Findings) WithIndexOf(earlier *Findings) Findings {
	if len(f.index()) == 0 {
		f.Outcomes = slices.Concat(f.Outcomes, earlier.index())
	}

	return f
}

// InputDigest returns a digest of the parts of a national list on which a province's findings
// depend. They stay valid while it is unchanged.
func InputDigest(entry *national.Province, roots []*certs.Certificate) trust.Digest {
	grounds := struct {
		Code        trust.Province
		Keys        []trust.KeyID
		Threshold   int
		Algorithms  []string
		Types       []string
		Authorities []string
		Roots       []trust.Digest
	}{entry.Code, nil, entry.ListThreshold, entry.Algorithms, entry.Types, entry.Authorities, nil}
	for _, k := range entry.ListKeys {
		grounds.Keys = append(grounds.Keys, k.Key.ID())
	}

	for _, root := range roots {
		grounds.Roots = append(grounds.Roots, root.Digest())
	}

	text, err := strictjson.Marshal(grounds)
	if err != nil {
		panic(fmt.Sprintf("list: encoding the grounds of a trust list: %v", err)) // no field can fail
	}

	return sm3.Sum(text)
}

// Check returns nil if f and others agree on every anchor. It ignores the detail texts.
func (f *Findings) Check(others *Findings) error {
	ours, err := f.open()
	if err != nil {
		return err
	}

	theirs, err := others.open()
	if err != nil {
		return err
	}

	for _, t := range []*table{ours, theirs} {
		for i := range t.Refused {
			t.Refused[i].Detail = ""
		}
	}

	switch {
	case f.ListKeysRevoked != others.ListKeysRevoked:
		return fmt.Errorf("listKeysRevoked is %v, want %v", f.ListKeysRevoked, others.ListKeysRevoked)
	case !bytes.Equal(ours.encode(), theirs.encode()):
		return fmt.Errorf("the outcomes differ: %d anchors count and %d do not, want %d and %d",
			f.Counting, f.Refused, others.Counting, others.Refused)
	case !bytes.Equal(f.index(), others.index()):
		return errors.New("the index does not match the list")
	}

	return nil
}
