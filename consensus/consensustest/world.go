// Package consensustest provides the fixtures that the tests of consensus and its subpackages
// share: the keys and signed lists of three provinces under a frozen clock (a trusttest.World), a
// CA for cluster certificates, a file system on which any write can be made to fail, and recorded
// Raft logs, which show whether a new build still decides as an old one did.
package consensustest

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Start is the time of a World. It is also the start time of a synctest bubble, 2000-01-01T00:00:00Z.
const Start trust.Time = 946684800

// The provinces of a World.
const (
	Own     trust.Province = "310000"
	Foreign trust.Province = "330000"
)

// The authorities of each province. Police signs its own batches. The operator signs those of Labour.
const (
	Police = "11310000MB0000000A"
	Labour = "11310000MB0000000B"
)

// World and Province are the types of package trusttest.
type (
	World    = trusttest.World
	Province = trusttest.Province
)

// Must returns v, or panics if err is not nil.
func Must[T any](v T, err error) T { return trusttest.Must(v, err) }

var keys trusttest.Keyring

// Key returns the key with the given name. All worlds of this package share their keys.
func Key(name string) *sm2sig.PrivateKey { return keys.Key(name) }

// New returns a world whose first national list admits Own and Foreign. No trust list is signed yet.
func New() *World {
	const day = trusttest.Day
	w := trusttest.NewWorld(trusttest.Config{Time: Start, Keys: &keys})
	for _, code := range []trust.Province{Own, Foreign} {
		p := w.Admit(code)
		types := []string{"11100001"}
		p.Entry.Since = Start - 100*day
		p.Entry.Types = []string{"11*"}
		p.ListLifetime = 30 * day
		for i, g := range []trusttest.AuthorityConfig{
			{ID: "police", Code: Police, Types: types},
			{ID: "labour", Code: Labour, Types: types, Operated: true},
		} {
			authority := p.AddAuthority(g)

			// Tests rely on these dates and serial numbers.
			t := certs.Template{
				CommonName:       g.ID,
				OrganizationCode: g.Code,
				NotBefore:        Start - 50*day,
				NotAfter:         Start + 1000*day,
				Serial:           []byte(g.ID),
			}
			authority.Certificate = p.CA.Certify(t, authority.Key.Public())
			a := &p.NewAnchors[i]
			a.Name = g.ID
			a.Certificate = authority.Certificate.Raw
			a.Since = Start - 40*day
			a.StatusCoverage.Since = Start - 40*day
		}
	}

	w.NextNational(nil)
	return w
}

// Revoked returns an event that revokes the credential with the given handle just before Start.
func Revoked(handle string) statuslog.Event {
	return statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   statuslog.HandleSubject([]byte(fmt.Sprintf("%-16s", handle))),
		Status:    statuslog.StatusRevoked,
		Effective: Start - 1,
	}
}
