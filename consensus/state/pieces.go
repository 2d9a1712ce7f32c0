package state

import (
	"crypto/sha256"
	"fmt"

	"github.com/hutong-project/hutong/consensus/store"
)

// PieceBytes is how much of a large command goes into one entry of the Raft log: what a line of 10 Mbit/s carries in a
// fifth of a second.
const PieceBytes = 256 << 10

// A Piece is a part of a command that is too large for one entry. Pieces come in order, with other commands in between. The
// last one has the command take effect. Pieces of one command at a time are kept: the first piece of another drops them,
// and what is left of the dropped one is answered with Moved.
type Piece struct {
	_     struct{} `cbor:",toarray"`
	Of    Digest   // of the whole command
	Index uint64   // from 0
	Count uint64   // of all pieces
	Data  []byte
}

// Pieces cuts a command as it was encoded.
func Pieces(command []byte) []*Piece {
	of, count := Digest(sha256.Sum256(command)), (len(command)+PieceBytes-1)/PieceBytes
	all := make([]*Piece, count)
	for i := range all {
		data := command[i*PieceBytes : min(len(command), (i+1)*PieceBytes)]
		all[i] = &Piece{Of: of, Index: uint64(i), Count: uint64(count), Data: data}
	}
	return all
}

// keptPiece is a piece as it is stored.
type keptPiece struct {
	_    struct{} `cbor:",toarray"`
	Of   Digest
	Data []byte
}

// takePiece keeps a piece. With the last one it applies the whole command.
func addPiece(b *store.Batch, c *Piece) (any, error) {
	if c.Index == 0 {
		b.DeleteRange(store.AllPieces())
	} else {
		var before keptPiece
		found, err := loadOptional(b, store.PieceKey(c.Index-1), &before)
		if err != nil {
			return nil, err
		}
		if !found || before.Of != c.Of {
			return nil, errMoved
		}
	}
	if c.Index+1 < c.Count {
		b.Set(store.PieceKey(c.Index), encode(keptPiece{Of: c.Of, Data: c.Data}))
		return nil, nil
	}
	var command []byte
	lower, upper := store.AllPieces()
	err := scan(b, lower, upper, func(_ []byte, p *keptPiece) error {
		command = append(command, p.Data...)
		return nil
	})
	if err != nil {
		return nil, err
	}
	b.DeleteRange(lower, upper)
	body, err := Decode(append(command, c.Data...))
	if err != nil {
		return nil, fault(err)
	}
	if _, nested := body.(*Piece); nested {
		return nil, fmt.Errorf("a piece that is made of pieces: %w", ErrUnknown)
	}
	return body, nil
}
