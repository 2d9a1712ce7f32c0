package federation

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/trust"
)

var (
	// useConversation hands records of use to the province whose authority issued the credentials, and to nobody else.
	// Silence spans a durable write.
	useConversation = conversation{"/hutong/use/1", 20 * time.Second, 15 * time.Second, 2, 8}
)

// Records keeps this node's records of use. Safe for concurrent use.
type Records interface {
	// Take keeps records that another province handed over, each once however often it comes, and returns how many when
	// they are durable. The others are never to be taken. After an error they may be sent again.
	Take(ctx context.Context, told []Use) (kept int, err error)
}

// A useMessage hands records over.
type useMessage struct {
	_    struct{} `cbor:",toarray"`
	Uses []Use
}

func (*useMessage) limit() int { return MaxUses*maxUse + overhead }

func (m *useMessage) check() error {
	if len(m.Uses) == 0 {
		return trust.Refuse(trust.Malformed, "no records of use")
	}
	return CheckUses(m.Uses)
}

// A useAnswer says how many of them are kept, durably. The others are not to be sent again.
type useAnswer struct {
	_    struct{} `cbor:",toarray"`
	Kept uint64
}

func (*useAnswer) limit() int { return 64 }

func (m *useAnswer) check() error {
	if m.Kept > MaxUses {
		return trust.Refuse(trust.Malformed, "%d records kept, want at most %d", m.Kept, MaxUses)
	}
	return nil
}

// HandOverUses hands records about credentials of one province, MaxUses at most, to a node of that province or of its
// host. It returns how many are kept, once they are durable there. After an error some may be, and all may be sent again.
func (n *Node) HandOverUses(ctx context.Context, home trust.Province, uses []Use) (kept int, err error) {
	entry, _ := n.entry(home)
	if entry == nil {
		return 0, fmt.Errorf("handing over records of use: the national list has no province %s", home)
	}
	err = fmt.Errorf("%s has no peer that is admitted", entry.Signer())
	for _, id := range n.peersOf(entry.Signer()) {
		var reply useAnswer
		if err = n.ask(ctx, id, useConversation, &useMessage{Uses: uses}, &reply); err == nil {
			return int(reply.Kept), nil
		}
		if ctx.Err() != nil {
			break
		}
	}
	return 0, fmt.Errorf("handing over records of use to %s: %w", home, err)
}

// serveUse takes records that a province tells of its own verifying, about credentials whose home is here.
func (n *Node) serveUse(ctx context.Context, from caller, s network.Stream) error {
	var told useMessage
	if err := readFrame(s, s.Scope(), &told); err != nil {
		return err
	}
	a := n.gate.current.Load()
	for i := range told.Uses {
		u := &told.Uses[i]
		if u.Verifier == n.cfg.Own || !a.speaksFor(from.id, u.Verifier) {
			return trust.Refuse(trust.ForeignProvince, "a record of use at %s, for which the peer does not speak", u.Verifier)
		}
		if entry, _ := n.entry(u.Home); entry == nil || entry.Signer() != n.cfg.Own {
			return trust.Refuse(trust.ForeignProvince, "a record of use of a credential of %s, whose home is not here", u.Home)
		}
	}
	if n.cfg.Records == nil {
		return writeFrame(s, &useAnswer{})
	}
	kept, err := n.cfg.Records.Take(ctx, told.Uses)
	if err != nil {
		return fmt.Errorf("keeping records of use: %w", err)
	}
	return writeFrame(s, &useAnswer{Kept: uint64(kept)})
}
