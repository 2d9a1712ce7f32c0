package federation

import (
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/listpatch"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/list"
)

func TestUnsignedListIsChargedToItsProvince(t *testing.T) {
	defer func(rate admission.Rate) { listByteRate = rate }(listByteRate)
	listByteRate = admission.RateWithMinuteBurst(1 << 10)

	bubble(t, func(t *testing.T) {
		w := newWorld(t, sh, zj, gd)
		for _, c := range w.at {
			c.reg.setLeading(false)
		}

		w.startAll()
		unsigned := dsse.New(list.PayloadType, make([]byte, 100<<10))
		response := &wire.ListResponse{Patch: must(listpatch.Make(nil, unsigned))}
		for _, c := range []*cluster{w.at[sh], w.at[gd]} {
			answerWith(c, wire.ListProtocol, func(*wire.ListRequest) wire.Message { return response })
		}

		later(time.Second)
		f := w.at[zj].node.exchanger.fetcher
		entry, _ := lookupProvince(f.registry, sh)
		newList := &wire.ListRequest{Province: sh, Digest: unsigned.Digest()}
		storedList := &wire.ListRequest{Province: sh, Digest: unsigned.Digest(), Base: unsigned.Digest()}
		for _, test := range []struct {
			name        string
			source      *cluster
			request     *wire.ListRequest
			wantCharged bool
		}{
			{"a relay", w.at[gd], newList, false},
			{"a search for signatures", w.at[sh], storedList, false},
			{"the province", w.at[sh], newList, true},
		} {
			_, err := f.fetchTrustListFrom(t.Context(), test.source.id, entry, test.request)
			isCharged := f.quotaFor(sh).byteBucket.IsEmpty(listByteRate, time.Now())
			if refusalCode(err) == "" || isCharged != test.wantCharged {
				t.Errorf("%s: error = %v, charged = %t; want a refusal, %t",
					test.name, err, isCharged, test.wantCharged)
			}
		}
	})
}
