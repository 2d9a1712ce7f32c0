package golomb

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/hutong-project/hutong/trust"
)

func subject(prefix uint64) (s trust.Subject) {
	binary.BigEndian.PutUint64(s[:], prefix)
	return s
}

// roundTrip builds a set of n random subjects and checks that it contains them.
func roundTrip(t *testing.T, n int) (Set, []byte) {
	t.Helper()
	var b Builder
	random := rand.NewPCG(1, 1)
	for range n {
		b.Add(random.Uint64())
	}

	count, code := b.Encode()
	set, err := Decode(count, code)
	if err != nil {
		t.Fatal(err)
	}

	random.Seed(1, 1)
	for i := range n {
		if !set.MayContain(subject(random.Uint64())) {
			t.Fatalf("subject %d of %d is missing", i, n)
		}
	}

	return set, code
}

func TestSizeIsNearTheBound(t *testing.T) {
	for _, n := range []int{100, 10_000, 200_000} {
		_, code := roundTrip(t, n)
		ratio := float64(8*len(code)) / (float64(n) * math.Log2(FalseHitOneIn))
		t.Logf("%d subjects: %d bytes, %.3f times the bound", n, len(code), ratio)
		if ratio > 1.1 {
			t.Errorf("%d subjects take %.3f times the bound, want at most 1.1", n, ratio)
		}
	}
}

// Evenly spaced probes, one per possible value, measure the rate exactly.
func TestFalseHitRate(t *testing.T) {
	const (
		n      = 8
		probes = 8 * FalseHitOneIn
	)
	set, _ := roundTrip(t, n)
	const step = math.MaxUint64 / probes
	hits := 0
	for i := range uint64(probes) {
		if set.MayContain(subject(i*step + step/2)) {
			hits++
		}
	}

	if hits != n {
		t.Errorf("%d hits in %d probes, want %d", hits, probes, n)
	}
}

// The values are 0 and 784931 = 2^19 + 0x3fa23.
func TestKnownAnswer(t *testing.T) {
	var b Builder
	b.Add(1 << 63)
	b.Add(0)
	if _, code := b.Encode(); hex.EncodeToString(code) != "000009fd1180" {
		t.Errorf("Encode() = %x, want 000009fd1180", code)
	}
}

func TestDamagedCodeIsRefused(t *testing.T) {
	_, code := roundTrip(t, 100)
	for n := range len(code) {
		if _, err := Decode(100, code[:n]); err == nil {
			t.Errorf("Decode accepts %d of %d bytes", n, len(code))
		}
	}

	for name, code := range map[string][]byte{
		"trailing byte": {0, 0, 0, 0},
		"padding":       {0, 0, 1},
		"out of range":  {0xc0, 0, 0},
	} {
		if _, err := Decode(1, code); err == nil {
			t.Errorf("%s: Decode succeeds", name)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(uint32(2), []byte{0, 0, 9, 0xfd, 0x11, 0x80})
	f.Add(uint32(math.MaxUint32), []byte{0xff})
	f.Fuzz(func(t *testing.T, count uint32, code []byte) {
		if _, err := Decode(count, code); err == nil && count > 0 {
			if _, err := Decode(count, code[:len(code)-1]); err == nil {
				t.Error("Decode accepts a code and its prefix")
			}
		}
	})
}
