package pack_test

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/offline/pack/packtest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func requestFor(credential string) verdict.Request { return verdict.Request{Credential: credential} }

// A watchedStore records what is read.
type watchedStore struct {
	packtest.Store
	read map[trust.Digest]bool
}

func (s watchedStore) Get(name trust.Digest) ([]byte, error) {
	s.read[name] = true
	return s.Store.Get(name)
}

// withSecondProvince adds a province, and returns a good credential of it.
func (f *fixture) withSecondProvince() string {
	p := f.world.Admit("330000")
	good, _ := p.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{"licence"}}).Issue()
	f.world.NextNational(nil)
	m := packtest.NewManifest(f.world, f.parts, p)
	f.NationalLists = m.NationalLists
	f.Provinces = append(f.Provinces, m.Provinces...)
	f.part = &f.Provinces[0]
	return good
}

func TestOnlyNeededPartsAreRead(t *testing.T) {
	f := newFixture()
	elsewhere := f.withSecondProvince()
	f.verified()
	store := watchedStore{packtest.Store(f.parts), map[trust.Digest]bool{}}
	v := trusttest.Must(pack.Reopen(f.signed(), store))
	v.Summary(rightClock)
	expect := func(after string, want ...bool) {
		t.Helper()
		got := []bool{
			store.read[f.part.TrustList.Digest],
			store.read[f.part.Layers[0].Digest],
			store.read[f.Provinces[1].TrustList.Digest],
		}
		if !slices.Equal(got, want) {
			t.Errorf("after %s, it has read the first list, its sets and the second list: %v, want %v",
				after, got, want)
		}
	}

	expect("opening", false, false, false)
	judge(v, elsewhere, rightClock)
	expect("a credential of the second province", false, false, true)
	judge(v, f.good, rightClock)
	expect("one of the first", true, true, true)
}

func TestBadPartsGiveNoVerdict(t *testing.T) {
	f := newFixture()
	elsewhere := f.withSecondProvince()
	for _, ref := range []pack.PartRef{f.part.TrustList, f.part.Layers[0]} {
		good := f.parts[ref.Digest]
		for want, bad := range map[trust.RefusalCode][]byte{
			trust.Incomplete:     nil,
			trust.DigestMismatch: good[:len(good)-1],
		} {
			f.verified()
			v := trusttest.Must(pack.Reopen(f.signed(), packtest.Store(f.parts)))
			f.parts[ref.Digest] = bad
			for range 2 {
				got, err := v.Judge(requestFor(f.revoked), rightClock)
				named, ok := errors.AsType[*pack.PartError](err)
				if got != nil || !ok || named.Digest != ref.Digest || codeOf(err) != want {
					t.Fatalf("Judge() = %v, %v, want no verdict and %s for part %s", got, err, want, ref.Digest.Short())
				}
			}

			if got := judge(v, elsewhere, rightClock); got.Result != verdict.Valid {
				t.Errorf("another province's credential is %s %v, want valid", got.Result, got.Reasons)
			}

			f.parts[ref.Digest] = good
			if got := judge(v, f.revoked, rightClock); !got.HasFinding(verdict.StatusMayHaveChanged) {
				t.Errorf("with the part restored: %s %v, want %s",
					got.Result, got.Reasons, verdict.StatusMayHaveChanged)
			}
		}
	}
}

// A phone deletes the part that a PartError names. Without its national list, it would accept any
// pack after the next start.
func TestManifestCannotBlameAnIntactPart(t *testing.T) {
	f := newFixture()
	f.verified()
	for _, ref := range []pack.PartRef{{Digest: f.NationalLists[0].Digest, Size: 1}, f.part.TrustList} {
		f.NationalLists = []pack.PartRef{ref}
		_, err := pack.Verify(f.signed(), packtest.Store(f.parts))
		if _, blamed := errors.AsType[*pack.PartError](err); err == nil || blamed {
			t.Errorf("Verify() = %v, want a refusal that names no part", err)
		}
	}
}

func TestBadIndexIsMadeAgain(t *testing.T) {
	f := newFixture()
	f.withSecondProvince()
	uses := f.verified().NamesInUse()
	name := uses[len(uses)-2]
	other := uses[len(uses)-1]
	good := f.parts[name]
	flipped := bytes.Clone(good)
	flipped[len(flipped)/2] ^= 1
	for i, bad := range [][]byte{nil, good[:len(good)-1], flipped, f.parts[other]} {
		f.parts[name] = bad
		v := trusttest.Must(pack.Reopen(f.signed(), packtest.Store(f.parts)))
		if got := judge(v, f.good, rightClock); got.Result != verdict.Valid || !reflect.DeepEqual(f.parts[name], good) {
			t.Errorf("case %d: %s %v, want valid and the index as it was", i, got.Result, got.Reasons)
		}
	}
}

// The trust list is unchanged, so only its index could keep the old outcome alive.
func TestIndexFollowsTheNationalList(t *testing.T) {
	f := newFixture()
	f.verified()
	stranger := trusttest.NewWorld(trusttest.Config{Time: now})
	f.addNational(
		f.world.NextNational(func(l *national.List) { l.Roots = [][]byte{stranger.Root.Certificate.Raw} }).Raw,
	)
	if v := judge(f.verified(), f.good, rightClock); v.Result == verdict.Valid {
		t.Error("a credential stays valid after its root has is no longer in the national list")
	}
}

func TestListPartKeepsTheEnvelope(t *testing.T) {
	want := newFixture().province.Lists[0]
	got := trusttest.Must(list.Read(trusttest.Must(pack.ReadListPart(trusttest.Must(pack.MarshalListPart(want.Raw))))))
	if !bytes.Equal(got.Raw, want.Raw) {
		t.Errorf("the envelope is %s, want %s", got.Raw, want.Raw)
	}
}

func TestDownload(t *testing.T) {
	f := newFixture()
	requests := 0
	oneAtATime := func(have []trust.Digest) ([]byte, error) {
		requests++
		for _, ref := range f.PartRefs() {
			if !slices.Contains(have, ref.Digest) {
				return pack.MarshalResponse(f.signed(), [][]byte{f.parts[ref.Digest]})
			}
		}

		return pack.MarshalResponse(f.signed(), nil)
	}

	_, first, err := packtest.Download(nil, oneAtATime)
	if err != nil || requests != 3 {
		t.Fatalf("Download() = %v after %d requests, want nil after 3", err, requests)
	}

	dropped := f.part.Layers[0].Digest
	f.part.Layers = nil
	requests = 0
	_, second, err := packtest.Download(first, oneAtATime)
	if err != nil || requests != 1 || second[dropped] != nil || first[dropped] == nil {
		t.Errorf("an update: %v after %d requests, want nil after 1, and the unused part only in the old pack",
			err, requests)
	}

	for want, parts := range map[trust.RefusalCode][][]byte{
		trust.Incomplete:     nil,
		trust.DigestMismatch: {[]byte("not pinned")},
	} {
		if _, err := packtest.Open(trusttest.Must(pack.MarshalResponse(f.signed(), parts))); codeOf(err) != want {
			t.Errorf("Download() = %v, want %s", err, want)
		}
	}
}
