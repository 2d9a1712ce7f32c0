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
	ByAnchor   []int32          // an index into Chains, or outcomeRefused
	Refusals   []refusedOutcome // in the order of the list
	Chains     []caChain        // distinct, in order of appearance
	RefusedCAs []uint32         // the distinct CA certificates of refused anchors
	CANames    []Term           // BySubjectName of the certificates in Chains and RefusedCAs, ascending
}

// outcomeRefused is the outcome of an anchor without a chain.
const outcomeRefused = -1

// A caChain holds the CAs of a path: the whole path, except for an end entity at its start.
type caChain struct {
	_            struct{} `cbor:",toarray"`
	Certificates []uint32
	ExpiresAt    trust.Time // the earliest NotAfter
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
	maxDetailBytes      = 200       // per anchor
	maxTotalDetailBytes = 256 << 10 // anchors beyond this limit get no detail
)

// pathCAs returns the CAs of a's path.
func (a *AcceptedAnchor) pathCAs() []*certs.Certificate {
	if a.Certificate.IsCA {
		return a.Path
	}

	return a.Path[1:]
}

// parsedAnchors returns the anchors in list order.
func (e *Evaluated) parsedAnchors() []*parsedAnchor {
	anchors := make([]*parsedAnchor, len(e.List.Anchors))
	acceptedAnchors := e.Anchors
	refusedAnchors := e.RefusedAnchors
	for pos := range anchors {
		anchors[pos] = &parsedAnchor{entry: &e.List.Anchors[pos]}
		if len(refusedAnchors) > 0 && refusedAnchors[0].Entry == anchors[pos].entry {
			anchors[pos].refusedAnchor = &refusedAnchors[0]
			refusedAnchors = refusedAnchors[1:]
		} else if len(acceptedAnchors) > 0 {
			anchors[pos].acceptedAnchor = acceptedAnchors[0]
			acceptedAnchors = acceptedAnchors[1:]
		}
	}

	return anchors
}

// buildOutcomes returns the outcomes of e and the certificate of each anchor, which is nil if it
// cannot be parsed.
func (e *Evaluated) buildOutcomes() (*outcomes, []*certs.Certificate) {
	anchors := e.parsedAnchors()
	certificates := make([]*certs.Certificate, len(anchors))
	for pos, anchor := range anchors {
		if anchor.acceptedAnchor != nil {
			certificates[pos] = anchor.acceptedAnchor.Certificate
		} else if anchor.refusedAnchor != nil {
			certificates[pos] = anchor.refusedAnchor.Certificate
		}
	}

	recorder := outcomeRecorder{
		certNumbers:     map[trust.Digest]uint32{},
		chainIndexes:    map[string]int32{},
		detailBytesLeft: maxTotalDetailBytes,
	}
	for n, c := range slices.Concat(certificates, e.roots) {
		if c != nil {
			recorder.certNumbers[c.Digest()] = uint32(n)
		}
	}

	for _, anchor := range anchors {
		if anchor.acceptedAnchor != nil {
			recorder.recordAccepted(anchor.acceptedAnchor)
		} else {
			recorder.recordRefused(cmp.Or(anchor.refusedAnchor, new(RefusedAnchor)))
		}
	}

	recorder.RefusedCAs = deduplicate(recorder.RefusedCAs)
	recorder.CANames = deduplicate(recorder.CANames)
	slices.Sort(recorder.CANames)
	return &recorder.outcomes, certificates
}

// deduplicate removes repeated values, keeping the first occurrence of each.
func deduplicate[T comparable](values []T) []T {
	seen := map[T]bool{}
	return slices.DeleteFunc(values, func(x T) bool {
		isDuplicate := seen[x]
		seen[x] = true
		return isDuplicate
	})
}

// An outcomeRecorder records the outcomes of a list's anchors in order.
type outcomeRecorder struct {
	outcomes
	certNumbers     map[trust.Digest]uint32
	chainIndexes    map[string]int32 // indexes into Chains, by their certificates
	detailBytesLeft int
}

func (r *outcomeRecorder) recordAccepted(anchor *AcceptedAnchor) {
	chain := caChain{ExpiresAt: math.MaxInt64}
	chainKey := []byte(nil)
	for _, ca := range anchor.pathCAs() {
		chain.Certificates = append(chain.Certificates, r.certNumbers[ca.Digest()])
		chain.ExpiresAt = min(chain.ExpiresAt, ca.NotAfter)
		chainKey = byteOrder.AppendUint32(chainKey, r.certNumbers[ca.Digest()])
	}

	chainIndex, ok := r.chainIndexes[string(chainKey)]
	if !ok {
		chainIndex = int32(len(r.Chains))
		r.chainIndexes[string(chainKey)] = chainIndex
		r.Chains = append(r.Chains, chain)
		for _, ca := range anchor.pathCAs() {
			r.CANames = append(r.CANames, BySubjectName(ca.Subject()))
		}
	}

	r.ByAnchor = append(r.ByAnchor, chainIndex)
}

func (r *outcomeRecorder) recordRefused(a *RefusedAnchor) {
	detail := strings.ToValidUTF8(a.Detail[:min(len(a.Detail), maxDetailBytes)], "")
	if len(detail) > r.detailBytesLeft {
		detail = ""
		r.detailBytesLeft = 0
	}

	r.detailBytesLeft -= len(detail)
	r.Refusals = append(r.Refusals, refusedOutcome{Anchor: uint32(len(r.ByAnchor)), Code: a.Code, Detail: detail})
	r.ByAnchor = append(r.ByAnchor, outcomeRefused)
	if c := a.Certificate; c != nil && c.IsCA {
		r.RefusedCAs = append(r.RefusedCAs, r.certNumbers[c.Digest()])
		r.CANames = append(r.CANames, BySubjectName(c.Subject()))
	}
}

func (o *outcomes) encode() []byte {
	encoded, err := encoder.Marshal(o)
	if err != nil {
		panic(fmt.Sprintf("list: encoding the outcomes of a list: %v", err)) // no field can fail
	}

	return encoded
}

// validate verifies the references within o.
func (o *outcomes) validate() error {
	refusals := o.Refusals
	for pos, outcome := range o.ByAnchor {
		if outcome < outcomeRefused ||
			int(outcome) >= len(o.Chains) ||
			(outcome == outcomeRefused && (len(refusals) == 0 || refusals[0].Anchor != uint32(pos))) {
			return fmt.Errorf("anchor %d has no outcome", pos)
		}

		if outcome == outcomeRefused {
			refusals = refusals[1:]
		}
	}

	if len(refusals) > 0 {
		return errors.New("the outcomes are inconsistent")
	}

	return nil
}

// refusalAt returns the reason why the anchor at pos was refused.
func (o *outcomes) refusalAt(pos uint32) refusedOutcome {
	i, _ := slices.BinarySearchFunc(o.Refusals, pos, func(r refusedOutcome, pos uint32) int {
		return cmp.Compare(r.Anchor, pos)
	})

	return o.Refusals[i]
}
