package province_test

import (
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestProvinceAndSignersSeeTheSameDigest(t *testing.T) {
	w := newWorld(t, province.Options{})
	digest := w.province.Request.EntryDigest()
	entry := w.admit().Entry
	if got := province.EntryDigest(&entry); got != digest {
		t.Errorf("digest of the entry = %s, want the request's %s", got, digest)
	}

	otherKey := national.Key{Key: trusttest.NewKey().Public()}
	for name, change := range map[string]func(*province.Request){
		"code":          func(r *province.Request) { r.Code = "330000" },
		"list key":      func(r *province.Request) { r.ListKeys = []national.Key{otherKey} },
		"threshold":     func(r *province.Request) { r.ListThreshold++ },
		"head key":      func(r *province.Request) { r.HeadKeys = append(r.HeadKeys, otherKey) },
		"swapped roles": func(r *province.Request) { r.ListKeys, r.HeadKeys = r.HeadKeys, r.ListKeys },
		"CA key":        func(r *province.Request) { r.CAKey = otherKey.Key },
		"peer":          func(r *province.Request) { r.Peers[0].ID = "12D3KooWStolen" },
		"peer address":  func(r *province.Request) { r.Peers[0].Addrs = nil },
		"API address":   func(r *province.Request) { r.API.URLs = r.API.URLs[1:] },
		"API CA":        func(r *province.Request) { r.API.CAs = nil },
	} {
		request := trusttest.Must(province.Load(w.province.Dir())).Request
		change(&request)
		if request.EntryDigest() == digest {
			t.Errorf("the digest does not cover the %s", name)
		}
	}
}
