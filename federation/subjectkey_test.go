package federation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// fakeKeyStore are the subject keys that a node holds.
type fakeKeyStore []*statuslog.SubjectKey

func (h fakeKeyStore) SubjectKey(d trust.Digest) *statuslog.SubjectKey {
	for _, k := range h {
		if k.Digest() == d {
			return k
		}
	}

	return nil
}

func newSubjectKey(b byte) *statuslog.SubjectKey {
	return must(statuslog.ReadSubjectKey(bytes.Repeat([]byte{b}, statuslog.SubjectKeySize)))
}

// A subject key is fetched from any province that holds it. Unlisted keys are not served.
func TestSubjectKeyIsFetched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listedKey := newSubjectKey(1)
		unlistedKey := newSubjectKey(2)
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.at[shanghai].subjectKeys = fakeKeyStore{listedKey, unlistedKey}
		w.at[guangdong].subjectKeys = fakeKeyStore{listedKey}
		w.at[shanghai].reg.signNextList(func(l *list.List) { l.SubjectKeyDigest = listedKey.Digest() })
		w.startAll()
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(2 * time.Second)

		got, err := w.at[zhejiang].node.FetchSubjectKey(t.Context(), shanghai, listedKey.Digest())
		if err != nil || *got != *listedKey {
			t.Errorf("FetchSubjectKey of %s = %v, %v, want %v", shanghai, got, err, listedKey)
		}

		got, err = w.at[zhejiang].node.FetchSubjectKey(t.Context(), shanghai, unlistedKey.Digest())
		if !errors.Is(err, ErrNotHeld) {
			t.Errorf("FetchSubjectKey that no list names = %v, %v, want %v", got, err, ErrNotHeld)
		}

		got, err = w.at[zhejiang].node.FetchSubjectKey(t.Context(), guangdong, listedKey.Digest())
		if !errors.Is(err, ErrNotHeld) {
			t.Errorf("FetchSubjectKey of another province = %v, %v, want %v", got, err, ErrNotHeld)
		}

		w.at[shanghai].close()
		advanceClock(2 * time.Second)
		got, err = w.at[zhejiang].node.FetchSubjectKey(t.Context(), shanghai, listedKey.Digest())
		if err != nil || *got != *listedKey {
			t.Errorf("FetchSubjectKey with %s away = %v, %v, want %v from %s", shanghai, got, err, listedKey, guangdong)
		}
	})
}

// A key with the wrong SM3 is rejected and does not appear in the error. A fetch from a silent peer
// ends within the timeout.
func TestWrongSubjectKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listedKey := newSubjectKey(1)
		wrongKey := newSubjectKey(9)
		w := newWorld(t, shanghai, zhejiang, guangdong)
		w.at[shanghai].reg.signNextList(func(l *list.List) { l.SubjectKeyDigest = listedKey.Digest() })
		w.startAll()
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(2 * time.Second)
		for _, answer := range [][]byte{wrongKey.Bytes(), make([]byte, 32)} {
			respondWith(w.at[shanghai], wire.SubjectKeyProtocol, func(*wire.SubjectKeyRequest) wire.Message {
				return &wire.SubjectKeyResponse{Key: answer}
			})

			key, err := w.at[zhejiang].node.FetchSubjectKey(t.Context(), shanghai, listedKey.Digest())
			if key != nil || err == nil {
				t.Errorf("FetchSubjectKey() from a liar = %v, %v, want only an error", key, err)
			}

			if strings.Contains(fmt.Sprint(err), fmt.Sprintf("%x", answer[:4])) {
				t.Errorf("the error reveals the key: %v", err)
			}
		}

		got := w.at[zhejiang].counterValue("refusals_total", "province="+string(shanghai),
			"code="+string(trust.Contradiction))
		if got != 2 {
			t.Errorf("refusals = %d, want 2", got)
		}

		w.at[shanghai].neverRespondTo(wire.SubjectKeyProtocol)
		start := time.Now()
		key, err := w.at[zhejiang].node.FetchSubjectKey(t.Context(), shanghai, listedKey.Digest())
		if key != nil || err == nil {
			t.Errorf("FetchSubjectKey from a silent peer = %v, %v, want an error", key, err)
		}

		if took := time.Since(start); took > wire.SubjectKeyProtocol.Timeout {
			t.Errorf("FetchSubjectKey took %s, want at most %s", took, wire.SubjectKeyProtocol.Timeout)
		}

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := w.at[zhejiang].node.FetchSubjectKey(ctx, shanghai, listedKey.Digest()); err == nil {
			t.Error("FetchSubjectKey after its context ended = no error")
		}
	})
}

// A suspended province gets no keys.
func TestSubjectKeyOfSuspended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listedKey := newSubjectKey(1)
		w := newWorld(t, shanghai, zhejiang)
		w.at[shanghai].subjectKeys = fakeKeyStore{listedKey}
		w.at[shanghai].reg.signNextList(func(l *list.List) { l.SubjectKeyDigest = listedKey.Digest() })
		w.startAll()
		w.at[shanghai].reg.appendAndSignHead(smallLeafAt(0))
		advanceClock(2 * time.Second)
		requestKey := func() []byte {
			got, _ := w.at[zhejiang].sendRaw(w.at[shanghai], wire.SubjectKeyProtocol, func(s network.Stream) {
				_ = wire.Write(s, &wire.SubjectKeyRequest{Province: shanghai, Digest: listedKey.Digest()})
			})

			return got
		}
		if !bytes.Contains(requestKey(), listedKey.Bytes()) {
			t.Fatal("an admitted peer is not given the key")
		}

		w.signNextNational(suspend(zhejiang))
		if err := w.at[shanghai].reg.AcceptNationalLists(t.Context(), w.RawNationalLists()); err != nil {
			t.Fatal(err)
		}

		advanceClock(3 * time.Second)
		if got := requestKey(); len(got) != 0 {
			t.Errorf("a suspended province's peer is given %d bytes, want none", len(got))
		}
	})
}
