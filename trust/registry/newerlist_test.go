package registry_test

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A few provinces that invent a national list must not make the whole country's data stale. A newer
// list counts only if at least two other provinces, and more than a third of those admitted, name
// it.
func TestNewerNationalSequence(t *testing.T) {
	// the first is the local province
	code := func(i int) trust.Province { return trust.Province(fmt.Sprintf("%d0000", 31+i)) }
	newProvinces := func(provinces int, namingNewerList ...int) map[trust.Province]*registry.Province {
		all := map[trust.Province]*registry.Province{}
		for i := range provinces {
			all[code(i)] = &registry.Province{
				Code:  code(i),
				Entry: newNationalEntry(code(i)),
				List:  newTrustList(code(i)),
				Head:  newHead(code(i), now),
			}
		}

		for _, i := range namingNewerList {
			all[code(i)].Head.NationalList = head.NationalRef{Sequence: 9, Digest: trust.Digest{9}}
		}

		return all
	}

	for _, r := range []struct {
		name      string
		provinces map[trust.Province]*registry.Province
		change    func(map[trust.Province]*registry.Province)
		want      uint64
	}{
		{name: "nobody", provinces: newProvinces(4), want: 0},
		{name: "one of two", provinces: newProvinces(2, 1), want: 0},
		{name: "one of four", provinces: newProvinces(4, 1), want: 0},
		{name: "two of four", provinces: newProvinces(4, 1, 2), want: 9},
		{name: "two of six are a third, not more", provinces: newProvinces(6, 1, 2), want: 0},
		{name: "three of six", provinces: newProvinces(6, 1, 2, 3), want: 9},
		{name: "the local cluster is not another province", provinces: newProvinces(4, 0, 1), want: 0},
		{
			name:      "two lists with one number",
			provinces: newProvinces(4, 1, 2),
			change:    func(all map[trust.Province]*registry.Province) { all[code(2)].Head.NationalList.Digest[0]++ },
			want:      0,
		},
		{
			name:      "a suspended province has no voice",
			provinces: newProvinces(4, 1, 2),
			change: func(all map[trust.Province]*registry.Province) {
				all[code(2)].Entry.Status = national.Suspended
			},
			want: 0,
		},
		{
			name:      "nor has one that contradicted itself",
			provinces: newProvinces(4, 1, 2),
			change: func(all map[trust.Province]*registry.Province) {
				all[code(2)].Equivocation = &registry.Evidence{}
			},
			want: 0,
		},
	} {
		if r.change != nil {
			r.change(r.provinces)
		}

		v := registry.NewView(registry.View{
			LocalProvince: code(0),
			National:      newNationalList(),
			Provinces:     r.provinces,
		})
		var heads []*head.Document
		for _, p := range r.provinces {
			heads = append(heads, p.Head)
		}

		if got := v.NewerNationalSequence(heads); got != r.want {
			t.Errorf("%s: NewerNationalSequence = %d, want %d", r.name, got, r.want)
		}

		want := registry.Fresh
		if r.want > 0 {
			want = registry.Stale
		}

		if got := v.NationalAge(now).Freshness; got != want {
			t.Errorf("%s: the national list is %s, want %s", r.name, got, want)
		}
	}
}
