package mirrorfile_test

import (
	"bytes"
	"encoding/hex"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var series = mirrorfile.Series{0x5e, 15: 1}

func newLeavesAndRoot(n int) (all mirrorfile.Leaves, root trust.Digest) {
	tree := statuslog.NewTree()
	for i := range n {
		all = append(all, bytes.Repeat([]byte{byte(i)}, 64))
		tree.Append(all[i])
	}

	return all, tree.Root()
}

func newDeltaManifest() *mirrorfile.Manifest {
	one, _ := newLeavesAndRoot(1)
	return &mirrorfile.Manifest{
		Version:   mirrorfile.FormatVersion,
		Series:    series,
		Number:    7,
		WrittenAt: 1,
		National: &mirrorfile.NationalChain{
			FirstSequence:  1,
			Lists:          mirrorfile.Digests{{1}},
			PayloadDigests: mirrorfile.Digests{{2}},
		},
		Provinces: []mirrorfile.Province{
			{Code: "310000", Head: []byte("head"), FirstNewLeaf: 2, Leaves: one},
			{Code: "820000"},
		},
	}
}

// validFilesByName returns an intact file of each kind, by name.
func validFilesByName() map[string][]byte {
	four, root := newLeavesAndRoot(4)
	node := statuslog.Node{Level: 2, Hash: root}
	inner := &mirrorfile.Subtree{Leaves: four}
	pointer := &mirrorfile.Pointer{Series: series, BaseNumber: 7}
	return map[string][]byte{
		mirrorfile.PointerName:                           pointer.Marshal(),
		newDeltaManifest().FileName():                    newDeltaManifest().Marshal(),
		mirrorfile.DocumentName(sm3.Sum([]byte("text"))): mirrorfile.MarshalDocument([]byte("text")),
		mirrorfile.SubtreeName("310000", node):           inner.Marshal(),
		mirrorfile.SubtreeName("820000", node): (&mirrorfile.Subtree{
			Roots: mirrorfile.Digests{inner.RootAt(node, 1, 0), inner.RootAt(node, 1, 1)},
		}).Marshal(),
	}
}

// CheckFile accepts a valid mirror file of each kind: pointer, manifest (delta number 7), document
// (.doc) and log subtree (.log). It rejects each one if it is truncated, changed, extended or given
// a different file's name.
func TestEveryCorruptionIsDetected(t *testing.T) {
	for name, raw := range validFilesByName() {
		if err := mirrorfile.CheckFile(name, raw); err != nil {
			t.Fatalf("CheckFile(%s) = %v", name, err)
		}

		for i := range raw {
			changed := slices.Clone(raw)
			changed[i] ^= 1
			isGzipHeader := strings.HasSuffix(name, ".doc") && i < 10 // gzip's header has fields without meaning
			if mirrorfile.CheckFile(name, raw[:i]) == nil {
				t.Errorf("CheckFile(%s) accepts a file truncated at byte %d", name, i)
			}

			if !isGzipHeader && mirrorfile.CheckFile(name, changed) == nil {
				t.Errorf("CheckFile(%s) accepts a change at byte %d", name, i)
			}
		}

		for other := range validFilesByName() {
			if !strings.HasSuffix(other, ".log") && other != name && mirrorfile.CheckFile(other, raw) == nil {
				t.Errorf("CheckFile(%s) accepts the content of %s", other, name)
			}
		}

		if mirrorfile.CheckFile(name, append(raw, 0)) == nil {
			t.Errorf("CheckFile(%s) accepts an additional byte", name)
		}
	}

	if mirrorfile.CheckFile(mirrorfile.DeltaName(series, 8), newDeltaManifest().Marshal()) == nil {
		t.Error("CheckFile accepts delta 7 as delta 8")
	}
}

// Each case spoils a valid delta with one national list and two provinces. The first province,
// 310000, has a head and one leaf.
func TestRejectedManifests(t *testing.T) {
	for name, change := range map[string]func(*mirrorfile.Manifest){
		"another version":         func(m *mirrorfile.Manifest) { m.Version++ },
		"a number without a next": func(m *mirrorfile.Manifest) { m.Number = statuslog.MaxNumber },
		"a base with leaves":      func(m *mirrorfile.Manifest) { m.IsBase = true },
		"a base without lists": func(m *mirrorfile.Manifest) {
			m.IsBase = true
			m.National = nil
			m.Provinces = nil
		},
		"a list without payload": func(m *mirrorfile.Manifest) { m.National.PayloadDigests = nil },
		"no lists": func(m *mirrorfile.Manifest) {
			m.National = &mirrorfile.NationalChain{FirstSequence: 1}
		},
		"a province twice":   func(m *mirrorfile.Manifest) { m.Provinces[1].Code = "310000" },
		"a path as province": func(m *mirrorfile.Manifest) { m.Provinces[0].Code = "../x" },
		"a tiny leaf":        func(m *mirrorfile.Manifest) { m.Provinces[0].Leaves[0] = nil },
		"too many leaves": func(m *mirrorfile.Manifest) {
			m.Provinces[0].Leaves[0] = make([]byte, mirrorfile.MaxInlineBytes+1)
		},
		"two proofs":  func(m *mirrorfile.Manifest) { m.Provinces[0].EquivocationProof = make(mirrorfile.Digests, 2) },
		"a huge head": func(m *mirrorfile.Manifest) { m.Provinces[0].Head = make([]byte, 1<<20) },
	} {
		m := newDeltaManifest()
		change(m)
		if _, err := mirrorfile.ReadManifest(m.Marshal()); err == nil {
			t.Errorf("ReadManifest accepts %s", name)
		}
	}

	// Encode the first number in two bytes, and recompute the checksum.
	raw := newDeltaManifest().Marshal()
	long := slices.Concat(raw[:1], []byte{0x18}, raw[1:len(raw)-trust.HashSize])
	sum := sm3.Sum(long)
	if _, err := mirrorfile.ReadManifest(append(long, sum[:]...)); err == nil {
		t.Error("ReadManifest accepts a number that is not in its shortest form")
	}
}

func TestRejectedNames(t *testing.T) {
	s := series.String()
	d := trust.Digest{0xab}.String()
	for _, name := range []string{
		"",
		"../latest",
		"latest.",
		s + "-07.base",
		s + "-+7.base",
		s + "--7.delta",
		s + "00-7.base",
		strings.ToUpper(s) + "-7.base",
		s + "-9007199254740992.base",
		strings.ToUpper(d) + ".doc",
		d + ".doc/",
		"31-0-0-" + d + ".log",
		"310000-53-0-" + d + ".log",
		"310000-52-2-" + d + ".log",
	} {
		if _, err := mirrorfile.ParseName(name); err == nil {
			t.Errorf("ParseName accepts %q", name)
		}
	}
}

func TestADocumentCannotInflateWithoutBound(t *testing.T) {
	huge := make([]byte, mirrorfile.MaxDocumentBytes+1)
	_, err := mirrorfile.ReadDocument(trust.Digest{}, mirrorfile.MarshalDocument(huge))
	if refusal, ok := trust.AsRefusal(err); !ok || refusal.Code != trust.TooLarge {
		t.Errorf("ReadDocument() = %v, want %s", err, trust.TooLarge)
	}
}

// A province's entry in a mirror's manifest has a signed head, which states the size and Merkle
// root of its log, and an edge, the hashes from which that root is computed. For three leaves, the
// edge is the root of the first two and the hash of the third. ParseHead rejects an entry that
// contradicts its head.
func TestAnEntryMustFitItsHead(t *testing.T) {
	w := trusttest.NewWorld(trusttest.Config{})
	p := w.Admit("310000")
	p.AddAuthority(trusttest.AuthorityConfig{ID: "police", Types: []string{"1"}})
	w.NextNational(nil)
	p.NextList(nil)
	three, _ := newLeavesAndRoot(3)
	_, left := newLeavesAndRoot(2)
	for _, leaf := range three {
		p.Tree.Append(leaf)
	}

	good := mirrorfile.Province{
		Code: p.Code,
		Head: p.NextHead(w.Now(), nil).MarshalCompact(),
		Edge: mirrorfile.Digests{left, statuslog.LeafHash(three[2])},
	}
	if _, edge, err := good.ParseHead(); err != nil || edge[1] != (statuslog.Node{Index: 2, Hash: good.Edge[1]}) {
		t.Fatalf("ParseHead() = %v, %v; want leaf 2 as the second subtree", edge, err)
	}

	for name, change := range map[string]func(*mirrorfile.Province){
		"another province":      func(p *mirrorfile.Province) { p.Code = "330000" },
		"a short edge":          func(p *mirrorfile.Province) { p.Edge = p.Edge[:1] },
		"another edge":          func(p *mirrorfile.Province) { p.Edge = mirrorfile.Digests{p.Edge[1], p.Edge[0]} },
		"leaves beyond the log": func(p *mirrorfile.Province) { p.FirstNewLeaf = 4 },
		"too few leaves":        func(p *mirrorfile.Province) { p.Leaves = three[:2] },
	} {
		bad := good
		change(&bad)
		if _, _, err := bad.ParseHead(); err == nil {
			t.Errorf("ParseHead accepts %s", name)
		}
	}
}

var truncatedEvents = []statuslog.Entry{{
	Ref:       statuslog.EventRef{Position: 3, Index: 1},
	Authority: "A",
	Recorded:  9,
	Number:    2,
	Void:      true,
	Event: statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   trust.Subject{1},
		Status:    statuslog.StatusRevoked,
		Effective: 8,
	},
}}

// truncatedEvents holds one sample revocation event. It is repeated once more than a document can
// hold, so the second marshalled document must decode to exactly that one event.
func TestTruncatedEventsRoundTrip(t *testing.T) {
	documents := mirrorfile.MarshalTruncatedEvents(slices.Repeat(truncatedEvents, mirrorfile.MaxArrayElements+1))
	got, err := mirrorfile.ReadTruncatedEvents(documents[1])
	if err != nil || !reflect.DeepEqual(got, truncatedEvents) {
		t.Errorf("ReadTruncatedEvents() = %v, %v; want %v", got, err, truncatedEvents)
	}
}

// TestFormatPage checks that each example of the page is an intact file of its name, and that the
// delta has what the page says.
func TestFormatPage(t *testing.T) {
	page := trusttest.Must(os.ReadFile("../../docs/formats/files.md"))
	examples := regexp.MustCompile("(?s)```text example\n(\\S+)\n(.*?)```").FindAllSubmatch(page, -1)
	if len(examples) != 3 {
		t.Fatalf("%d examples, want 3", len(examples))
	}

	for _, example := range examples {
		name := string(example[1])
		raw := trusttest.Must(hex.DecodeString(regexp.MustCompile(`#.*|\s`).ReplaceAllString(string(example[2]), "")))
		if err := mirrorfile.CheckFile(name, raw); err != nil {
			t.Errorf("CheckFile(%s) = %v", name, err)
		}

		if m, err := mirrorfile.ReadManifest(raw); err == nil {
			if h, _, err := m.Provinces[0].ParseHead(); err != nil || h.Log.Size != 2 {
				t.Errorf("ParseHead() = %v, %v; want a head that pins two leaves", h, err)
			}
		}
	}
}

func FuzzFile(f *testing.F) {
	for name, raw := range validFilesByName() {
		f.Add(name, raw)
	}

	f.Add("", mirrorfile.MarshalTruncatedEvents(truncatedEvents)[0])
	f.Add("", newDeltaManifest().Marshal()[:len(newDeltaManifest().Marshal())-trust.HashSize])
	f.Fuzz(func(t *testing.T, name string, raw []byte) {
		_ = mirrorfile.CheckFile(name, raw)
		events, err := mirrorfile.ReadTruncatedEvents(raw)
		if err == nil && len(events) > 0 && !bytes.Equal(mirrorfile.MarshalTruncatedEvents(events)[0], raw) {
			t.Error("truncated events have two encodings")
		}

		sum := sm3.Sum(raw)
		raw = slices.Concat(raw, sum[:])
		if p, err := mirrorfile.ReadPointer(raw); err == nil && !bytes.Equal(p.Marshal(), raw) {
			t.Error("a pointer has two encodings")
		}

		if m, err := mirrorfile.ReadManifest(raw); err == nil {
			for i := range m.Provinces {
				_, _, _ = m.Provinces[i].ParseHead()
			}

			if !bytes.Equal(m.Marshal(), raw) {
				t.Error("a manifest has two encodings")
			}
		}
	})
}
