//go:build release

package networks

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/netlab"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
)

var (
	isolationTime = flag.Duration("federation.away", 2*time.Second, "how long a province is cut off from all others")
)

var codes = []trust.Province{"310000", "330000", "440000", "510000"}

// A site is a single-node province on its own host.
type site struct {
	*testBed
	number int
	code   trust.Province
	url    string
	node   *localnet.Node
	events int
}

const licence = "11100000000013338W011"

// runHutong runs a command on the site's host and returns its standard output.
func (s *site) runHutong(args ...string) string {
	s.t.Helper()
	return s.runOnHost(s.number, args...)
}

// state returns the state of the site's node.
func (s *site) state() (*api.NodeState, error) {
	text, err := s.tryOnHost(s.number, "status", "--node", s.url, "-o", "json")
	if err != nil {
		return nil, err
	}

	var out struct {
		Nodes []struct{ State *api.NodeState }
	}
	if err := json.Unmarshal([]byte(text), &out); err != nil || len(out.Nodes) != 1 || out.Nodes[0].State == nil {
		return nil, fmt.Errorf("status of %s: %q, %v", s.code, text, err)
	}

	return out.Nodes[0].State, nil
}

// pushEvent pushes a status change, which adds one leaf to the province's log.
func (s *site) pushEvent() {
	s.t.Helper()
	verb := "suspend"
	if s.events%2 == 1 {
		verb = "reinstate"
	}

	s.runHutong(
		"issuer", verb, "--dir", s.path("issuer"), "--node", s.url, s.path("code.txt"),
		"--token-file", s.path("token"),
	)
	s.events++
}

func (s *site) path(name string) string { return string(s.code) + "-" + name }

// summary describes the node's national list, trust lists and logs in one line.
func (s *site) summary() (string, error) {
	state, err := s.state()
	if err != nil || state.National == nil {
		return "", err
	}

	text := fmt.Sprintf("national %d %s", state.National.Sequence, state.National.Digest.Short())
	for _, p := range state.Provinces {
		text += fmt.Sprintf("; %s list %d %s log %d %s",
			p.Province, p.TrustList, p.TrustListDigest.Short(), p.Log.Size, p.Log.Root.Short())
	}

	return text, nil
}

// A federation is the sites with the lab between them.
type federation struct {
	t     *testing.T
	lab   *netlab.Lab
	sites []*site
}

// hasEventsOf reports whether the site at has all events of the site of.
func (f *federation) hasEventsOf(at, of *site) bool {
	state, err := at.state()
	if err != nil {
		return false
	}

	for _, p := range state.Provinces {
		if p.Province == of.code {
			return p.Log.Size == uint64(of.events)
		}
	}

	return false
}

// waitFor waits for a condition.
func (f *federation) waitFor(what string, condition func() bool) {
	f.t.Helper()
	began := time.Now()
	for !condition() {
		for _, s := range f.sites {
			if err := s.node.CheckAlive(); err != nil {
				f.t.Fatal(err)
			}
		}

		if time.Since(began) > waitTimeout {
			for _, s := range f.sites {
				text, err := s.summary()
				f.t.Logf("%s: %s %v", s.code, text, err)
			}

			f.t.Fatalf("%s: not within %s", what, waitTimeout)
		}

		time.Sleep(100 * time.Millisecond)
	}

	f.t.Logf("%s: after %s", what, time.Since(began).Round(100*time.Millisecond))
}

// waitForConvergence waits until all sites have all events and the same summary.
func (f *federation) waitForConvergence(when string) {
	f.t.Helper()
	f.waitFor("all agree "+when, func() bool {
		first, err := f.sites[0].summary()
		if err != nil {
			return false
		}

		for _, s := range f.sites[1:] {
			if text, err := s.summary(); err != nil || text != first {
				return false
			}
		}

		for _, of := range f.sites {
			if !f.hasEventsOf(f.sites[0], of) {
				return false
			}
		}

		return true
	})
}

func (f *federation) pushEventEverywhere() {
	f.t.Helper()
	for _, s := range f.sites {
		s.pushEvent()
	}
}

// All provinces converge after a partial network partition, after slow, lossy and one-way links,
// and after a province was isolated.
func TestFederationOnBadNetworks(t *testing.T) {
	f := startFederation(t)
	a := f.sites[0]
	b := f.sites[1]
	d := f.sites[3]
	f.pushEventEverywhere()
	f.waitForConvergence("on a good network")

	f.lab.SetBothDirections(1, 2, netlab.Link{Cut: true})
	a.pushEvent()
	b.pushEvent()
	f.waitFor("A and B, cut from each other, have each other's events", func() bool {
		return f.hasEventsOf(a, b) && f.hasEventsOf(b, a)
	})

	f.lab.SetBothDirections(1, 2, netlab.Link{})
	f.waitForConvergence("after the cut between A and B")

	f.lab.SetAllLinks(netlab.Link{Delay: 100 * time.Millisecond, Loss: 0.05}) // 200 ms round trip
	f.pushEventEverywhere()
	f.waitForConvergence("with 200 ms round trip and 5 % of packets lost")

	f.lab.SetAllLinks(netlab.Link{})
	for i := 2; i <= len(f.sites); i++ {
		f.lab.SetLink(1, i, netlab.Link{Delay: 300 * time.Millisecond, Loss: 0.1}) // affects only A's outgoing packets
	}

	f.lab.SetLink(2, 4, netlab.Link{Cut: true}) // B cannot send to D, D can send to B
	f.pushEventEverywhere()
	f.waitForConvergence("with one-sided links")

	f.lab.SetAllLinks(netlab.Link{})
	for i := 1; i <= 3; i++ {
		f.lab.SetBothDirections(i, 4, netlab.Link{Cut: true})
	}

	f.pushEventEverywhere()
	f.waitFor("A and B have each other's events while D is away", func() bool {
		return f.hasEventsOf(a, b) && f.hasEventsOf(b, a)
	})
	time.Sleep(*isolationTime) // real time, in which nothing may reach D
	if f.hasEventsOf(d, a) {
		t.Error("D, away from everybody, holds A's last event: the cut does not cut")
	}

	f.lab.SetAllLinks(netlab.Link{})
	f.waitForConvergence("after D came back")
}

// startFederation starts four provinces with one authority each.
func startFederation(t *testing.T) *federation {
	b := newTestBed(t, len(codes))
	f := &federation{t: t, lab: b.lab}
	for i, code := range codes {
		s := &site{testBed: b, number: i + 1, code: code, url: fmt.Sprintf("http://10.77.0.%d:8100", i+1)}
		f.sites = append(f.sites, s)
	}

	one := f.sites[0]
	one.runHutong("national", "init", "--dir", "national", "netlab")
	for _, s := range f.sites {
		s.runHutong(
			"province", "init", "--dir", string(s.code), string(s.code), "--plain-http",
			"--allow", "10.77.0.0/24", "--host", fmt.Sprintf("10.77.0.%d", s.number),
		)
		s.runHutong("national", "admit", "--dir", "national", string(s.code)+"/request.json")
	}

	for _, key := range []string{"1", "2"} {
		one.runHutong("national", "sign", "--dir", "national", "--key", "national/keys/national-"+key+".pem", "--yes")
	}

	for _, s := range f.sites {
		s.installAndStart()
	}

	for _, s := range f.sites {
		s.runHutong("status", "--node", s.url, "--wait", "30s")
		one.runHutong("national", "sign", "--dir", "national", "national/national.json", "--node", s.url)
		s.enrolAuthority()
	}

	return f
}

// installAndStart installs the node and starts it.
func (s *site) installAndStart() {
	s.t.Helper()
	s.runHutong("province", "join", "--dir", string(s.code), "national/national.json")
	s.node = s.startNode(s.number, s.installBundle(string(s.code), 1))
}

// enrolAuthority gives the site an authority and a credential.
func (s *site) enrolAuthority() {
	s.t.Helper()
	uscc, err := identifier.MakeUSCC("11", string(s.code), "00000001")
	if err != nil {
		s.t.Fatal(err)
	}

	dir := string(s.code)
	s.runHutong(
		"issuer", "init", "--dir", s.path("issuer"), "--authority", string(uscc), "--name", "机构",
		"--province", dir, "--id", "police",
	)
	s.runHutong(
		"province", "anchor", "import", "--interval", "0", "--dir", dir, s.path("issuer")+"/issuer.json",
		"--type", licence,
	)
	token := s.runHutong("province", "access", "add", "police", "--dir", dir, "--authority", string(uscc), "--out", "-")
	s.runHutong("province", "publish", "--yes", "--dir", dir, "--node", s.url)
	for file, text := range map[string]string{
		"token":    token,
		"code.txt": s.runHutong("issuer", "issue", "--dir", s.path("issuer"), licence),
	} {
		if err := os.WriteFile(filepath.Join(s.dir, s.path(file)), []byte(text+"\n"), 0o600); err != nil {
			s.t.Fatal(err)
		}
	}
}
