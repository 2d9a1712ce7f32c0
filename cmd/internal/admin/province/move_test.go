package province_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// newPilot returns a province with one node and one authority, and the state of that node.
func newPilot(t *testing.T) (*world, province.PilotState) { return newPilotWith(t, func(*world) {}) }

// newPilotWith is like newPilot, but calls prepare before the trust list is published.
func newPilotWith(t *testing.T, prepare func(*world)) (*world, province.PilotState) {
	addresses := trusttest.Must(province.LayOutNodes([]string{"127.0.0.1"}, 7100, 1))
	w := newWorld(t, province.Options{NodeAddresses: addresses})
	w.joinFederation()
	request, _ := w.newIssuerRequest("police")
	grant := province.AnchorGrant{Types: []string{licence}}
	trusttest.Must(w.province.TrustList.AddAnchor(request, grant, protector, now))
	prepare(w)
	trustList := w.publishTrustList(now)
	nationalList := w.province.NationalList
	latestHead := head.Head{
		Version:      head.FormatVersion,
		Province:     shanghai,
		Epoch:        1,
		Sequence:     1,
		Issued:       now,
		TrustList:    head.ListRef{Number: trustList.Number, Digest: trustList.Digest},
		Log:          national.LogState{Size: 5, Root: trust.Digest{5}},
		NationalList: head.NationalRef{Sequence: nationalList.Sequence, Digest: nationalList.Digest},
	}
	key := trusttest.Must(keyfile.LoadSM2(filepath.Join(w.province.Dir(), "keys/head-1.pem"), protector))
	signedHead := trusttest.Must(head.Read(trusttest.Must(latestHead.Sign(key))))
	return w, province.PilotState{NationalList: nationalList, Head: signedHead, TrustList: trustList.Digest}
}

// signAsStranger returns an edited copy of a national list, signed by a new key alone.
func signAsStranger(doc *national.Document, edit func(*national.List)) *national.Document {
	key := trusttest.NewKey()
	l := trusttest.Must(national.ReadTrusted(doc.Raw)).List
	l.Keys = []national.Key{trusttest.Must(national.NewKey(key, national.RoleNational, ""))}
	l.Threshold = 1
	edit(&l)
	return trusttest.Must(national.Read(trusttest.Must(l.Sign(key))))
}

func assertErrorContains(t *testing.T, what string, err error, want string) {
	t.Helper()
	switch {
	case want == "" && err != nil:
		t.Errorf("%s: error = %v, want nil", what, err)
	case want != "" && (err == nil || !strings.Contains(err.Error(), want)):
		t.Errorf("%s: error = %v, want one with %q", what, err, want)
	}
}

// addRestrictions revokes a CA under the first root, and marks a type as sensitive.
func addRestrictions(l *national.List) {
	l.Catalogue = national.Catalogue{{Code: licence, NameZH: "驾驶证", DefinedBy: "公安部", Sensitive: true}}
	l.RevokedCertificates = []national.RootCRL{{
		Issuer:     trusttest.Must(certs.Parse(l.Roots[0])).RawSubject,
		Series:     trust.Digest{1},
		ThisUpdate: now,
		Entries:    []national.Revocation{{Serial: "07", Since: now - 100, Reason: certs.KeyCompromise}},
	}}
}

func TestCheckMove(t *testing.T) {
	w, pilot := newPilot(t)
	pilot.NationalList = signAsStranger(pilot.NationalList, addRestrictions)
	move := trusttest.Must(w.province.RequestMove(pilot, protector))
	admitted := signAsStranger(pilot.NationalList, func(l *national.List) {
		l.Provinces[0].Epoch = 2
		l.Provinces[0].LogState = &move.Head.Log
	})
	otherRoot := trusttest.NewWorld(trusttest.Config{}).Root.Certificate.Raw
	otherKey := trusttest.Must(national.NewKey(trusttest.NewKey(), national.RoleHead, shanghai))

	type list = national.List
	for _, test := range []struct {
		name    string
		edit    func(*list)
		wantErr string
	}{
		{"complete", func(*list) {}, ""},
		{"missing CRL", func(l *list) { l.RevokedCertificates = nil }, "root crl"},
		{"later revocation", func(l *list) { l.RevokedCertificates[0].Entries[0].Since++ }, "root crl"},
		{"milder reason", func(l *list) { l.RevokedCertificates[0].Entries[0].Reason = certs.Superseded }, "root crl"},
		{"opened type", func(l *list) { l.Catalogue[0].Sensitive = false }, "--sensitive"},
		{"missing root", func(l *list) { l.Roots[0] = otherRoot }, "would reject anchor"},
		{"missing grant", func(l *list) { l.Provinces[0].Types = []string{"9*"} }, "would reject anchor"},
		{"lower format", func(l *list) { l.Policy.FormatVersion = 1 }, "set format 2"},
		{"unknown format", func(l *list) { l.Policy.FormatVersion++ }, "install a newer release"},
		{"different log", func(l *list) { l.Provinces[0].LogState.Root[0]++ }, "does not continue"},
		{"same epoch", func(l *list) { l.Provinces = pilot.NationalList.Provinces }, "does not continue"},
		{"added key", func(l *list) { l.Provinces[0].HeadKeys = append(l.Provinces[0].HeadKeys, otherKey) }, "keys"},
		{"suspended", func(l *list) { l.Provinces[0].Status = national.Suspended }, "readmit"},
	} {
		doc := signAsStranger(admitted, test.edit)
		_, err := w.province.CheckMove(doc.Raw, doc.Digest, pilot, now)
		assertErrorContains(t, test.name, err, test.wantErr)
	}

	_, err := w.province.CheckMove(admitted.Raw, trust.Digest{}, pilot, now)
	assertErrorContains(t, "no digest", err, "by telephone")
	_, err = w.province.CheckMove(admitted.Raw, admitted.Digest, pilot, admitted.NextUpdate+1)
	assertErrorContains(t, "expired list", err, "expired")
	distrustful := pilot
	distrustful.NationalList = signAsStranger(pilot.NationalList, func(l *list) { l.Roots[0] = otherRoot })
	_, err = w.province.CheckMove(admitted.Raw, admitted.Digest, distrustful, now)
	assertErrorContains(t, "root that the pilot has removed", err, "trust it again")
	pilot.Head.Log.Size--
	_, err = w.province.CheckMove(admitted.Raw, admitted.Digest, pilot, now)
	assertErrorContains(t, "node that has lost leaves", err, "does not continue")
}

func TestRequestMoveRefusals(t *testing.T) {
	w, pilot := newPilot(t)
	trusttest.Must(0, w.province.TrustList.SetApprovalThreshold(7, now))
	_, err := w.province.RequestMove(pilot, protector)
	assertErrorContains(t, "unpublished change", err, "province publish")

	w.addNode(defaultHost)
	_, err = w.province.RequestMove(pilot, protector)
	assertErrorContains(t, "second node", err, "node remove")

	pilot.NationalList.Provinces = append(pilot.NationalList.Provinces, national.Province{Code: "330000"})
	_, err = w.province.RequestMove(pilot, protector)
	assertErrorContains(t, "second member", err, "only member")

	pilot.Head.Log.Size = province.MaxMovedLeaves + 1
	_, err = w.province.RequestMove(pilot, protector)
	assertErrorContains(t, "long log", err, "at most")
}

func TestAdmitMoveCopiesOnlyRetiredKeys(t *testing.T) {
	w, pilot := newPilot(t)
	pilot.NationalList = signAsStranger(pilot.NationalList, func(l *national.List) {
		addRestrictions(l)
		l.Provinces[0].Algorithms = []string{"SM2", "RS256"}
		l.Provinces[0].RetiredHeadKeys = []national.RetiredKey{{Key: trusttest.NewKey().Public(), Until: now}}
	})
	move := trusttest.Must(w.province.RequestMove(pilot, protector))
	options := coordinator.Options{OperatorName: "其他协调方"}
	other := trusttest.Must(coordinator.Create(filepath.Join(w.dir, "other"), protector, options, now))
	entry := trusttest.Must(other.AdmitMove(move, coordinator.AdmissionTerms{}, protector, now)).Entry
	if got := len(entry.RetiredHeadKeys); got != 1 {
		t.Errorf("number of retired keys = %d, want 1", got)
	}

	gaps := move.Gaps(trusttest.Must(other.DraftList(now)))
	for i, want := range []string{"root add", "--rsa", "root crl", "--sensitive"} {
		if i >= len(gaps) || !strings.Contains(gaps[i].Command, want) {
			t.Errorf("Gaps() = %v, want %q at index %d", gaps, want, i)
		}
	}

	envelope := trusttest.Must(dsse.Parse(trusttest.Must(os.ReadFile(w.province.Dir()+"/move.json")), 1<<20))
	envelope.Payload = []byte(strings.ReplaceAll(string(envelope.Payload), "127.0.0.1", "127.0.0.2"))
	_, err := province.ReadMoveRequest(trusttest.Must(envelope.Marshal()))
	assertErrorContains(t, "altered request", err, "changed after signing")
}

func TestJoinDistrustsStrangers(t *testing.T) {
	w, pilot := newPilot(t)
	genuine := trusttest.Must(national.Read(w.signNationalList()))
	forged := signAsStranger(genuine, func(l *national.List) { l.Sequence = 50 })
	otherChain := signAsStranger(pilot.NationalList, func(*national.List) {})

	type options = province.JoinOptions
	for _, step := range []struct {
		name    string
		doc     *national.Document
		opts    options
		wantErr string
	}{
		{"repin after publishing", otherChain, options{ConfirmedDigest: otherChain.Digest, Repin: true}, "conflicts"},
		{"forged list", forged, options{}, "may be forged"},
		{"forged list, genuine digest", forged, options{ConfirmedDigest: genuine.Digest}, "does not have the digest"},
		{"genuine list", genuine, options{}, ""},
		{"older list", pilot.NationalList, options{ConfirmedDigest: pilot.NationalList.Digest}, "older"},
		{"confirmed new signers", forged, options{ConfirmedDigest: forged.Digest}, ""},
		{"return without a digest", genuine, options{}, "--digest"},
		{"return with a digest", genuine, options{ConfirmedDigest: genuine.Digest}, ""},
	} {
		_, err := w.province.Join(step.doc.Raw, step.opts)
		assertErrorContains(t, step.name, err, step.wantErr)
	}
}

// ReadMoveRequest never panics, and accepts no payload without signatures.
func FuzzReadMoveRequest(f *testing.F) {
	f.Add([]byte(`{"formatVersion":3}`))
	f.Add([]byte(`{"formatVersion":3,"request":{"code":"310000","listKeys":[]},"head":"e30=","nationalList":"e30="}`))
	f.Fuzz(func(t *testing.T, payload []byte) {
		raw, _ := dsse.New(province.MoveRequestType, payload).Marshal()
		if move, err := province.ReadMoveRequest(raw); err == nil {
			t.Errorf("ReadMoveRequest(an unsigned envelope) = %+v, want an error", move)
		}
	})
}
