package pack_test

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func subjectOf(n uint64) (s trust.Subject) {
	binary.BigEndian.PutUint64(s[:], n*0x9e3779b97f4a7c15)
	return s
}

func partsOf(h *pack.History) (parts [][]byte) {
	for _, sets := range h.Layers() {
		parts = append(parts, trusttest.Must(pack.Layer{Sets: sets}.Marshal()))
	}

	return parts
}

// Subjects join and leave at random times, which need not even ascend.
func TestLayersHoldTheLastState(t *testing.T) {
	const subjects = 6000
	random := rand.New(rand.NewPCG(1, 2))
	authorities := []string{"a", "b"}
	var h pack.History
	var member [2][subjects]bool
	for i := range 20_000 {
		a := random.IntN(2)
		n := random.IntN(subjects)
		member[a][n] = !member[a][n]
		h.Record(
			authorities[a],
			statuslog.KindCredential,
			subjectOf(uint64(n)),
			member[a][n],
			now+trust.Time(i+random.IntN(3000)),
		)
	}

	parts := partsOf(&h)
	if len(parts) != 3 {
		t.Fatalf("%d layers, want 3", len(parts))
	}

	has := trusttest.Must(pack.ReadLayers(parts...))
	members := 0
	for a, authority := range authorities {
		for n, want := range member[a] {
			if got := has(authority, subjectOf(uint64(n))); got != want {
				t.Fatalf("subject %d of %s is a member: %v, want %v", n, authority, got, want)
			}

			if want {
				members++
			}
		}
	}

	for _, sets := range h.Layers() {
		for _, s := range sets {
			members -= s.NetGrowth()
		}
	}

	if members != 0 {
		t.Errorf("the layers miscount the members by %d", members)
	}
}

func TestATwinDoesNotRemoveAMember(t *testing.T) {
	var h pack.History
	revoked := subjectOf(1)
	twin := subjectOf(1)
	twin[31] = 1
	h.Record("a", statuslog.KindCredential, revoked, true, now)
	h.Record("a", statuslog.KindCredential, twin, true, now+1)
	h.Record("a", statuslog.KindCredential, twin, false, now+2)
	if !trusttest.Must(pack.ReadLayers(partsOf(&h)...))("a", revoked) {
		t.Error("a subject with the same first 8 bytes has removed a member")
	}
}

// After a bulk load, each update has some revocations and the end of an old suspension.
func TestSmallChangesMakeSmallUpdates(t *testing.T) {
	const (
		loaded  = 70_000
		updates = 20
	)
	var h pack.History
	for n := range uint64(loaded) {
		h.Record("a", statuslog.KindCredential, subjectOf(n), true, now+trust.Time(n/1000))
	}

	stored := pack.Parts{}
	fetch := func() (size int) {
		for _, part := range partsOf(&h) {
			if stored[pack.RefOf(part).Digest] == nil {
				size += int(stored.Add(part).Size)
			}
		}

		return size
	}

	first := fetch()
	later := 0
	for i := range uint64(updates) {
		at := now + hour*trust.Time(i+1)
		h.Record("a", statuslog.KindCredential, subjectOf(i), false, at)
		for n := range uint64(4) {
			h.Record("a", statuslog.KindCredential, subjectOf(loaded+4*i+n), true, at)
		}

		later += fetch()
	}

	if later/updates > first/100 {
		t.Errorf("an update takes %d bytes on average, want at most a hundredth of %d", later/updates, first)
	}
}

func TestBadLayersAreRefused(t *testing.T) {
	const kind = statuslog.KindCredential
	for name, sets := range map[string][]pack.Set{
		"set twice":          {{Kind: kind}, {Kind: kind}},
		"wrong kind":         {{Kind: statuslog.KindFile}},
		"code cut short":     {{Kind: kind, Count: 1}},
		"changes cut short":  {{Kind: kind, RemovedPrefixes: make([]byte, 7)}},
		"changes descending": {{Kind: kind, AddedPrefixes: []byte("2222222211111111")}},
	} {
		f := newFixture()
		f.addLayer(pack.Layer{Sets: sets})
		if v, err := f.verified().Judge(requestFor(f.good), rightClock); v != nil || codeOf(err) != trust.Malformed {
			t.Errorf("%s: Judge() = %v, %v, want malformed", name, v, err)
		}
	}
}

func FuzzParts(f *testing.F) {
	for _, part := range newFixture().parts {
		f.Add(part)
	}

	f.Fuzz(func(t *testing.T, part []byte) {
		if _, err := pack.ReadLayers(part); err != nil && codeOf(err) == "" {
			t.Errorf("reading a layer: %v, want a refusal", err)
		}

		if _, err := pack.ReadListPart(part); err != nil && codeOf(err) == "" {
			t.Errorf("reading a list: %v, want a refusal", err)
		}
	})
}
