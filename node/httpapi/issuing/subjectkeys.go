package issuing

import (
	"encoding/hex"

	"github.com/hutong-project/hutong/node/httpapi/route"
	"github.com/hutong-project/hutong/trust"
)

// SubjectKeys lists the subject keys of this province.
type SubjectKeys struct {
	Province trust.Province `json:"province"`
	Keys     []SubjectKey   `json:"keys"` // the current key first, then earlier keys from newest to oldest
}

// A SubjectKey derives subjects from identifiers.
type SubjectKey struct {
	Digest trust.Digest `json:"digest"` // its SM3, as the trust list names it
	Key    string       `json:"key"`    // 64 hexadecimal digits: a secret
}

func (h *Handler) subjectKeys(c *route.Call) error {
	keys, err := h.Keys.Of(h.Source.View(), h.Province)
	if err != nil {
		return err
	}
	resp := SubjectKeys{Province: h.Province, Keys: []SubjectKey{}}
	for _, k := range keys {
		resp.Keys = append(resp.Keys, SubjectKey{Digest: k.Digest(), Key: hex.EncodeToString(k.Bytes())})
	}
	return c.WritePrivateJSON(resp)
}
