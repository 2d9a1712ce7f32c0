package list

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// outcomes are the part of Findings that depends on the national list. They number certificates as
// the list's anchors followed by the national roots.
type outcomes struct {
	_          struct{}         `cbor:",toarray"`
	Of         []int32          // for each anchor: an index into Chains, refused or unverified
	Refused    []refusedOutcome // in the order of the list
	Chains     []chain          // distinct, in order of appearance
	Issuing    []int32          // the Chains above end entities
	RefusedCAs []uint32         // the distinct CA certificates of refused anchors
	Names      []Term           // ByName of the certificates in Chains and RefusedCAs, ascending
}

// The outcomes of anchors without a chain.
const (
	refused    = -1
	unverified = -2 // see FindLazily
)

// A chain is the CAs of a path: all of it, except for an end entity at its start.
type chain struct {
	_            struct{} `cbor:",toarray"`
	Certificates []uint32
	End          trust.Time // the earliest NotAfter
}

type refusedOutcome struct {
	_      struct{} `cbor:",toarray"`
	Anchor uint32
	Code   trust.RefusalCode
	Detail string
}

// Limits of refusal details. Findings are replicated with their list, which an attacker may fill
// with invalid anchors.
const (
	maxDetail  = 200       // bytes per anchor
	maxDetails = 256 << 10 // bytes in total; further anchors get no detail
)

// chain returns the CAs of a's path.
func (a *Anchored) chain() []*certs.Certificate {
	if a.Certificate.IsCA {
		return a.Path
	}

	return a.Path[1:]
}

// items returns the anchors in list order.
func (e *Evaluated) items() []*item {
	all := make([]*item, len(e.List.Anchors))
	counting := e.Anchors
	others := e.Refused
	for at := range all {
		all[at] = &item{entry: &e.List.Anchors[at]}
		if len(others) > 0 && others[0].Entry == all[at].entry {
			all[at].refused = &others[0]
			others = others[1:]
		} else if len(counting) > 0 {
			all[at].anchored = counting[0]
			counting = counting[1:]
		}
	}

	return all
}

// outcomes returns the outcomes of e, and the certificate of each anchor or nil.
func (e *Evaluated) outcomes() (*outcomes, []*certs.Certificate) {
	items := e.items()
	parsed := make([]*certs.Certificate, len(items))
	for at, x := range items {
		if x.anchored != nil {
			parsed[at] = x.anchored.Certificate
		} else if x.refused != nil {
			parsed[at] = x.refused.Certificate
		}
	}

	r := recorder{numbers: map[trust.Digest]uint32{}, chains: map[string]int32{}, left: maxDetails}
	for n, c := range slices.Concat(parsed, e.roots) {
		if c != nil {
			r.numbers[c.Digest()] = uint32(n)
		}
	}

	for _, x := range items {
		if x.anchored != nil {
			r.count(x.anchored)
		} else {
			r.refuse(cmp.Or(x.refused, new(RefusedAnchor)))
		}
	}

	r.Issuing = distinct(r.Issuing)
	r.RefusedCAs = distinct(r.RefusedCAs)
	r.Names = distinct(r.Names)
	slices.Sort(r.Names)
	return &r.outcomes, parsed
}

// distinct keeps the first of equal values.
func distinct[T comparable](all []T) []T {
	seen := map[T]bool{}
	return slices.DeleteFunc(all, func(x T) bool {
		was := seen[x]
		seen[x] = true
		return was
	})
}

// A recorder writes down the outcomes of a list's anchors, one after the other.
type recorder struct {
	outcomes
	numbers map[trust.Digest]uint32 // of certificates
	chains  map[string]int32        // indexes into Chains, by their certificates
	left    int                     // of maxDetails
}

func (r *recorder) count(a *Anchored) {
	if a.unverified {
		r.Of = append(r.Of, unverified)
		return
	}

	c := chain{End: math.MaxInt64}
	key := []byte(nil)
	for _, ca := range a.chain() {
		c.Certificates = append(c.Certificates, r.numbers[ca.Digest()])
		c.End = min(c.End, ca.NotAfter)
		key = order.AppendUint32(key, r.numbers[ca.Digest()])
	}

	n, known := r.chains[string(key)]
	if !known {
		n = int32(len(r.Chains))
		r.chains[string(key)] = n
		r.Chains = append(r.Chains, c)
		for _, ca := range a.chain() {
			r.Names = append(r.Names, ByName(ca.Subject()))
		}
	}

	r.Of = append(r.Of, n)
	if !a.Certificate.IsCA && len(a.Path) > 1 {
		r.Issuing = append(r.Issuing, n)
	}
}

func (r *recorder) refuse(a *RefusedAnchor) {
	detail := strings.ToValidUTF8(a.Detail[:min(len(a.Detail), maxDetail)], "")
	if len(detail) > r.left {
		detail = ""
		r.left = 0
	}

	r.left -= len(detail)
	r.Refused = append(r.Refused, refusedOutcome{Anchor: uint32(len(r.Of)), Code: a.Code, Detail: detail})
	r.Of = append(r.Of, refused)
	if c := a.Certificate; c != nil && c.IsCA {
		r.RefusedCAs = append(r.RefusedCAs, r.numbers[c.Digest()])
		r.Names = append(r.Names, ByName(c.Subject()))
	}
}

func (o *outcomes) encode() []byte {
	encoded, err := encoder.Marshal(o)
	if err != nil {
		panic(fmt.Sprintf("list: encoding the outcomes of a list: %v", err)) // no field can fail
	}

	return encoded
}

// check verifies the references within o.
func (o *outcomes) check() error {
	reasons := o.Refused
	for at, n := range o.Of {
		if n < unverified ||
			int(n) >= len(o.Chains) ||
			(n == refused && (len(reasons) == 0 || reasons[0].Anchor != uint32(at))) {
			return fmt.Errorf("anchor %d has no outcome", at)
		}

		if n == refused {
			reasons = reasons[1:]
		}
	}

	noChain := func(n int32) bool { return n < 0 || int(n) >= len(o.Chains) || len(o.Chains[n].Certificates) == 0 }
	if len(reasons) > 0 || slices.ContainsFunc(o.Issuing, noChain) {
		return errors.New("the outcomes do not fit together")
	}

	return nil
}

// refusal returns the reason of a refused anchor.
func (o *outcomes) refusal(at uint32) refusedOutcome {
	i, _ := slices.BinarySearchFunc(o.Refused, at, func(r refusedOutcome, at uint32) int {
		return cmp.Compare(r.Anchor, at)
	})

	return o.Refused[i]
}
