//go:build integration

package list_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Each list exceeds one limit: the number of anchors, the size, or the compressed size. Draft
// refuses it and names that limit.
func TestDraftRefusesWithLimitAndRemedy(t *testing.T) {
	const certsPerMiB = 64 // each has 16 KiB

	withCertificates := func(count int, certificate func() []byte) *list.List {
		l := newFirstList()
		l.Anchors = nil
		for i := range count {
			l.Anchors = append(l.Anchors, newAnchor(fmt.Sprintf("a%06d", i), certificate()))
		}

		return l
	}
	randomBytes := func() []byte {
		b := make([]byte, 16<<10)
		_, _ = rand.Read(b)
		return b
	}
	zeros := make([]byte, 16<<10)

	for limit, l := range map[int]*list.List{
		list.MaxAnchors:         withCertificates(list.MaxAnchors+1, func() []byte { return nil }),
		list.MaxBytes:           withCertificates(108*certsPerMiB, func() []byte { return zeros }),
		list.MaxCompressedBytes: withCertificates(30*certsPerMiB, randomBytes),
	} {
		_, err := l.Draft()
		want := fmt.Sprintf("at most %d; published anchors cannot be removed", limit)
		if refusalCode(err) != trust.TooLarge || !strings.Contains(err.Error(), want) {
			t.Errorf("Draft() = %v, want %s with %q", err, trust.TooLarge, want)
		}
	}
}

func TestDraftIsTheUnsignedList(t *testing.T) {
	l := newFirstList()
	l.Anchors = nil
	for i := range 600 { // there is no limit on the CRL addresses of all anchors together
		a := newAnchor(fmt.Sprintf("a%06d", i), []byte("certificate"))
		for n := range list.MaxCRLs {
			a.CRLs = append(a.CRLs, fmt.Sprintf("http://crl.example/%d-%d.crl", i, n))
		}

		l.Anchors = append(l.Anchors, a)
	}

	if doc := must(l.Draft()); !bytes.Equal(doc.Raw, must(l.Sign())) {
		t.Error("Draft().Raw differs from the result of Sign without keys")
	}
}
