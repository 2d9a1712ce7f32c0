package qrcode

import (
	"reflect"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
)

// TestDecodeKeepsNothingShared compares concurrent and sequential results. Results must not point
// into pooled buffers.
func TestDecodeKeepsNothingShared(t *testing.T) {
	key := newKey(t)
	texts := []string{
		mustEncode(t, licenceClaims(), key),
		mustEncode(t, presentationClaims(), key, []byte{0x30, 1}, []byte{0x30, 2}),
		qrcodetest.Pack(marshalSign1(t, goodHeader(), cborMap{}, goodClaims())),
		"HT1:" +
			qrcodetest.Base45(appendZlibStored(
				nil,
				marshalSign1(t, withKey(goodHeader(), labelKID, []byte("otherkid")), cborMap{}, goodClaims()),
			)),
		"HT1:" + qrcodetest.Base45(newZlibBomb(t, smallBombMiB)), // rejected, but uses the same buffers
	}
	want := make([]*credential.Credential, len(texts))
	for i, text := range texts {
		want[i], _ = Decode(text)
	}

	var running sync.WaitGroup
	for worker := range 4 {
		running.Go(func() {
			got := make([]*credential.Credential, len(texts))
			for round := range 100 {
				for i := range texts {
					at := (i + worker + round) % len(texts)
					got[at], _ = Decode(texts[at])
				}

				// Compare last, to detect a later Decode that changed an earlier result.
				if !reflect.DeepEqual(got, want) {
					t.Errorf("worker %d, round %d: Decode gives another result than alone", worker, round)
					return
				}
			}
		})
	}

	running.Wait()
	for i, text := range texts[:4] {
		if again, err := Decode(text); err != nil || !reflect.DeepEqual(again, want[i]) {
			t.Errorf("Decode(code %d) = %+v, %v, want %+v", i, again, err, want[i])
		}
	}
}
