package admission

import (
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// CheckDialable reports unreachable peers to the signer of a list.
func TestPeersThatCannotBeDialed(t *testing.T) {
	id := "12D3KooWM8gRLeD4raXtrj4XRRd1HDeKraX3ZPiABmaZe2dqT3vy"
	for _, test := range []struct {
		name string
		peer national.Peer
		want trust.RefusalCode
	}{
		{"IPv4", national.Peer{ID: id, Addrs: []string{"/ip4/192.0.2.1/tcp/7201"}}, ""},
		{
			"IPv6 and DNS",
			national.Peer{ID: id, Addrs: []string{"/ip6/2001:db8::1/tcp/7201", "/dns4/node.example/tcp/7201"}},
			"",
		},
		{
			"no peer id",
			national.Peer{ID: "12D3KooWExample", Addrs: []string{"/ip4/192.0.2.1/tcp/7201"}},
			trust.Malformed,
		},
		{"no address", national.Peer{ID: id}, trust.Malformed},
		{"no multiaddress", national.Peer{ID: id, Addrs: []string{"/somewhere"}}, trust.Malformed},
		{"UDP", national.Peer{ID: id, Addrs: []string{"/ip4/192.0.2.1/udp/7201"}}, trust.Malformed},
		{"no port", national.Peer{ID: id, Addrs: []string{"/ip4/192.0.2.1"}}, trust.Malformed},
		{"port 0", national.Peer{ID: id, Addrs: []string{"/ip4/192.0.2.1/tcp/0"}}, trust.Malformed},
		{
			"one of two",
			national.Peer{ID: id, Addrs: []string{"/ip4/192.0.2.1/tcp/7201", "/unix/socket"}},
			trust.Malformed,
		},
		{
			"a relay",
			national.Peer{ID: id, Addrs: []string{"/ip4/192.0.2.1/tcp/7201/p2p/" + id + "/p2p-circuit"}},
			trust.Malformed,
		},
	} {
		err := CheckDialable("peers", []national.Peer{test.peer})
		got := trust.RefusalCode("")
		if refusal, refused := trust.AsRefusal(err); refused {
			got = refusal.Code
		}

		if got != test.want || (err == nil) != (test.want == "") {
			t.Errorf("CheckDialable(%s) = %v, want %q", test.name, err, test.want)
		}
	}
}
