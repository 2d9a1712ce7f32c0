package wire

import "github.com/hutong-project/hutong/trust"

// An Offer names the national list that one side of OfferProtocol holds. A node without a list
// sends the number 0 and its pin.
type Offer struct {
	_        struct{} `cbor:",toarray"`
	Sequence uint64
	Digest   trust.Digest
}

func (*Offer) maxSize() int { return 64 }

func (o *Offer) validate() error { return checkIntegerRange(o.Sequence) }
