package patrol

import (
	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// baseline is the commit to compare with. Its WebAssembly is in the repository's history.
const baseline = "ef91f5c3"

// oldMaxBytes is the size limit of its packs.
const oldMaxBytes = 32 << 20

// oldPack returns what a node of the baseline sends for every request, without compression. Its reader accepts only one encoding, so a
// mistake here fails the run.
func (c *country) oldPack() []byte {
	none, provinces := []any{}, []any{}
	for _, p := range c.provinces {
		sets := []any{}
		for authority, b := range p.revoked {
			count, code := b.Encode()
			sets = append(sets, []any{authority, statuslog.KindCredential, count, code})
		}
		provinces = append(provinces, []any{p.Code, p.Heads[len(p.Heads)-1].Raw, p.list, false, none, sets, none, none})
	}
	payload := trusttest.Must(cbor.Marshal([]any{1, sample.Code, c.now().Unix(), c.world.Raws(), false, provinces}))
	signature := trusttest.Must(c.headKey().Sign(dsse.PAE(pack.MediaType, payload)))
	return trusttest.Must(cbor.Marshal([][]byte{payload, signature}))
}
