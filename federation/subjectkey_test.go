package federation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// heldKeys are the subject keys that a node holds.
type heldKeys []*statuslog.SubjectKey

func (h heldKeys) SubjectKey(d trust.Digest) *statuslog.SubjectKey {
	for _, k := range h {
		if k.Digest() == d {
			return k
		}
	}

	return nil
}

func subjectKey(b byte) *statuslog.SubjectKey {
	return must(statuslog.ReadSubjectKey(bytes.Repeat([]byte{b}, statuslog.SubjectKeySize)))
}

// A subject key is fetched from any province that holds it. Unlisted keys are not served.
func TestSubjectKeyIsFetched(t *testing.T) {
	bubble(t, func(t *testing.T) {
		one := subjectKey(1)
		secret := subjectKey(2)
		w := newWorld(t, sh, zj, gd)
		w.at[sh].keys = heldKeys{one, secret}
		w.at[gd].keys = heldKeys{one}
		w.at[sh].reg.setList(func(l *list.List) { l.SubjectKeyDigest = one.Digest() })
		w.startAll()
		w.at[sh].reg.signHead(leaf(0, 10))
		later(2 * time.Second)

		if got, err := w.at[zj].node.FetchSubjectKey(t.Context(), sh, one.Digest()); err != nil || *got != *one {
			t.Errorf("SubjectKey of %s = %v, %v, want %v", sh, got, err, one)
		}

		if got, err := w.at[zj].node.FetchSubjectKey(t.Context(), sh, secret.Digest()); !errors.Is(err, ErrNotHeld) {
			t.Errorf("SubjectKey that no list names = %v, %v, want %v", got, err, ErrNotHeld)
		}

		if got, err := w.at[zj].node.FetchSubjectKey(t.Context(), gd, one.Digest()); !errors.Is(err, ErrNotHeld) {
			t.Errorf("SubjectKey of another province = %v, %v, want %v", got, err, ErrNotHeld)
		}

		w.at[sh].close()
		later(2 * time.Second)
		if got, err := w.at[zj].node.FetchSubjectKey(t.Context(), sh, one.Digest()); err != nil || *got != *one {
			t.Errorf("SubjectKey with %s away = %v, %v, want %v from %s", sh, got, err, one, gd)
		}
	})
}

// A key with the wrong SM3 is rejected and does not appear in the error. The next peer is asked.
func TestWrongSubjectKey(t *testing.T) {
	bubble(t, func(t *testing.T) {
		one := subjectKey(1)
		false1 := subjectKey(9)
		w := newWorld(t, sh, zj, gd)
		w.at[sh].reg.setList(func(l *list.List) { l.SubjectKeyDigest = one.Digest() })
		w.startAll()
		w.at[sh].reg.signHead(leaf(0, 10))
		later(2 * time.Second)
		for _, answer := range [][]byte{false1.Bytes(), make([]byte, 32)} {
			answerWith(w.at[sh], wire.SubjectKeyProtocol, func(*wire.SubjectKeyRequest) wire.Message {
				return &wire.SubjectKeyResponse{Key: answer}
			})

			key, err := w.at[zj].node.FetchSubjectKey(t.Context(), sh, one.Digest())
			if key != nil || err == nil || strings.Contains(fmt.Sprint(err), fmt.Sprintf("%x", answer[:4])) {
				t.Errorf("SubjectKey from a liar = %v, %v, want an error without the key in it", key, err)
			}
		}

		got := w.at[zj].counted("refusals_total", "province="+string(sh), "code="+string(trust.Contradiction))
		if got != 2 {
			t.Errorf("refusals = %d, want 2", got)
		}

		w.at[sh].swallow(wire.SubjectKeyProtocol)
		start := time.Now()
		if key, err := w.at[zj].node.FetchSubjectKey(t.Context(), sh, one.Digest()); key != nil || err == nil {
			t.Errorf("SubjectKey from who never answers = %v, %v, want an error", key, err)
		}

		if took := time.Since(start); took > wire.SubjectKeyProtocol.Timeout {
			t.Errorf("SubjectKey took %s, want at most %s", took, wire.SubjectKeyProtocol.Timeout)
		}

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := w.at[zj].node.FetchSubjectKey(ctx, sh, one.Digest()); err == nil {
			t.Error("SubjectKey after its context ended = no error")
		}
	})
}

// A suspended province gets no keys.
func TestSubjectKeyOfSuspended(t *testing.T) {
	bubble(t, func(t *testing.T) {
		one := subjectKey(1)
		w := newWorld(t, sh, zj)
		w.at[sh].keys = heldKeys{one}
		w.at[sh].reg.setList(func(l *list.List) { l.SubjectKeyDigest = one.Digest() })
		w.startAll()
		w.at[sh].reg.signHead(leaf(0, 10))
		later(2 * time.Second)
		asked := func() []byte {
			got, _ := w.at[zj].try(w.at[sh], wire.SubjectKeyProtocol, func(s network.Stream) {
				_ = wire.Write(s, &wire.SubjectKeyRequest{Province: sh, Digest: one.Digest()})
			})

			return got
		}
		if !bytes.Contains(asked(), one.Bytes()) {
			t.Fatal("an admitted peer is not given the key")
		}

		w.publishNational(suspend(zj))
		if err := w.at[sh].reg.AcceptNationalLists(t.Context(), w.RawNationalLists()); err != nil {
			t.Fatal(err)
		}

		later(3 * time.Second)
		if got := asked(); len(got) != 0 {
			t.Errorf("a suspended province's peer is given %d bytes, want none", len(got))
		}
	})
}
