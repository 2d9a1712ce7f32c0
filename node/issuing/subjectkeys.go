package issuing

import (
	"encoding/hex"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
)

// handleSubjectKeys serves only programs, because the keys find every authority's licences in the feed.
func (h *Handler) handleSubjectKeys(c *route.Call) error {
	if !c.Principal.Machine {
		return route.Forbidden("The subject keys require a program's access token, such as the one in the authority's profile")
	}

	keys, err := h.SubjectKeys.ForProvince(h.Registry.View(), h.Province)
	if err != nil {
		return err
	}

	resp := api.SubjectKeys{Province: h.Province, Keys: []api.SubjectKey{}}
	for _, k := range keys {
		resp.Keys = append(resp.Keys, api.SubjectKey{Digest: k.Digest(), Key: hex.EncodeToString(k.Bytes())})
	}

	return c.WritePrivateJSON(resp)
}
