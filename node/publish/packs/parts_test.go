//go:build integration

package packs

import (
	"bytes"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
)

func TestAnswersAreBounded(t *testing.T) {
	var all []lazyPart
	for i := range byte(5) {
		all = append(all, newPartFromBytes(bytes.Repeat([]byte{i}, pack.TargetResponseBytes/2)))
	}

	var have []trust.Digest
	for request, want := range []int{2, 2, 1, 0} {
		p := newPartCollector(have)
		for _, x := range append(all, all[4]) {
			p.addIfNeeded(x)
		}

		if len(p.parts) != want {
			t.Fatalf("answer %d has %d parts, want %d", request, len(p.parts), want)
		}

		for _, content := range p.parts {
			have = append(have, pack.RefOf(content).Digest)
		}
	}
}
