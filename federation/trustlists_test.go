package federation

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/federation/listpatch"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An unsigned trust list is always refused. It uses up a province's quota only if the province
// itself served it as a new list.
func TestUnsignedListIsChargedToItsProvince(t *testing.T) {
	defer func(rate admission.Rate) { listByteRate = rate }(listByteRate)
	listByteRate = admission.RateWithMinuteBurst(1 << 10)

	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, shanghai, zhejiang, guangdong)
		for _, c := range w.at {
			c.reg.setLeading(false)
		}

		w.startAll()
		unsigned := dsse.New(list.PayloadType, make([]byte, 100<<10))
		response := &wire.ListResponse{Patch: must(listpatch.Make(nil, unsigned))}
		for _, c := range []*cluster{w.at[shanghai], w.at[guangdong]} {
			respondWith(c, wire.ListProtocol, func(*wire.ListRequest) wire.Message { return response })
		}

		advanceClock(time.Second)
		f := w.at[zhejiang].node.exchanger.fetcher
		entry, _ := lookupProvince(f.registry, shanghai)
		newList := &wire.ListRequest{Province: shanghai, Digest: unsigned.Digest()}
		storedList := &wire.ListRequest{Province: shanghai, Digest: unsigned.Digest(), Base: unsigned.Digest()}
		for _, test := range []struct {
			name        string
			source      *cluster
			request     *wire.ListRequest
			wantCharged bool
		}{
			{name: "a relay", source: w.at[guangdong], request: newList, wantCharged: false},
			{name: "a search for signatures", source: w.at[shanghai], request: storedList, wantCharged: false},
			{name: "the province", source: w.at[shanghai], request: newList, wantCharged: true},
		} {
			_, err := f.fetchTrustListFrom(t.Context(), test.source.id, entry, test.request)
			isCharged := f.quotaFor(shanghai).byteBucket.IsEmpty(listByteRate, time.Now())
			if refusalCode(err) == "" {
				t.Errorf("%s: error = %v, want a refusal", test.name, err)
			}

			if isCharged != test.wantCharged {
				t.Errorf("%s: charged = %v, want %v", test.name, isCharged, test.wantCharged)
			}
		}
	})
}
