package state

import (
	"crypto/sha256"
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
)

// PieceBytes is the size of one piece of a large command. A link of 10 Mbit/s carries it in 0.2 s.
const PieceBytes = 256 << 10

// A Piece is a part of a command that is too large for one entry. Pieces arrive in order, between
// other commands, and the last one applies the command. The first piece of another command discards
// the stored pieces; the remaining ones then have the outcome Stale.
type Piece struct {
	_     struct{} `cbor:",toarray"`
	Of    Digest   // of the whole command
	Index uint64   // from 0
	Count uint64   // of all pieces
	Data  []byte
}

// Pieces splits an encoded command.
func Pieces(command []byte) []*Piece {
	of := Digest(sha256.Sum256(command))
	count := (len(command) + PieceBytes - 1) / PieceBytes
	all := make([]*Piece, count)
	for i := range all {
		data := command[i*PieceBytes : min(len(command), (i+1)*PieceBytes)]
		all[i] = &Piece{Of: of, Index: uint64(i), Count: uint64(count), Data: data}
	}

	return all
}

type storedPiece struct {
	_    struct{} `cbor:",toarray"`
	Of   Digest
	Data []byte
}

// addPiece stores a piece. For the last piece it returns the whole command, and otherwise nil.
func addPiece(b *store.Batch, c *Piece) (any, error) {
	if c.Index == 0 {
		b.DeleteRange(store.AllPieces())
	} else {
		var before storedPiece
		found, err := loadOptional(b, store.PieceKey(c.Index-1), &before)
		if err != nil {
			return nil, err
		}

		if !found || before.Of != c.Of {
			return nil, errStale
		}
	}

	if c.Index+1 < c.Count {
		b.Set(store.PieceKey(c.Index), encode(storedPiece{Of: c.Of, Data: c.Data}))
		return nil, nil
	}

	var command []byte
	lower, upper := store.AllPieces()
	err := scan(b, lower, upper, func(_ []byte, p *storedPiece) error {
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
