package i18n

import "testing"

func TestSingulars(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{EN.Sprintf("%s has %d peers", "a", 1), "a has 1 peer"},
		{EN.Sprintf("%d peers, %d batches, %d leaves", 0, uint64(1), 11), "0 peers, 1 batch, 11 leaves"},
		{EN.Sprintf("%.0f %% and %d lines are intact", 1.0, 1), "1 % and 1 line is intact"},
		{EN.Sprintf("%d of %d signatures", 1, 1), "1 of 1 signatures"},
		{EN.Sprintf("epoch %d drops %s", 1, "1 peers"), "epoch 1 drops 1 peers"},
	} {
		if c.got != c.want {
			t.Errorf("Sprintf() = %q, want %q", c.got, c.want)
		}
	}
}
