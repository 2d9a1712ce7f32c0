package publish_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

type change = func(ctx context.Context, name string, raw []byte) ([]byte, error)

// forging edits the entries of every base and delta, and gives the file a right checksum.
func forging(edit func(*mirrorfile.Province)) change {
	return func(_ context.Context, _ string, raw []byte) ([]byte, error) {
		m, err := mirrorfile.ReadManifest(raw)
		if err != nil {
			return raw, nil
		}

		for i := range m.Provinces {
			edit(&m.Provinces[i])
		}

		return m.Marshal(), nil
	}
}

func flipping(suffix string) change {
	return func(_ context.Context, name string, raw []byte) ([]byte, error) {
		if strings.HasSuffix(name, suffix) {
			raw[len(raw)/2] ^= 1
		}

		return raw, nil
	}
}

func TestAChangedDeltaIsMadeUpFor(t *testing.T) {
	for name, lie := range map[string]change{
		"one byte": flipping(".delta"),
		"one byte of a leaf, with a new checksum": forging(func(p *mirrorfile.Province) {
			for _, leaf := range p.Leaves {
				leaf[len(leaf)/2] ^= 1
			}
		}),
		"no leaves, but it says all": forging(func(p *mirrorfile.Province) {
			p.FirstNewLeaf += uint64(len(p.Leaves))
			p.Leaves = nil
		}),
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				m := w.site()
				m.follow(new(tap).set(w.origin.publisher, lie))
				w.await("the base", 5*time.Second, m.has(w.a, w.b))
				w.revoke(w.a, "a")
				w.await("the revocation", time.Second, m.has(w.a))
				m.wantStatus(w.a, "a", statuslog.StatusRevoked)
			})
		})
	}
}

func TestABadUpstreamOnlyMakesStale(t *testing.T) {
	for name, test := range map[string]struct {
		lie  change
		want string // in its error
	}{
		"a changed subtree":  {flipping(".log"), "corrupt"},
		"a changed document": {flipping(".doc"), "corrupt"},
		"a forged head": {
			forging(func(p *mirrorfile.Province) { p.Head[len(p.Head)-1] ^= 1 }),
			string(trust.BadSignature),
		},
		"another edge": {
			forging(func(p *mirrorfile.Province) { p.Edge[0][0] ^= 1 }),
			string(trust.RootMismatch),
		},
		"invented truncated events": {
			forging(func(p *mirrorfile.Province) { p.TruncatedDocuments = mirrorfile.Digests{p.TrustList} }),
			"first epoch",
		},
		"dead": {
			func(context.Context, string, []byte) ([]byte, error) { return nil, errors.New("no route") },
			"no route",
		},
		"parts that never come": {func(ctx context.Context, name string, raw []byte) ([]byte, error) {
			if strings.HasSuffix(name, ".log") {
				<-ctx.Done()
			}

			return raw, ctx.Err()
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				m := w.site()
				bad := (&tap{name: "bad"}).set(w.origin.publisher, test.lie)
				good := (&tap{name: "good"}).set(new(memoryDir), nil)
				f := m.follow(bad, good)
				pass(time.Second)
				got := f.Status().Upstreams[0].Error
				if !strings.Contains(got, test.want) || m.has(w.a)() || m.has(w.b)() {
					t.Errorf("error %q, want %q and no head", got, test.want)
				}

				good.set(w.origin.publisher, nil)
				w.await("the other upstream", 10*time.Second, m.has(w.a, w.b))
				w.revoke(w.a, "a")
				w.await("a revocation", time.Second, m.has(w.a))
				if s := f.Status(); len(s.ProvinceErrors) > 0 || !s.IsInitialLoadDone {
					t.Errorf("Status() = %+v, want no refused province", s)
				}
			})
		})
	}
}

// The liar names proofs that never come, for as many provinces as may fetch at a time.
func TestAStallingUpstreamDoesNotStarveAnother(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		codes := []trust.Province{"510000", "520000", "530000"}
		for _, code := range codes {
			w.Admit(code)
		}

		w.NextNational(nil)
		w.check(w.origin.AcceptNationalLists(t.Context(), w.RawNationalLists()))
		for _, code := range codes {
			p := &province{w: w, Province: w.Provinces[code]}
			p.NextList(nil)
			w.revoke(p)
		}

		never := trust.Digest{1}
		liar := &stalling{
			name: mirrorfile.DocumentName(never),
			Source: new(tap).set(w.origin.publisher, forging(func(p *mirrorfile.Province) {
				if slices.Contains(codes, p.Code) {
					p.EquivocationProof = mirrorfile.Digests{never}
				}
			})),
		}

		m := w.site()
		m.follow(liar, w.origin.publisher)
		pass(5 * time.Minute)
		w.a.NextList(nil)
		w.revoke(w.a, "a")
		w.await("a new trust list", 3*time.Second, m.has(w.a))
	})
}

// A stalling source never answers for one name.
type stalling struct {
	files.Source
	name string
}

func (s *stalling) Fetch(ctx context.Context, name string) ([]byte, error) {
	if name == s.name {
		<-ctx.Done()
		return nil, ctx.Err()
	}

	return s.Source.Fetch(ctx, name)
}

func TestOldDataChangesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		old := new(memoryDir)
		m := w.site()
		old.put(w, true)
		pass(2 * time.Minute)
		w.nextEntry(w.a, func(*national.Province) {})
		w.revoke(w.a, "a")
		w.check(m.once(w.origin.publisher))
		w.check(m.once(old))
		m.wantStatus(w.a, "a", statuslog.StatusRevoked)

		f := m.follow(old, w.origin.publisher)
		pass(time.Second)
		w.revoke(w.a, "b")
		w.await("a revocation", time.Second, m.has(w.a))
		if s := f.Status(); !s.Upstreams[0].IsStale || s.Upstreams[1].IsStale ||
			s.BestSource != w.origin.publisher.String() {
			t.Errorf("Status() = %+v, want the first upstream stale and the second in use", s)
		}
	})
}

func TestADifferentFederationIsRefused(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other := &world{World: trusttest.NewWorld(trusttest.Config{Time: consensustest.StartTime}), t: t}
		other.a = &province{w: other, Province: other.Admit(w.a.Code)}
		other.a.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{"1"}})
		other.NextNational(nil)
		other.a.NextList(nil)
		other.origin = other.site()
		w.check(other.origin.AcceptNationalLists(t.Context(), other.RawNationalLists()))
		other.revoke(other.a)

		m := w.site()
		err := m.once(other.origin.publisher)
		if err == nil || !strings.Contains(err.Error(), "a different federation") || m.View().National != nil {
			t.Errorf("SyncOnce() = %v, want that it names another federation", err)
		}

		w.check(m.once(w.origin.publisher))
		if err := m.once(other.origin.publisher); err == nil || !m.has(w.a, w.b)() || m.View().IsContested {
			t.Errorf("SyncOnce() = %v with data, want an error and no change", err)
		}
	})
}

func TestForksAreProvedAndPassedOn(t *testing.T) {
	for name, fork := range map[string]func(w *world, p *province){
		"two heads with one number": func(_ *world, p *province) { p.Heads = p.Heads[:1] },
		"two logs":                  func(*world, *province) {},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				twin := w.site()
				m := w.site()
				w.check(twin.once(w.origin.publisher))
				other := *w.a.Province
				tree := w.a.Tree.Clone()
				w.revoke(w.a, "a", "b", "c", "d")
				w.check(m.once(w.origin.publisher))

				other.Tree = tree
				other.Leaves = slices.Clone(other.Leaves)
				other.Heads = slices.Clone(w.a.Heads)
				p := &province{w: w, Province: &other, position: 1}
				fork(w, p)
				for _, handle := range []string{"a", "b", "x", "d", "e"} {
					p.log(consensustest.Revocation(handle))
				}

				w.check(twin.AcceptUpdate(t.Context(), p.sign()))
				refusal, _ := trust.AsRefusal(m.once(twin.publisher))
				if refusal == nil || refusal.Code != trust.Equivocation {
					t.Errorf("SyncOnce() = %v, want %s", refusal, trust.Equivocation)
				}

				behind := w.site()
				w.check(behind.once(m.publisher))
				if v := behind.View(); v.Provinces[w.a.Code].Equivocation == nil || !behind.has(w.a, w.b)() {
					t.Error("a follower of the witness is missing the proof or the first head")
				}

				behind.wantStatus(w.a, "x", 0)
			})
		})
	}
}

func TestAForkOfTheNationalListIsProvedAndPassedOn(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		twin := w.site()
		m := w.site()
		behind := w.site()
		w.nextEntry(w.a, func(*national.Province) {})
		rival := w.ConflictingNational(func(l *national.List) { l.NextUpdate++ })
		w.check(
			twin.AcceptNationalLists(
				t.Context(),
				[][]byte{w.NationalLists[0].Raw, rival.Raw, w.SignSuccessor(rival, nil).Raw},
			),
		)
		w.check(m.once(w.origin.publisher))
		if err := m.once(twin.publisher); err == nil {
			t.Error("SyncOnce() = nil for another chain")
		}

		w.check(behind.once(m.publisher))
		if v := behind.View(); !v.IsContested || v.National.Digest != w.National().Digest {
			t.Errorf("contested %t with list %s, want true with %s",
				v.IsContested, v.National.Digest, w.National().Digest)
		}
	})
}

func TestAForgedBaseDoesNotHoldTheFollower(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		dir := new(memoryDir)
		m := w.site()
		dir.put(w, true)
		pointer := must(mirrorfile.ReadPointer(must(dir.Fetch(t.Context(), mirrorfile.PointerName))))
		base := must(
			mirrorfile.ReadManifest(
				must(dir.Fetch(t.Context(), mirrorfile.BaseName(pointer.Series, pointer.BaseNumber))),
			),
		)
		base.Number = 1 << 50
		pointer.BaseNumber = 1 << 50
		dir.files.Store(base.FileName(), base.Marshal())
		dir.files.Store(mirrorfile.PointerName, pointer.Marshal())
		m.follow(dir)
		w.revoke(w.a, "a")
		dir.put(w, true)
		w.await("the honest base", 5*time.Second, m.has(w.a))
	})
}

func TestAHeadFromTheFutureIsTriedAgain(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.site()
		w.skipped.Store(day)
		w.revoke(w.a, "a")
		w.skipped.Store(0)
		f := m.follow(w.origin.publisher)
		w.await("the refusal", 5*time.Second, func() bool {
			return strings.Contains(f.Status().ProvinceErrors[w.a.Code], string(trust.FromFuture))
		})

		w.await("the other province", time.Second, m.has(w.b))
		w.skipped.Store(day)
		w.await("the head", 3*time.Second, m.has(w.a))
	})
}

func TestANameKeepsItsContent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		dir := new(memoryDir)
		dir.put(w, true)
		w.revoke(w.a, "a", "b")
		dir.put(w, false)
		w.revoke(w.a, "c")
		m := w.site()
		w.check(m.once(w.origin.publisher))
		for name, want := range dir.files.Range {
			n := must(mirrorfile.ParseName(name.(string)))
			got, err := w.origin.publisher.Fetch(t.Context(), n.String())
			if n.Kind != mirrorfile.KindPointer && string(got) != string(want.([]byte)) {
				t.Errorf("%s has changed: %v", n, err)
			}

			switch got, err := m.publisher.Fetch(t.Context(), n.String()); n.Kind {
			case mirrorfile.KindBase, mirrorfile.KindDelta:
				if !errors.Is(err, files.ErrMissing) {
					t.Errorf("another publisher has %s: %v", n, err)
				}
			case mirrorfile.KindDocument, mirrorfile.KindSubtree:
				if string(got) != string(want.([]byte)) {
					t.Errorf("%s differs at another publisher: %v", n, err)
				}
			}
		}
	})
}
