package settings

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func newValidDocument() Document {
	entry := access.Principal{Name: "duty", Role: access.RoleOperator, Digest: strings.Repeat("a", 64)}
	return Document{
		Province: "310000",
		Cluster:  "c",
		Number:   1,
		Issued:   1_800_000_000,
		Access:   []access.Principal{entry},
		Shared:   "api: {}\n",
	}
}

// The document is for cluster "c" of province 310000. A pin without a cluster accepts any cluster.
func TestVerifyRequiresPinnedKeyProvinceAndCluster(t *testing.T) {
	key := trusttest.NewKey()
	raw := trusttest.Must(Sign(newValidDocument(), key))
	for pin, want := range map[Pin]bool{
		{key.Public(), "310000", "c"}:                true,
		{key.Public(), "310000", ""}:                 true,
		{key.Public(), "310000", "d"}:                false,
		{key.Public(), "330000", "c"}:                false,
		{trusttest.NewKey().Public(), "310000", "c"}: false,
	} {
		if _, err := Verify(raw, pin); (err == nil) != want {
			t.Errorf("Verify(%v) = %v, want success: %t", pin, err, want)
		}
	}
}

func TestRefusedDocuments(t *testing.T) {
	for name, invalidate := range map[string]func(*Document){
		"number 0":          func(d *Document) { d.Number = 0 },
		"no province":       func(d *Document) { d.Province = "" },
		"an unknown role":   func(d *Document) { d.Access[0].Role = "root" },
		"one digest twice":  func(d *Document) { d.Access = append(d.Access, d.Access[0]) },
		"a bad certificate": func(d *Document) { d.Access[0].Certificate = "AAAA" },
		"too long":          func(d *Document) { d.Shared = strings.Repeat("#", MaxBytes) },
	} {
		d := newValidDocument()
		invalidate(&d)
		if _, err := Sign(d, trusttest.NewKey()); err == nil {
			t.Errorf("Sign(%s) = nil, want an error", name)
		}
	}
}

func FuzzRead(f *testing.F) {
	key := trusttest.NewKey()
	raw := trusttest.Must(Sign(newValidDocument(), key))
	f.Add(raw)
	f.Add(trusttest.Must(envelopeFormat.Parse(raw)).Payload)
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, err := Read(data); err == nil && !bytes.Equal(s.Raw, data) {
			t.Error("Read() has changed the envelope")
		}

		if d, err := parsePayload(data); err == nil && len(data) < MaxBytes/16 {
			if _, err := Verify(trusttest.Must(Sign(*d, key)), Pin{key.Public(), d.Province, d.Cluster}); err != nil {
				t.Errorf("Verify(Sign(an accepted payload)) = %v", err)
			}
		}
	})
}
