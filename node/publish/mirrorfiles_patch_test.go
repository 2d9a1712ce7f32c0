package publish_test

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"path"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/federation/listpatch"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A patchProxy is an HTTP transport to a publisher. It counts the requests for documents.
type patchProxy struct {
	publisher     *files.Publisher
	servePatch    func(*httptest.ResponseRecorder) // if set, it responds to the requests for patches
	documentCount atomic.Int32
}

func (p *patchProxy) RoundTrip(r *http.Request) (*http.Response, error) {
	if path.Ext(r.URL.Path) == ".doc" {
		p.documentCount.Add(1)
	}

	recorder := httptest.NewRecorder()
	if path.Ext(r.URL.Path) == ".patch" && p.servePatch != nil {
		p.servePatch(recorder)
	} else {
		p.publisher.ServeHTTP(recorder, r)
	}

	return recorder.Result(), nil
}

// A patchResponder returns the status and the body of the response to a request for a patch.
type patchResponder func(base, target *dsse.Envelope) (int, []byte)

func (p *patchProxy) respondToPatchesWith(status int, body []byte) {
	p.servePatch = func(recorder *httptest.ResponseRecorder) {
		recorder.WriteHeader(status)
		recorder.Body = bytes.NewBuffer(body)
	}
}

func (p *patchProxy) asSource() files.Source {
	return files.NewHTTPSource("http://node.example", &http.Client{Transport: p}, "")
}

// A mirror that has the previous trust list gets the next one without downloading it in full.
func TestMirrorFetchesAListAsAPatch(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		mirror := w.newMirror()
		w.assertNoError(mirror.waitAndSyncOnce(w.origin.publisher))

		w.provinceA.NextList(nil)
		w.revokeAndPublish(w.provinceA, "second")

		proxy := &patchProxy{publisher: w.origin.publisher}
		mirror.startFollowing(proxy.asSource())
		mirror.waitForNewestHeads("the new list", time.Minute, w.provinceA)
		mirror.assertStatus(w.provinceA, "first", statuslog.StatusRevoked) // revoked from the start
		mirror.assertStatus(w.provinceA, "second", statuslog.StatusRevoked)
		if got := proxy.documentCount.Load(); got != 0 {
			t.Errorf("the mirror fetched %d whole lists, want 0", got)
		}
	})
}

// Each case is a bad response to a mirror's request for the patch from its trust list (base) to the
// next one (target).
func TestMirrorFallsBackToTheWholeList(t *testing.T) {
	for name, respond := range map[string]patchResponder{
		"publisher without patches":  func(_, _ *dsse.Envelope) (int, []byte) { return http.StatusNotFound, nil },
		"proxy that rejects patches": func(_, _ *dsse.Envelope) (int, []byte) { return http.StatusForbidden, nil },
		"wrong base": func(_, target *dsse.Envelope) (int, []byte) {
			return http.StatusOK, must(listpatch.Make(target.Payload, target))
		},
		"wrong digest": func(base, _ *dsse.Envelope) (int, []byte) {
			return http.StatusOK, must(listpatch.Make(nil, base))
		},
		"wrong signatures": func(base, target *dsse.Envelope) (int, []byte) {
			target.Signatures = base.Signatures
			return http.StatusOK, must(listpatch.Make(base.Payload, target))
		},
		"truncated": func(base, target *dsse.Envelope) (int, []byte) {
			return http.StatusOK, must(listpatch.Make(base.Payload, target))[:40]
		},
		"too large": func(_, _ *dsse.Envelope) (int, []byte) {
			return http.StatusOK, make([]byte, mirrorfile.FileName{Kind: mirrorfile.KindPatch}.MaxBytes()+1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTwoProvinces(t, func(t *testing.T, w *world) {
				mirror := w.newMirror()
				w.assertNoError(mirror.waitAndSyncOnce(w.origin.publisher))

				base := must(list.ParseEnvelope(w.provinceA.Lists[0].Raw))
				target := must(list.ParseEnvelope(w.provinceA.NextList(nil).Raw))
				w.revokeAndPublish(w.provinceA, "second")

				proxy := &patchProxy{publisher: w.origin.publisher}
				proxy.respondToPatchesWith(respond(base, target))
				mirror.startFollowing(proxy.asSource())
				mirror.waitForNewestHeads("the new list", time.Minute, w.provinceA)
				mirror.assertStatus(w.provinceA, "first", statuslog.StatusRevoked) // revoked from the start
				mirror.assertStatus(w.provinceA, "second", statuslog.StatusRevoked)
				if got := proxy.documentCount.Load(); got != 1 {
					t.Errorf("the mirror fetched %d whole lists, want 1", got)
				}
			})
		})
	}
}

// A patch is named by a province and by the digests of the trust lists from and to which it leads.
// The publisher serves patches to the current list from the previous list or from nothing. It
// serves none from an unknown list, backwards, or for the wrong province.
func TestPublisherServesOnlyPatchesToPublishedLists(t *testing.T) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		oldDigest := w.provinceA.Lists[0].Digest
		newDigest := w.provinceA.NextList(nil).Digest
		w.publishHead(w.provinceA)

		for name, wantErr := range map[string]error{
			mirrorfile.PatchName(w.provinceA.Code, oldDigest, newDigest):       nil,
			mirrorfile.PatchName(w.provinceA.Code, trust.Digest{}, newDigest):  nil,
			mirrorfile.PatchName(w.provinceA.Code, trust.Digest{1}, newDigest): files.ErrMissing,
			mirrorfile.PatchName(w.provinceA.Code, newDigest, oldDigest):       files.ErrMissing,
			mirrorfile.PatchName(w.provinceB.Code, oldDigest, newDigest):       files.ErrMissing,
		} {
			if _, err := w.origin.publisher.Fetch(t.Context(), name); !errors.Is(err, wantErr) {
				t.Errorf("Fetch(%s) = %v, want %v", name, err, wantErr)
			}
		}
	})
}
