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

// assertMirrorGetsNewListAndRevocation publishes a list and a revocation, and checks that a mirror gets both with
// wantDocuments downloads of the whole list. respond may be nil.
func assertMirrorGetsNewListAndRevocation(t *testing.T, respond patchResponder, wantDocuments int32) {
	withTwoProvinces(t, func(t *testing.T, w *world) {
		mirror := w.newMirror()
		w.assertNoError(mirror.waitAndSyncOnce(w.origin.publisher))

		base := must(list.ParseEnvelope(w.provinceA.Lists[0].Raw))
		target := must(list.ParseEnvelope(w.provinceA.NextList(nil).Raw))
		w.revokeAndPublish(w.provinceA, "second")

		proxy := &patchProxy{publisher: w.origin.publisher}
		if respond != nil {
			status, body := respond(base, target)
			proxy.servePatch = func(recorder *httptest.ResponseRecorder) {
				recorder.WriteHeader(status)
				recorder.Body = bytes.NewBuffer(body)
			}
		}

		mirror.startFollowing(files.NewHTTPSource("http://node.example", &http.Client{Transport: proxy}, ""))
		mirror.waitForNewestHeads("the new list", time.Minute, w.provinceA)
		mirror.assertStatus(w.provinceA, "first", statuslog.StatusRevoked)
		mirror.assertStatus(w.provinceA, "second", statuslog.StatusRevoked)
		if got := proxy.documentCount.Load(); got != wantDocuments {
			t.Errorf("the mirror fetched %d documents, want %d", got, wantDocuments)
		}
	})
}

// A mirror that has the previous trust list gets the next one without downloading it in full.
func TestMirrorFetchesAListAsAPatch(t *testing.T) {
	const wantWholeListDownloads = 0

	var honestPublisher patchResponder // nil leaves the responses unchanged
	assertMirrorGetsNewListAndRevocation(t, honestPublisher, wantWholeListDownloads)
}

// Each case is a bad response to a mirror's request for the patch from its trust list (base) to the
// next one (target).
func TestMirrorFallsBackToTheWholeList(t *testing.T) {
	const wantWholeListDownloads = 1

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
		t.Run(name, func(t *testing.T) { assertMirrorGetsNewListAndRevocation(t, respond, wantWholeListDownloads) })
	}
}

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
