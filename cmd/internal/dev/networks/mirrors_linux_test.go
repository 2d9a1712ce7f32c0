//go:build release

package networks

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/netlab"
	"github.com/hutong-project/hutong/node/testbed/nodetest/search"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Clients verify credentials continuously while mirrors and nodes are killed or cut off. The
// clients fail the test on a wrong verdict or a failed call. Each phase injects its fault and waits
// for more calls. The last mirror gets its data through a one-way file gateway (the gate), which
// must have lost, repeated, delayed and truncated files.
func TestSixteenMirrors(t *testing.T) {
	c := newCountry(t)
	d := newDrill(c)
	m := c.mirrors
	behindGate := c.mirrors[mirrors-1]
	d.waitForAllToCatchUp()
	stop := d.startClients(m[0], m[3], m[6], behindGate)

	d.runPhase("all is well", d.revokeNext)
	d.waitForAllToCatchUp()
	for _, near := range []*machine{m[0], m[3], m[6], behindGate} {
		if d.verdictCount(near) == 0 {
			t.Errorf("%s gave no verdict, although it is nearest to a client", near.Name)
		}
	}

	down := []*machine{c.waitForLeader(), m[0], m[5], m[mirrors-2]}
	d.runPhase("the leader, the head and the middle of a chain, and the gate's sender are killed", func() {
		c.kill(down...)
		d.revokeNext()
	})

	c.start(down...)
	d.waitForAllToCatchUp()

	d.runPhase("the nearest mirrors swallow all packets", func() {
		for _, near := range []*machine{m[0], m[3], m[6]} {
			c.lab.SetBothDirections(clientHost, near.host, netlab.Link{Cut: true})
		}

		d.revokeNext()
	})

	c.lab.SetAllLinks(netlab.Link{})
	d.waitForAllToCatchUp()

	last := m[9]
	others := slices.Concat(m[:9], m[10:])
	d.runPhase("one mirror is left", func() {
		c.kill(others...)
		c.kill(c.nodes...)
	})

	c.start(others...)
	d.waitForAllToCatchUp() // without any node
	d.runPhase("only mirrors are left that restarted while they were cut off", func() { c.kill(last) })
	c.start(last)
	c.start(c.nodes...)

	d.runPhase("the nodes are back", d.revokeNext)
	d.waitForAllToCatchUp()
	stop()

	g := c.stopGate()
	if g.Lost == 0 {
		t.Error("gate: Lost = 0, want more")
	}

	if g.Repeated == 0 {
		t.Error("gate: Repeated = 0, want more")
	}

	if g.Delayed == 0 {
		t.Error("gate: Delayed = 0, want more")
	}

	if g.Truncated == 0 {
		t.Error("gate: Truncated = 0, want more")
	}

	assertMirrorsHaveNoKeys(c)
}

// How far the revocation of a credential has come.
const (
	inForce  = iota
	revoking // either verdict is right: a mirror may be behind
	known    // every machine has shown it; none may forget it
)

type trackedCredential struct {
	text   string
	handle []byte
	by     issuer
	stage  atomic.Int32
}

// A drill revokes credentials, and judges what the clients are told.
type drill struct {
	*country
	credentials []*trackedCredential
	next        int // the first credential that is in force
	calls       []*atomic.Int64
	answers     sync.Map // *atomic.Int64 by host and port
}

func newDrill(c *country) *drill {
	d := &drill{country: c}
	now := trust.TimeOf(time.Now())
	for range 6 {
		for _, by := range c.issuers {
			text, handle, err := by.Issue(authority.Claims{
				Type:      licence,
				IssuedAt:  now,
				ExpiresAt: now.Add(24 * time.Hour),
			})
			c.must(err)
			p := &trackedCredential{text: text, handle: handle[:], by: by}
			d.credentials = append(d.credentials, p)
			d.pushStatus(p, statuslog.StatusValid, statuslog.MinEffectiveTime) // a listing
		}
	}

	return d
}

// revokeNext revokes one credential of each province.
func (d *drill) revokeNext() {
	for range d.issuers {
		p := d.credentials[d.next]
		d.next++
		p.stage.Store(revoking)
		d.pushStatus(p, statuslog.StatusRevoked, trust.TimeOf(time.Now()))
	}
}

func (d *drill) pushStatus(p *trackedCredential, status statuslog.Status, effectiveAt trust.Time) {
	event := statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   statuslog.HandleSubject(p.handle),
		Status:    status,
		Effective: effectiveAt,
	}
	now := trust.TimeOf(time.Now())
	d.waitFor("the status "+status.String(), func(ctx context.Context) error {
		_, err := p.by.Push([]statuslog.Event{event}, now, func(signed []byte) error {
			_, err := p.by.nodes.PushBatch(ctx, p.by.token, signed)
			return authority.ToSendError(err)
		})

		return err
	})
}

// waitForAllToCatchUp waits until each running machine by itself gives the latest verdict on every
// credential.
func (d *drill) waitForAllToCatchUp() {
	d.t.Helper()
	began := time.Now()
	for _, m := range d.allMachines() {
		for i, p := range d.credentials {
			if !m.IsRunning() {
				break
			}

			d.waitFor(fmt.Sprintf("%s to catch up with credential %d", m.Name, i), func(ctx context.Context) error {
				v, err := m.directClient.Verify(ctx, verdict.Request{Credential: p.text})
				if err == nil && ((i < d.next && !isRevoked(v)) || (i >= d.next && v.Result != verdict.Valid)) {
					err = fmt.Errorf("%s %v", v.Result, v.Reasons)
				}

				return err
			})
		}
	}

	for _, p := range d.credentials[:d.next] {
		p.stage.Store(known)
	}

	d.t.Logf("all agree after %s", time.Since(began).Round(100*time.Millisecond))
}

func isRevoked(v *verdict.Verdict) bool {
	return v.Result == verdict.Invalid && v.Reasons[0].Code == "credential-revoked"
}

// runPhase injects a fault, and waits until each client has asked about every credential several
// times since.
func (d *drill) runPhase(name string, fault func()) {
	d.t.Helper()
	d.t.Log(name)
	fault()
	for _, calls := range d.calls {
		want := calls.Load() + int64(10*len(d.credentials))
		d.waitFor("the calls of a client", func(context.Context) error {
			if got := calls.Load(); got < want && !d.t.Failed() {
				return fmt.Errorf("%d of %d", got, want)
			}

			return nil
		})
	}

	if d.t.Failed() {
		d.t.FailNow()
	}
}

// startClients starts one client in the region of each given mirror. All know all addresses.
func (d *drill) startClients(near ...*machine) (stop func()) {
	ctx, cancel := context.WithCancel(d.t.Context())
	var group sync.WaitGroup
	for _, m := range near {
		counting := &http.Client{Transport: countingTransport{d.httpClient().Transport, d}}
		c := d.newClient(joinAddresses(d.allMachines()), client.Config{HTTP: counting, Region: m.region})
		calls := new(atomic.Int64)
		d.calls = append(d.calls, calls)
		group.Go(func() {
			for ctx.Err() == nil {
				next := d.credentials[calls.Load()%int64(len(d.credentials))]
				if err := checkVerdict(ctx, c, next); err != nil && ctx.Err() == nil {
					d.t.Errorf("the client near %s, call %d: %v", m.Name, calls.Load(), err)
					return
				}

				calls.Add(1)
			}

			d.t.Logf("the client near %s made %d calls", m.Name, calls.Load())
		})
	}

	stop = func() {
		cancel()
		group.Wait()
	}

	d.t.Cleanup(stop)
	return stop
}

// checkVerdict makes one call. It returns an error if the call fails or the answer is wrong.
func checkVerdict(ctx context.Context, c *client.Client, p *trackedCredential) error {
	before := p.stage.Load()
	v, err := c.Verify(ctx, verdict.Request{Credential: p.text})
	after := p.stage.Load()
	if err != nil || (v.Result == verdict.Valid && before != known) || (isRevoked(v) && after != inForce) {
		return err
	}

	return fmt.Errorf("a credential in stage %d to %d is %s %v", before, after, v.Result, v.Reasons)
}

func (c *country) httpClient() *http.Client {
	transport := client.NewTransport()
	transport.Proxy = nil
	transport.DialContext = c.lab.Host(clientHost).Dial
	return &http.Client{Transport: transport}
}

// A countingTransport counts the verdicts that each address gives.
type countingTransport struct {
	http.RoundTripper
	d *drill
}

func (c countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := c.RoundTripper.RoundTrip(r)
	if err == nil && r.Method == http.MethodPost && response.StatusCode == http.StatusOK {
		c.d.counterFor("http://" + r.URL.Host).Add(1)
	}

	return response, err
}

func (d *drill) counterFor(url string) *atomic.Int64 {
	n, _ := d.answers.LoadOrStore(url, new(atomic.Int64))
	return n.(*atomic.Int64)
}

func (d *drill) verdictCount(m *machine) int64 { return d.counterFor(m.url).Load() }

// assertMirrorsHaveNoKeys searches the disk and the memory of mirrors for every SM2 key of the
// country. The same search must find a node's keys.
func assertMirrorsHaveNoKeys(c *country) {
	var keys search.Search
	for _, file := range trusttest.Must(filepath.Glob(filepath.Join(c.dir, "*", "keys", "*.pem"))) {
		key, err := keyfile.LoadSM2(file, labProtector)
		if err != nil {
			continue // not an SM2 key
		}

		scalar := trusttest.Must(key.Scalar())
		keys.Add(file, scalar)
		limbs := slices.Clone(scalar) // as big numbers lie in memory
		slices.Reverse(limbs)
		keys.Add(file, limbs)
	}

	headKey := filepath.Join(c.dir, "310000", "keys", "head-1.pem")
	if found := keys.InMemory(c.nodes[0].Process()); !slices.Contains(found, headKey) {
		c.t.Errorf("a node's memory has %q, want %s: the search shows nothing", found, headKey)
	}

	for _, m := range []*machine{c.mirrors[0], c.mirrors[mirrors-1]} {
		if found := keys.InMemory(m.Process()); found != nil {
			c.t.Errorf("the memory of %s has %q", m.Name, found)
		}

		c.must(m.Stop())
		if found := keys.InDir(c.t, m.ConfigFile); len(found) > 0 {
			c.t.Errorf("the folder of %s has %q", m.Name, found)
		}
	}
}
