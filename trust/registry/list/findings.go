package list

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// FindingsVersion versions both the encoding of Findings and the rules of Evaluate.
const FindingsVersion = 1

// Findings are the result of Evaluate as a cluster replicates and stores it. They show which anchors count without any signature
// checks.
type Findings struct {
	_               struct{}     `cbor:",toarray"`
	Version         uint64       // FindingsVersion
	Grounds         trust.Digest // see the function Grounds
	ListKeysRevoked bool         // too few of the keys that signed the list are listed
	Counting        uint64       // how many anchors count
	Refused         uint64       // and how many do not
	Outcomes        []byte       // CBOR of outcomes, decoded on first use of an anchor
}

type outcomes struct {
	_       struct{} `cbor:",toarray"`
	Pinned  bool
	Refused []refusedOutcome // in the order of the list
	// Paths lists the issuer chain of each anchor that counts, as indexes into the list's anchors followed by the national roots.
	Paths [][]uint32
}

type refusedOutcome struct {
	_      struct{} `cbor:",toarray"`
	Anchor uint32
	Code   trust.RefusalCode
	Detail string
}

// Limits of refusal details. Findings are replicated with their list, which an attacker may fill with invalid anchors.
const (
	maxDetail  = 200       // bytes per anchor
	maxDetails = 256 << 10 // bytes in total; further anchors get no detail
)

// The options are constant and valid, so these calls cannot fail.
var (
	encoder, _ = cbor.CoreDetEncOptions().EncMode()
	decoder, _ = cbor.DecOptions{
		IndefLength: cbor.IndefLengthForbidden, TagsMd: cbor.TagsForbidden, MaxNestedLevels: 4, MaxArrayElements: 1 << 20,
	}.DecMode()
)

// Find evaluates a list and returns its findings. See Evaluate for the cost.
func Find(d *Document, entry *national.Province, roots []*certs.Certificate) Findings {
	e := Evaluate(d, entry, roots)
	number := make(map[trust.Digest]uint32, len(d.List.Anchors)+len(roots))
	for i := range d.List.Anchors {
		number[sm3.Sum(d.List.Anchors[i].Certificate)] = uint32(i)
	}
	for i, root := range roots {
		number[root.Digest()] = uint32(len(d.List.Anchors) + i)
	}
	o := outcomes{Pinned: entry.Anchoring == national.Pinned, Paths: make([][]uint32, len(e.Anchors))}
	for i, a := range e.Anchors {
		for _, c := range a.Path[1:] {
			o.Paths[i] = append(o.Paths[i], number[c.Digest()])
		}
	}
	o.Refused = refusedOutcomes(d, e.Refused)
	encoded, err := encoder.Marshal(o)
	if err != nil {
		panic(fmt.Sprintf("list: encoding the outcomes of a list: %v", err)) // no field can fail
	}
	return Findings{
		Version: FindingsVersion, Grounds: Grounds(entry, roots), ListKeysRevoked: d.CheckKeys(entry) != nil,
		Counting: uint64(len(e.Anchors)), Refused: uint64(len(e.Refused)), Outcomes: encoded,
	}
}

func refusedOutcomes(d *Document, refused []RefusedAnchor) []refusedOutcome {
	var all []refusedOutcome
	left, at := maxDetails, 0
	for _, r := range refused {
		for d.List.Anchors[at].ID != r.ID {
			at++
		}
		detail := strings.ToValidUTF8(r.Detail[:min(len(r.Detail), maxDetail)], "")
		if len(detail) > left {
			detail, left = "", 0
		}
		left -= len(detail)
		all = append(all, refusedOutcome{Anchor: uint32(at), Code: r.Code, Detail: detail})
	}
	return all
}

// Grounds returns a digest of the parts of a national list on which a province's findings depend. They stay valid while it is
// unchanged.
func Grounds(entry *national.Province, roots []*certs.Certificate) trust.Digest {
	grounds := struct {
		Code        trust.Province
		Keys        []trust.KeyID
		Threshold   int
		Anchoring   national.Anchoring
		Algorithms  []string
		Types       []string
		Authorities []string
		Roots       []trust.Digest
	}{entry.Code, nil, entry.ListThreshold, entry.Anchoring, entry.Algorithms, entry.Types, entry.Authorities, nil}
	for _, k := range entry.ListKeys {
		grounds.Keys = append(grounds.Keys, k.Key.ID())
	}
	if entry.Anchoring == national.Chained {
		for _, root := range roots {
			grounds.Roots = append(grounds.Roots, root.Digest())
		}
	}
	text, err := strictjson.Marshal(grounds)
	if err != nil {
		panic(fmt.Sprintf("list: encoding the grounds of a trust list: %v", err)) // no field can fail
	}
	return sm3.Sum(text)
}

// restore rebuilds the result of Evaluate without verifying signatures.
func (f *Findings) restore(d *Document, roots []*certs.Certificate) (*Evaluated, error) {
	var o outcomes
	if f.Version != FindingsVersion {
		return nil, fmt.Errorf("findings of version %d, want %d", f.Version, FindingsVersion)
	}
	if err := decoder.Unmarshal(f.Outcomes, &o); err != nil {
		return nil, fmt.Errorf("reading the findings: %w", err)
	}
	if len(o.Paths)+len(o.Refused) != len(d.List.Anchors) || len(d.List.Anchors) > math.MaxInt32 {
		return nil, fmt.Errorf("findings about %d anchors, the list has %d", len(o.Paths)+len(o.Refused), len(d.List.Anchors))
	}
	all := make([]*certs.Certificate, len(d.List.Anchors), len(d.List.Anchors)+len(roots))
	for i := range d.List.Anchors {
		all[i], _ = certs.Parse(d.List.Anchors[i].Certificate) // the findings reject an unparsable one
	}
	all = append(all, roots...)
	e := &Evaluated{Document: d}
	refused, paths := o.Refused, o.Paths
	for i := range d.List.Anchors {
		a := &d.List.Anchors[i]
		if len(refused) > 0 && refused[0].Anchor == uint32(i) {
			e.refuse(a, all[i], refused[0].Code, refused[0].Detail)
			refused = refused[1:]
			continue
		}
		if len(paths) == 0 || all[i] == nil {
			return nil, fmt.Errorf("the findings do not fit anchor %s", a.ID)
		}
		path := []*certs.Certificate{all[i]}
		for _, n := range paths[0] {
			if int(n) >= len(all) || all[n] == nil {
				return nil, fmt.Errorf("the path of anchor %s refers to certificate %d, which does not exist", a.ID, n)
			}
			path = append(path, all[n])
		}
		paths = paths[1:]
		e.Anchors = append(e.Anchors, anchored(a, d.Province, path, o.Pinned))
	}
	e.buildPool(roots)
	return e, nil
}

// Check returns nil if f and others agree on every anchor. It ignores the detail texts.
func (f *Findings) Check(others *Findings) error {
	var ours, theirs outcomes
	if err := decoder.Unmarshal(f.Outcomes, &ours); err != nil {
		return fmt.Errorf("reading the findings: %w", err)
	}
	if err := decoder.Unmarshal(others.Outcomes, &theirs); err != nil {
		return fmt.Errorf("reading the findings: %w", err)
	}
	same := func(a, b refusedOutcome) bool { return a.Anchor == b.Anchor && a.Code == b.Code }
	switch {
	case f.ListKeysRevoked != others.ListKeysRevoked:
		return fmt.Errorf("listKeysRevoked is %v, want %v", f.ListKeysRevoked, others.ListKeysRevoked)
	case ours.Pinned != theirs.Pinned, !slices.EqualFunc(ours.Refused, theirs.Refused, same),
		!slices.EqualFunc(ours.Paths, theirs.Paths, slices.Equal[[]uint32]):
		return fmt.Errorf("the outcomes differ: %d anchors count and %d do not, want %d and %d", f.Counting, f.Refused, others.Counting, others.Refused)
	}
	return nil
}
