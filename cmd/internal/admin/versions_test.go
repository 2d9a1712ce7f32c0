package admin_test

import (
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/registry/evidence"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func errOf[T any](_ T, err error) error { return err }

// Each reader names both versions and the remedy, although the data has an unknown member and is missing
// all others.
func TestLaterVersionsAreRefused(t *testing.T) {
	text := []byte(`{"unknown":1,"formatVersion":4}`)
	inEnvelope := func(payloadType string) []byte { return trusttest.Must(dsse.New(payloadType, text).Marshal()) }
	encode := func(v any) []byte {
		return trusttest.Must(trusttest.Must(cbor.CoreDetEncOptions().EncMode()).Marshal(v))
	}

	array := encode([]any{4, "unknown"})
	sum := sm3.Sum(array)
	withChecksum := slices.Concat(array, sum[:])
	batch := encode(cbor.Tag{
		Number: 18,
		Content: []any{
			encode(map[int]any{1: statuslog.Algorithm, 4: sum[:], 16: statuslog.PayloadType}),
			struct{}{},
			encode(map[int]int{1: 4, 99: 0}),
			make([]byte, 64),
		},
	})
	dir := t.TempDir()
	file := filepath.Join(dir, "province.json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}

	_, _, provinceErr := province.ReadRequest(inEnvelope(province.RequestType))
	_, _, authorityErr := authority.ReadRequest(inEnvelope(authority.RequestType))
	for name, err := range map[string]error{
		"national list": errOf(national.Read(inEnvelope(national.PayloadType))),
		"trust list":    errOf(list.Read(inEnvelope(list.PayloadType))),
		"head":          errOf(head.Read(inEnvelope(head.PayloadType))),
		"status batch":  errOf(statuslog.ReadBatch(batch)),
		"evidence":      errOf(evidence.Read(text)),
		"pointer":       errOf(mirrorfile.ReadPointer(withChecksum)),
		"delta":         errOf(mirrorfile.ReadManifest(withChecksum)),
		"settings":      errOf(settings.Read(inEnvelope(settings.PayloadType))),
		"bundle":        errOf(bundle.ReadManifest(inEnvelope(bundle.PayloadType))),
		"publication":   errOf(province.ReadPublication(file)),
		"key directory": errOf(province.Load(dir)),
		"wrapped key": errOf(keyclient.ParseWrappedKey(pem.EncodeToMemory(&pem.Block{
			Type:  "HUTONG WRAPPED KEY",
			Bytes: []byte{4},
		}))),
		"request of a province":   provinceErr,
		"request of an authority": authorityErr,
	} {
		want := regexp.MustCompile("version is 4, but this program reads only version [13]; install a newer release$")
		if !want.MatchString(fmt.Sprint(err)) || !strings.Contains(err.Error(), string(trust.UnsupportedVersion)) {
			t.Errorf("%s: %v, want %s and %q", name, err, trust.UnsupportedVersion, want)
		}
	}
}
