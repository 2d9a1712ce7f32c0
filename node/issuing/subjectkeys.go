package issuing

import (
	"encoding/hex"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
)

func (h *Handler) handleSubjectKeys(c *route.Call) error {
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
