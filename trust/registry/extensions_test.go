package registry_test

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Each format applies the bounds of extensions, and returns what was signed.
func TestExtensions(t *testing.T) {
	w := trusttest.NewWorld(trusttest.Config{})
	p := w.Admit("310000")
	n := w.NextNational(nil)
	entry, _ := n.Province(p.Code)
	l := p.NextList(nil)
	h := p.NextHead(w.Now(), nil)
	formats := map[string]func(trust.Extensions) (trust.Extensions, error){
		"national list": func(e trust.Extensions) (trust.Extensions, error) {
			next := n.List
			next.Extensions = e
			raw, err := next.Sign()
			if err != nil {
				return nil, err
			}

			return trusttest.Must(national.Read(raw)).Extensions, nil
		},
		"indexed trust list": func(e trust.Extensions) (trust.Extensions, error) {
			next := l.List
			next.Extensions = e
			raw, err := next.Sign(p.ListKey())
			if err != nil {
				return nil, err
			}

			return list.Evaluate(trusttest.Must(list.Read(raw)), entry, n.Roots).
				ToIndexed().
				WithoutAnchors().
				Extensions, nil
		},
		"head between peers": func(e trust.Extensions) (trust.Extensions, error) {
			next := h.Head
			next.Extensions = e
			raw, err := next.Sign(p.HeadKey())
			if err != nil {
				return nil, err
			}

			return trusttest.Must(head.ReadCompact(trusttest.Must(head.Read(raw)).MarshalCompact())).Extensions, nil
		},
		"status batch": func(e trust.Extensions) (trust.Extensions, error) {
			b := statuslog.Batch{
				Province:   p.Code,
				Authority:  "A",
				Number:     1,
				Time:       w.Now(),
				Extensions: e,
				Events: []statuslog.Event{
					{
						Kind:      statuslog.KindCredential,
						Subject:   trust.Subject{1},
						Status:    statuslog.StatusRevoked,
						Effective: w.Now(),
					},
				},
			}
			raw, err := b.Sign(p.OperatorKey())
			if err != nil {
				return nil, err
			}

			return trusttest.Must(statuslog.ReadBatch(raw)).Extensions, nil
		},
	}

	largestExtensions := func(members int) trust.Extensions {
		e := trust.Extensions{}
		for i := range members {
			e[fmt.Sprintf("%064d", i)] = bytes.Repeat([]byte{1}, 512)
		}

		return e
	}

	for format, roundTrip := range formats {
		for _, e := range []trust.Extensions{nil, {"b": {0}, "a.z-9": {1}}, largestExtensions(8)} {
			if got, err := roundTrip(e); err != nil || !reflect.DeepEqual(got, e) {
				t.Errorf("%s with %d extensions: got %d, %v, want them unchanged", format, len(e), len(got), err)
			}
		}

		for name, e := range map[string]trust.Extensions{
			"no member":     {},
			"nine members":  largestExtensions(9),
			"no name":       {"": {1}},
			"a long name":   {strings.Repeat("a", 65): {1}},
			"upper case":    {"A": {1}},
			"an underscore": {"a_b": {1}},
			"no value":      {"a": {}},
			"a long value":  {"a": make([]byte, 513)},
		} {
			_, err := roundTrip(e)
			if r, ok := trust.AsRefusal(err); !ok || r.Code != trust.Malformed {
				t.Errorf("%s with %s: %v, want %s", format, name, err, trust.Malformed)
			}
		}
	}
}

// TestNoFieldChangesUnseen in package review checks the same for trust lists.
func TestSignersSeeExtensionsOfNationalLists(t *testing.T) {
	got := trusttest.English(national.Diff(&national.List{Extensions: trust.Extensions{"x": {1}}}, &national.List{
		Extensions: trust.Extensions{"x": {2}},
	}))
	if want := []string{"+ extension x 02", "− extension x 01"}; !slices.Equal(got, want) {
		t.Errorf("Diff() = %q, want %q", got, want)
	}
}
