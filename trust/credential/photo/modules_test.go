package photo

import (
	"testing"

	"rsc.io/qr"
	"rsc.io/qr/coding"
)

func TestBytesAreKept(t *testing.T) {
	for _, want := range []string{"name:张伟", "name:\xd5\xc5\xce\xb0\xfe\x59"} {
		c, err := qr.Encode(want, qr.M)
		if err != nil {
			t.Fatal(err)
		}
		if got := decodeModules(c.Size, c.Black); got != want {
			t.Errorf("decodeModules = %+q, want %+q", got, want)
		}
	}
}

// declaredGB is the segment that declares GB 18030: mode ECI, with the number 29.
type declaredGB struct{}

func (declaredGB) Check() error                            { return nil }
func (declaredGB) Bits(coding.Version) int                 { return 12 }
func (declaredGB) Encode(b *coding.Bits, _ coding.Version) { b.Write(7<<8|29, 12) }

func TestDeclaredGB18030IsReadWhole(t *testing.T) {
	plan, err := coding.NewPlan(2, coding.M, 0)
	if err != nil {
		t.Fatal(err)
	}
	c, err := plan.Encode(declaredGB{}, coding.String("name:\xd5\xc5\xfe\x59\xaa\xa1"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := decodeModules(c.Size, c.Black), "name:张\u9fb4\ue000"; got != want {
		t.Errorf("decodeModules = %+q, want %+q", got, want)
	}
}
