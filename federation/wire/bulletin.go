package wire

import "github.com/hutong-project/hutong/trust"

// MaxBulletin bounds a bulletin and the index of all bulletins, in bytes.
const MaxBulletin = 3 << 20

// A BulletinRequest asks for one bulletin (docs/formats/bulletins.md), or for their index.
type BulletinRequest struct {
	_    struct{}     `cbor:",toarray"`
	Path string       // empty for the index
	Held trust.Digest // SM3 of the requester's copy; zero if it has none
}

func (*BulletinRequest) limit() int { return 192 }

func (*BulletinRequest) check() error { return nil }

// A BulletinResponse contains the document. It is empty if the peer has none or has the same one.
type BulletinResponse struct {
	_        struct{} `cbor:",toarray"`
	Document []byte
}

func (*BulletinResponse) limit() int { return MaxBulletin + overhead }

func (m *BulletinResponse) check() error {
	if n := len(m.Document); n > MaxBulletin {
		return trust.Refuse(trust.TooLarge, "a document of %d bytes, want at most %d", n, MaxBulletin)
	}
	return nil
}
