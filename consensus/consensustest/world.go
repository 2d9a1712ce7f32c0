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

// StartTime is the time of a World. It is also the start time of a synctest bubble,
// 2000-01-01T00:00:00Z.
const StartTime trust.Time = 946684800

// The provinces of a World.
const (
	LocalProvince   trust.Province = "310000"
	ForeignProvince trust.Province = "330000"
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

// NewWorld returns a world whose first national list admits LocalProvince and ForeignProvince. No
// trust list is signed yet.
func NewWorld() *World {
	const day = trusttest.Day
	w := trusttest.NewWorld(trusttest.Config{Time: StartTime, Keys: &keys})
	for _, code := range []trust.Province{LocalProvince, ForeignProvince} {
		province := w.Admit(code)
		types := []string{"11100001"}
		province.Entry.Since = StartTime - 100*day
		province.Entry.Types = []string{"11*"}
		province.ListLifetime = 30 * day
		for i, grant := range []trusttest.AuthorityConfig{
			{ID: "police", Code: Police, Types: types},
			{ID: "labour", Code: Labour, Types: types, Operated: true},
		} {
			authority := province.AddAuthority(grant)

			// Tests rely on these dates and serial numbers.
			template := certs.Template{
				CommonName:       grant.ID,
				OrganizationCode: grant.Code,
				NotBefore:        StartTime - 50*day,
				NotAfter:         StartTime + 1000*day,
				Serial:           []byte(grant.ID),
			}
			authority.Certificate = province.CA.Certify(template, authority.Key.Public())
			anchor := &province.NewAnchors[i]
			anchor.Name = grant.ID
			anchor.Certificate = authority.Certificate.Raw
			anchor.Since = StartTime - 40*day
			anchor.StatusCoverage.Since = StartTime - 40*day
		}
	}

	w.NextNational(nil)
	return w
}

// Revocation returns an event that revokes the credential with the given handle just before
// StartTime.
func Revocation(handle string) statuslog.Event {
	return statuslog.Event{
		Kind:      statuslog.KindCredential,
		Subject:   statuslog.HandleSubject([]byte(fmt.Sprintf("%-16s", handle))),
		Status:    statuslog.StatusRevoked,
		Effective: StartTime - 1,
	}
}
