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
	_             struct{} `cbor:",toarray"`
	CommandDigest Digest   // of the whole command
	Index         uint64   // from 0
	Count         uint64   // of all pieces
	Data          []byte
}

// SplitCommand splits an encoded command into pieces.
func SplitCommand(command []byte) []*Piece {
	digest := Digest(sha256.Sum256(command))
	count := (len(command) + PieceBytes - 1) / PieceBytes
	pieces := make([]*Piece, count)
	for i := range pieces {
		data := command[i*PieceBytes : min(len(command), (i+1)*PieceBytes)]
		pieces[i] = &Piece{CommandDigest: digest, Index: uint64(i), Count: uint64(count), Data: data}
	}

	return pieces
}

type storedPiece struct {
	_             struct{} `cbor:",toarray"`
	CommandDigest Digest
	Data          []byte
}

// addPiece stores a piece. For the last piece it returns the whole command, and otherwise nil.
func addPiece(b *store.Batch, piece *Piece) (any, error) {
	if piece.Index == 0 {
		b.DeleteRange(store.PieceRange())
	} else {
		var prevPiece storedPiece
		found, err := loadOptional(b, store.PieceKey(piece.Index-1), &prevPiece)
		if err != nil {
			return nil, err
		}

		if !found || prevPiece.CommandDigest != piece.CommandDigest {
			return nil, errStale
		}
	}

	if piece.Index+1 < piece.Count {
		b.Set(store.PieceKey(piece.Index), encode(storedPiece{CommandDigest: piece.CommandDigest, Data: piece.Data}))
		return nil, nil
	}

	var command []byte
	lower, upper := store.PieceRange()
	err := scanRecords(b, lower, upper, func(_ []byte, p *storedPiece) error {
		command = append(command, p.Data...)
		return nil
	})
	if err != nil {
		return nil, err
	}

	b.DeleteRange(lower, upper)
	body, err := Decode(append(command, piece.Data...))
	if err != nil {
		return nil, asFatal(err)
	}

	if _, nested := body.(*Piece); nested {
		return nil, fmt.Errorf("command pieces cannot be nested: %w", ErrUnknownCommand)
	}

	return body, nil
}
