package photo

import (
	"errors"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
)

// A JPEG with hundreds of scans exhausts the budget. A striped image costs only in proportion to its pixels.
func TestCostlyImages(t *testing.T) {
	const ten = 10 * budget.Second
	for _, c := range []struct {
		name string
		data []byte
		want error
		most budget.Work // 0 if the budget must be exhausted
	}{
		{"a JPEG of 256 passes", costly.Passes(4096, 3072, 256), budget.ErrSpent, 0},
		{"a JPEG of one pass", costly.Passes(4096, 3072, 1), credential.ErrNoCode, budget.Second},
		{"stripes", costly.Stripes(t, 4096, 3072), credential.ErrNoCode, budget.Second},
		{"16 bits a channel", costly.Deep(t, 4096, 3072), credential.ErrNoCode, budget.Second},
		{"corners everywhere", asPNG(t, corners(160, 120)), credential.ErrNoCode, budget.Second},
	} {
		have := ten
		if c.most == 0 {
			have = budget.Second
		}
		b := budget.New(have, nil)
		_, err := Read(c.data, nil, b)
		if spent := have - b.Left(); !errors.Is(err, c.want) || c.most != 0 && spent > c.most {
			t.Errorf("%s (%d bytes): Read = %v after %d ns of work, want %v after at most %d", c.name, len(c.data), err, spent, c.want, c.most)
		}
	}
}

// Decoding and scanning stop when the request is canceled.
func TestCanceled(t *testing.T) {
	ended := make(chan struct{})
	close(ended)
	for name, data := range map[string][]byte{"PNG": asPNG(t, code(t, text, 4)), "JPEG": asJPEG(t, code(t, text, 4), 80)} {
		if got, err := Read(data, nil, budget.New(budget.Second, ended)); got != "" || !errors.Is(err, budget.ErrEnded) {
			t.Errorf("%s: Read = %q, %v, want %v", name, got, err, budget.ErrEnded)
		}
	}
	g := luminance(code(t, text, 4))
	if texts, err := scan(g, budget.New(budget.Second, ended)); len(texts) > 0 || !errors.Is(err, budget.ErrEnded) {
		t.Errorf("scan = %q, %v, want %v", texts, err, budget.ErrEnded)
	}
}
