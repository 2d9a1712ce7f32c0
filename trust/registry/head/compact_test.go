package head_test

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// The compact form restores the envelope byte for byte, including signatures.
func TestCompactRoundTrip(t *testing.T) {
	twice := must(dsse.Parse(must(newHead().Sign(keys()[0])), head.MaxBytes))
	if err := twice.Sign(keys()[1]); err != nil {
		t.Fatal(err)
	}

	for name, raw := range map[string][]byte{
		"one signature":  must(newHead().Sign(keys()[0])),
		"two signatures": must(twice.Marshal()),
		"no signature":   must(dsse.New(head.PayloadType, must(newHead().Payload())).Marshal()),
	} {
		d := must(head.Read(raw))
		compact := d.MarshalCompact()
		if 2*len(compact) > len(raw) {
			t.Errorf("%s: MarshalCompact() = %d bytes of an envelope of %d, want less than half",
				name, len(compact), len(raw))
		}

		again, err := head.ReadCompact(compact)
		if err != nil {
			t.Fatalf("%s: ReadCompact(MarshalCompact()) = %v, want no error", name, err)
		}

		if !bytes.Equal(again.Raw, raw) {
			t.Errorf("%s: ReadCompact(MarshalCompact()) = %s, want %s", name, again.Raw, raw)
		}

		if again.Digest != d.Digest {
			t.Errorf("%s: Digest = %v, want %v", name, again.Digest, d.Digest)
		}

		if !reflect.DeepEqual(again.Head, d.Head) {
			t.Errorf("%s: Head = %+v, want %+v", name, again.Head, d.Head)
		}
	}
}

func newHeadWithExtensions() *head.Head {
	h := newHead()
	h.Extensions = trust.Extensions{"x": {1}}
	return h
}

func TestExtensionsHaveNoCompactForm(t *testing.T) {
	raw := must(newHeadWithExtensions().Sign(keys()[0]))
	if got := must(head.Read(raw)).MarshalCompact(); !bytes.Equal(got, raw) {
		t.Errorf("MarshalCompact() = %q, want the envelope", got)
	}
}

// An envelope with another program's formatting is sent unchanged, so its signature stays valid.
func TestCompactKeepsForeignFormatting(t *testing.T) {
	payload := string(must(newHead().Payload()))
	other := dsse.New(head.PayloadType, []byte(strings.Replace(payload, `,"province"`, `, "province"`, 1)))
	if err := other.Sign(keys()[0]); err != nil {
		t.Fatal(err)
	}

	hinted := must(dsse.Parse(must(newHead().Sign(keys()[0])), head.MaxBytes))
	hinted.Signatures[0].KeyID = "the head key"
	for name, raw := range map[string][]byte{
		"payload with a space":  must(other.Marshal()),
		"envelope with a space": append(must(newHead().Sign(keys()[0])), '\n'),
		"a keyid of words":      must(hinted.Marshal()),
	} {
		d := must(head.Read(raw))
		if got := d.MarshalCompact(); !bytes.Equal(got, raw) {
			t.Errorf("%s: MarshalCompact() = %.40q, want the envelope", name, got)
		}

		if again := must(head.ReadCompact(d.MarshalCompact())); !bytes.Equal(again.Raw, raw) {
			t.Errorf("%s: ReadCompact() = %s, want %s", name, again.Raw, raw)
		}
	}
}

// The compact form is a CBOR array of 13 elements (0x8d). The replaced bytes are the version, the
// sequence number 100 (0x1864), the province and the time of issue.
func TestReadCompactIsStrict(t *testing.T) {
	compact := must(head.Read(must(newHead().Sign(keys()[0])))).MarshalCompact()
	replaceOnce := func(old, new string) []byte {
		if bytes.Count(compact, []byte(old)) != 1 {
			t.Fatalf("the compact form has %q %d times, want once", old, bytes.Count(compact, []byte(old)))
		}

		return bytes.Replace(compact, []byte(old), []byte(new), 1)
	}

	for _, test := range []struct {
		name    string
		compact []byte
		want    trust.RefusalCode
	}{
		{"as it is", compact, ""},
		{"nothing", nil, trust.Malformed},
		{"too large", append([]byte{0x8d}, make([]byte, head.MaxBytes)...), trust.TooLarge},
		{"cut off", compact[:len(compact)-1], trust.Malformed},
		{"a byte after it", append(bytes.Clone(compact), 0), trust.Malformed},
		{"twelve elements", append([]byte{0x8c}, compact[1:]...), trust.Malformed},
		{"another version", replaceOnce("\x8d\x01\x66", "\x8d\x02\x66"), trust.UnsupportedVersion},
		{"a longer integer", replaceOnce("\x01\x18\x64", "\x01\x19\x00\x64"), trust.Malformed},
		{"no province", replaceOnce("310000", "31000x"), trust.Malformed},
		{"a time before 1970", replaceOnce("\x1a\x6b\x02\xa1\x00", "\x3a\x6b\x02\xa1\x00"), trust.Malformed},
	} {
		if _, err := head.ReadCompact(test.compact); refusalCode(err) != test.want {
			t.Errorf("%s: ReadCompact() = %v, want %q", test.name, err, test.want)
		}
	}
}

// Flipping any bit of the compact form gets the head rejected.
func TestFlippedBitsOfCompact(t *testing.T) {
	compact := must(head.Read(must(newHead().Sign(keys()[0])))).MarshalCompact()
	for i := range 8 * len(compact) {
		bad := bytes.Clone(compact)
		bad[i/8] ^= 1 << (i % 8)
		d, err := head.ReadCompact(bad)
		if err == nil {
			err = d.CheckSigned(newNationalEntry())
		}

		if refusalCode(err) == "" || refusalCode(err) == "error" {
			t.Errorf("bit %d flipped: ReadCompact and CheckSigned = %v, want a refusal", i, err)
		}
	}
}

func FuzzReadCompact(f *testing.F) {
	f.Add(must(newHeadWithExtensions().Sign(keys()[0])))
	f.Add(must(head.Read(must(newHead().Sign(keys()[0])))).MarshalCompact())
	f.Add(must(newHead().Sign(keys()[0])))
	f.Fuzz(func(t *testing.T, compact []byte) {
		d, err := head.ReadCompact(compact)
		if err != nil {
			if refusalCode(err) == "error" {
				t.Errorf("ReadCompact() = %v, want a refusal", err)
			}

			return
		}

		if got := d.MarshalCompact(); compact[0] != '{' && !bytes.Equal(got, compact) {
			t.Errorf("MarshalCompact() of what ReadCompact read = %x, want %x", got, compact)
		}

		if again := must(head.ReadCompact(d.MarshalCompact())); !bytes.Equal(again.Raw, d.Raw) {
			t.Errorf("ReadCompact(MarshalCompact()) = %s, want %s", again.Raw, d.Raw)
		}
	})
}
