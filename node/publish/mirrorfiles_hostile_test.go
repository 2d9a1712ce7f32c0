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

type tamperFunc = func(ctx context.Context, name string, raw []byte) ([]byte, error)

// forgeManifests edits the entries of every base and delta, and gives the file a right checksum.
func forgeManifests(edit func(*mirrorfile.Province)) tamperFunc {
	return func(_ context.Context, _ string, raw []byte) ([]byte, error) {
		manifest, err := mirrorfile.ReadManifest(raw)
		if err != nil {
			return raw, nil
		}

		for i := range manifest.Provinces {
			edit(&manifest.Provinces[i])
		}

		return manifest.Marshal(), nil
	}
}

func flipBitInFiles(suffix string) tamperFunc {
	return func(_ context.Context, name string, raw []byte) ([]byte, error) {
		if strings.HasSuffix(name, suffix) {
			raw[len(raw)/2] ^= 1
		}

		return raw, nil
	}
}

// TestAChangedDeltaIsMadeUpFor checks that a mirror gets a revocation although its upstream tampers
// with the deltas.
func TestAChangedDeltaIsMadeUpFor(t *testing.T) {
	for name, tamper := range map[string]tamperFunc{
		"one byte": flipBitInFiles(".delta"),
		"one byte of a leaf, with a new checksum": forgeManifests(func(p *mirrorfile.Province) {
			for _, leaf := range p.Leaves {
				leaf[len(leaf)/2] ^= 1
			}
		}),
		"no leaves, but it says all": forgeManifests(func(p *mirrorfile.Province) {
			p.FirstNewLeaf += uint64(len(p.Leaves))
			p.Leaves = nil
		}),
	} {
		t.Run(name, func(t *testing.T) {
			withTwoProvinces(t, func(t *testing.T, w *world) {
				mirror := w.newMirror()
				mirror.startFollowing(newSpySource(w.origin.publisher, tamper))
				mirror.waitForNewestHeads("the base", 5*time.Second, w.provinceA, w.provinceB)
				w.revokeAndPublish(w.provinceA, "a")
				mirror.waitForNewestHeads("the revocation", time.Second, w.provinceA)
				mirror.assertStatus(w.provinceA, "a", statuslog.StatusRevoked)
			})
		})
	}
}

// A mirror adopts no head from an upstream that forges or withholds files, and catches up once an
// honest upstream has the data.
func TestABadUpstreamOnlyMakesStale(t *testing.T) {
	for name, test := range map[string]struct {
		tamper tamperFunc
		want   string // in its error
	}{
		"a changed subtree":  {flipBitInFiles(".log"), "corrupt"},
		"a changed document": {flipBitInFiles(".doc"), "corrupt"},
		"a forged head": {
			forgeManifests(func(p *mirrorfile.Province) { p.Head[len(p.Head)-1] ^= 1 }),
			string(trust.BadSignature),
		},
		"another edge": {
			forgeManifests(func(p *mirrorfile.Province) { p.Edge[0][0] ^= 1 }),
			string(trust.RootMismatch),
		},
		"invented truncated events": {
			forgeManifests(func(p *mirrorfile.Province) { p.TruncatedDocuments = mirrorfile.Digests{p.TrustList} }),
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
			withTwoProvinces(t, func(t *testing.T, w *world) {
				mirror := w.newMirror()
				bad := (&spySource{name: "bad"}).resetTo(w.origin.publisher, test.tamper)
				good := (&spySource{name: "good"}).resetTo(new(memoryDir), noTampering)
				f := mirror.startFollowing(bad, good)
				advanceClock(time.Second)
				got := f.Status().Upstreams[0].Error
				if !strings.Contains(got, test.want) {
					t.Errorf("the upstream's error = %q, want %q in it", got, test.want)
				}

				if mirror.hasNewestHeads(w.provinceA) || mirror.hasNewestHeads(w.provinceB) {
					t.Error("the mirror adopted a head from the bad upstream")
				}

				good.resetTo(w.origin.publisher, noTampering)
				mirror.waitForNewestHeads("the other upstream", 10*time.Second, w.provinceA, w.provinceB)
				w.revokeAndPublish(w.provinceA, "a")
				mirror.waitForNewestHeads("a revocation", time.Second, w.provinceA)
				if s := f.Status(); len(s.ProvinceErrors) > 0 || !s.IsInitialLoadDone {
					t.Errorf("Status() = %+v, want no refused province", s)
				}
			})
		})
	}
}

// A lying upstream announces a proof of misconduct for three provinces, which is as many as a
// mirror fetches at a time, and hangs when that file is requested. The mirror still gets a fourth
// province's change from its honest upstream within three seconds.
func TestAStallingUpstreamDoesNotStarveAnother(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		codes := []trust.Province{"510000", "520000", "530000"}
		for _, code := range codes {
			w.Admit(code)
		}

		w.NextNational(nil)
		w.assertNoError(w.origin.AcceptNationalLists(t.Context(), w.RawNationalLists()))
		for _, code := range codes {
			p := &province{w: w, Province: w.Provinces[code]}
			p.NextList(nil)
			w.publishHead(p)
		}

		missingProof := trust.Digest{1}
		liar := &stallingSource{
			name: mirrorfile.DocumentName(missingProof),
			Source: newSpySource(w.origin.publisher, forgeManifests(func(p *mirrorfile.Province) {
				if slices.Contains(codes, p.Code) {
					p.EquivocationProof = mirrorfile.Digests{missingProof}
				}
			})),
		}

		mirror := w.newMirror()
		mirror.startFollowing(liar, w.origin.publisher)
		advanceClock(5 * time.Minute)
		w.provinceA.NextList(nil)
		w.revokeAndPublish(w.provinceA, "a")
		mirror.waitForNewestHeads("a new trust list", 3*time.Second, w.provinceA)
	})
}

// A stallingSource never responds to requests for one file.
type stallingSource struct {
	files.Source
	name string
}

func (s *stallingSource) Fetch(ctx context.Context, name string) ([]byte, error) {
	if name == s.name {
		<-ctx.Done()
		return nil, ctx.Err()
	}

	return s.Source.Fetch(ctx, name)
}

// An upstream with an old base cannot undo a revocation, and is reported as stale.
func TestOldDataChangesNothing(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		old := new(memoryDir)
		mirror := w.newMirror()
		old.copyNewestBase(w)
		advanceClock(2 * time.Minute) // long enough for that base to count as stale
		w.publishNationalEntry(w.provinceA, func(*national.Province) {})
		w.revokeAndPublish(w.provinceA, "a")
		w.assertNoError(mirror.waitAndSyncOnce(w.origin.publisher))
		w.assertNoError(mirror.waitAndSyncOnce(old))
		mirror.assertStatus(w.provinceA, "a", statuslog.StatusRevoked)

		f := mirror.startFollowing(old, w.origin.publisher)
		advanceClock(time.Second)
		w.revokeAndPublish(w.provinceA, "b")
		mirror.waitForNewestHeads("a revocation", time.Second, w.provinceA)
		s := f.Status()
		if !s.Upstreams[0].IsStale {
			t.Error("Upstreams[0].IsStale = false, want true")
		}

		if s.Upstreams[1].IsStale {
			t.Error("Upstreams[1].IsStale = true, want false")
		}

		if want := w.origin.publisher.String(); s.BestSource != want {
			t.Errorf("BestSource = %v, want %v", s.BestSource, want)
		}
	})
}

func TestADifferentFederationIsRefused(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		// The other federation has the same province code, but its own keys and national list.
		other := &world{World: trusttest.NewWorld(trusttest.Config{Time: consensustest.StartTime}), t: t}
		other.provinceA = &province{w: other, Province: other.Admit(w.provinceA.Code)}
		other.provinceA.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{"1"}})
		other.NextNational(nil)
		other.provinceA.NextList(nil)
		other.origin = other.newMirror()
		w.assertNoError(other.origin.AcceptNationalLists(t.Context(), other.RawNationalLists()))
		other.publishHead(other.provinceA)

		mirror := w.newMirror()
		err := mirror.waitAndSyncOnce(other.origin.publisher)
		if err == nil {
			t.Fatal("SyncOnce() succeeded, want an error")
		}

		if !strings.Contains(err.Error(), "a different federation") {
			t.Errorf("SyncOnce(): error = %q, want a different federation in it", err)
		}

		if mirror.View().National != nil {
			t.Error("SyncOnce(): the mirror adopted the national list of a different federation")
		}

		w.assertNoError(mirror.waitAndSyncOnce(w.origin.publisher))
		err = mirror.waitAndSyncOnce(other.origin.publisher)
		if err == nil {
			t.Error("SyncOnce() with data succeeded, want an error")
		}

		if !mirror.hasNewestHeads(w.provinceA, w.provinceB) {
			t.Error("SyncOnce() with data: the mirror has lost its heads")
		}

		if mirror.View().IsContested {
			t.Error("SyncOnce() with data: mirror.View().IsContested = true, want false")
		}
	})
}

// A mirror that sees two conflicting histories of a province keeps the first, and passes a proof of
// the conflict to its followers.
func TestForksAreProvedAndPassedOn(t *testing.T) {
	for name, fork := range map[string]func(w *world, p *province){
		"two heads with one number": func(_ *world, p *province) { p.Heads = p.Heads[:1] },
		"two logs":                  func(*world, *province) {},
	} {
		t.Run(name, func(t *testing.T) {
			withTwoProvinces(t, func(t *testing.T, w *world) {
				twin := w.newMirror()
				mirror := w.newMirror()
				w.assertNoError(twin.waitAndSyncOnce(w.origin.publisher))

				// Copy the province's state before the histories diverge.
				other := *w.provinceA.Province
				tree := w.provinceA.Tree.Clone()
				w.revokeAndPublish(w.provinceA, "a", "b", "c", "d")
				w.assertNoError(mirror.waitAndSyncOnce(w.origin.publisher))

				// The twin gets the second history, which revokes "x" instead of "c".
				other.Tree = tree
				other.Leaves = slices.Clone(other.Leaves)
				other.Heads = slices.Clone(w.provinceA.Heads)
				p := &province{w: w, Province: &other, position: 1} // the histories share one leaf
				fork(w, p)
				for _, handle := range []string{"a", "b", "x", "d", "e"} {
					p.appendBatch(consensustest.Revocation(handle))
				}

				w.assertNoError(twin.AcceptUpdate(t.Context(), p.signUpdate()))
				refusal, _ := trust.AsRefusal(mirror.waitAndSyncOnce(twin.publisher))
				if refusal == nil || refusal.Code != trust.Equivocation {
					t.Errorf("SyncOnce() = %v, want %s", refusal, trust.Equivocation)
				}

				behind := w.newMirror()
				w.assertNoError(behind.waitAndSyncOnce(mirror.publisher))
				v := behind.View()
				if v.Provinces[w.provinceA.Code].Equivocation == nil {
					t.Error("a follower of the witness is missing the proof")
				}

				if !behind.hasNewestHeads(w.provinceA, w.provinceB) {
					t.Error("a follower of the witness is missing the first head")
				}

				behind.assertStatus(w.provinceA, "x", noStatus)
			})
		})
	}
}

// The origin and the twin have different national lists with the same number. A mirror that syncs
// from both refuses the second. A further mirror that syncs only from it gets the first list, and
// learns that the list is contested.
func TestAForkOfTheNationalListIsProvedAndPassedOn(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		twin := w.newMirror()
		mirror := w.newMirror()
		behind := w.newMirror()
		w.publishNationalEntry(w.provinceA, func(*national.Province) {})
		rival := w.ConflictingNational(func(l *national.List) { l.NextUpdate++ })
		rivalChain := [][]byte{w.NationalLists[0].Raw, rival.Raw, w.SignSuccessor(rival, nil).Raw}
		w.assertNoError(twin.AcceptNationalLists(t.Context(), rivalChain))
		w.assertNoError(mirror.waitAndSyncOnce(w.origin.publisher))
		if err := mirror.waitAndSyncOnce(twin.publisher); err == nil {
			t.Error("SyncOnce() = nil for another chain")
		}

		w.assertNoError(behind.waitAndSyncOnce(mirror.publisher))
		if v := behind.View(); !v.IsContested || v.National.Digest != w.National().Digest {
			t.Errorf("contested %t with list %s, want true with %s",
				v.IsContested, v.National.Digest, w.National().Digest)
		}
	})
}

// A mirror's source first offers a snapshot (base) with a forged, huge number. The mirror still
// accepts the next genuine snapshot, although its number is lower.
func TestAForgedBaseDoesNotHoldTheFollower(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		dir := new(memoryDir)
		mirror := w.newMirror()
		dir.copyNewestBase(w)
		pointer := must(mirrorfile.ReadPointer(must(dir.Fetch(t.Context(), mirrorfile.PointerName))))
		baseName := mirrorfile.BaseName(pointer.Series, pointer.BaseNumber)
		base := must(mirrorfile.ReadManifest(must(dir.Fetch(t.Context(), baseName))))
		base.Number = 1 << 50
		pointer.BaseNumber = 1 << 50
		dir.files.Store(base.FileName(), base.Marshal())
		dir.files.Store(mirrorfile.PointerName, pointer.Marshal())
		mirror.startFollowing(dir)
		w.revokeAndPublish(w.provinceA, "a")
		dir.copyNewestBase(w)
		mirror.waitForNewestHeads("the honest base", 5*time.Second, w.provinceA)
	})
}

// Province A signs a head while all clocks are a day ahead. The mirror refuses the head until its
// clock reaches that time.
func TestAHeadFromTheFutureIsTriedAgain(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		mirror := w.newMirror()
		w.clockOffset.Store(day)
		w.revokeAndPublish(w.provinceA, "a")
		w.clockOffset.Store(0)
		f := mirror.startFollowing(w.origin.publisher)
		w.waitFor("the refusal", 5*time.Second, func() bool {
			return strings.Contains(f.Status().ProvinceErrors[w.provinceA.Code], string(trust.FromFuture))
		})

		mirror.waitForNewestHeads("the other province", time.Second, w.provinceB)
		w.clockOffset.Store(day)
		mirror.waitForNewestHeads("the head", 3*time.Second, w.provinceA)
	})
}

// Published files other than the pointer never change. Documents and subtrees are the same at every
// publisher, while bases and deltas belong to one publisher.
func TestANameKeepsItsContent(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		dir := new(memoryDir)
		dir.copyNewestBase(w)
		w.revokeAndPublish(w.provinceA, "a", "b")
		dir.copyNewestDelta(w)
		w.revokeAndPublish(w.provinceA, "c")
		mirror := w.newMirror()
		w.assertNoError(mirror.waitAndSyncOnce(w.origin.publisher))
		for name, want := range dir.files.Range {
			n := must(mirrorfile.ParseName(name.(string)))
			got, err := w.origin.publisher.Fetch(t.Context(), n.String())
			if n.Kind != mirrorfile.KindPointer && string(got) != string(want.([]byte)) {
				t.Errorf("%s has changed: %v", n, err)
			}

			switch got, err := mirror.publisher.Fetch(t.Context(), n.String()); n.Kind {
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
