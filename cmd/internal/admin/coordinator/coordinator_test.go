package coordinator_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var (
	protector = keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}
	now       = trust.TimeOf(time.Date(2026, 11, 22, 8, 0, 0, 0, time.UTC))
)

// Arguments of Discard.
const (
	neverPublished = true
	maybePublished = false
)

func newCoordinator(t *testing.T) (*coordinator.Coordinator, string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "national")
	c, err := coordinator.Create(dir, protector, coordinator.Options{OperatorName: "国家政务服务平台"}, now)
	if err != nil {
		t.Fatal(err)
	}

	return c, dir
}

// newProvinceRequest creates a province and returns its request.
func newProvinceRequest(t *testing.T, code trust.Province) []byte {
	t.Helper()
	_, raw := newProvinceDir(t, code)
	return raw
}

func newProvinceDir(t *testing.T, code trust.Province) (dir string, request []byte) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), string(code))
	nodes, err := province.LayOutNodes([]string{"127.0.0.1"}, 7100, 3)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := province.Create(dir, protector, province.Options{Code: code, NodeAddresses: nodes}); err != nil {
		t.Fatal(err)
	}

	request, err = os.ReadFile(filepath.Join(dir, province.RequestFile))
	if err != nil {
		t.Fatal(err)
	}

	return dir, request
}

func admit(t *testing.T, c *coordinator.Coordinator, request []byte, types ...string) *coordinator.AdmissionResult {
	t.Helper()
	a, err := c.Admit(request, coordinator.AdmissionTerms{TypePatterns: types}, protector, now)
	if err != nil {
		t.Fatal(err)
	}

	return a
}

// A new coordinator has three keys, and a list is complete with two signatures.
const (
	oneOfThreeKeys = 1
	twoOfThreeKeys = 2
)

// signWithKeys signs with the first n keys.
func signWithKeys(t *testing.T, c *coordinator.Coordinator, n int, at trust.Time) *signing.Progress {
	t.Helper()
	var s *signing.Progress
	for i := range n {
		var err error
		if s, err = c.Sign(c.KeyFile(i), protector, at, signing.DefaultLifetimeDays); err != nil {
			t.Fatal(err)
		}
	}

	return s
}

func refusalCode(err error) trust.RefusalCode {
	if r, ok := trust.AsRefusal(err); ok {
		return r.Code
	}

	return ""
}

// The first national list is complete once two different keys of the three have signed it. It keeps
// the dates of the first signature, and each province's admitted types.
func TestFirstList(t *testing.T) {
	const lifetimeDays = 30
	c, dir := newCoordinator(t)
	a := admit(t, c, newProvinceRequest(t, "330000"))
	admit(t, c, newProvinceRequest(t, "310000"), "11100000000013338W*")
	if a.WasInDraft || a.Entry.NameZH != "浙江省" {
		t.Errorf("Admit() = %+v, want a new entry of 浙江省", a)
	}

	preview, err := c.Preview(now, lifetimeDays)
	if err != nil {
		t.Fatal(err)
	}

	if !slices.ContainsFunc(trusttest.English(preview.Changes), func(s string) bool {
		return strings.HasPrefix(s, "310000 joins")
	}) {
		t.Errorf("Preview().Changes = %q, want a line that 310000 joins", preview.Changes)
	}

	s := signWithKeys(t, c, oneOfThreeKeys, now)
	if s.Signatures != 1 {
		t.Errorf("Sign(key 1): Signatures = %v, want 1", s.Signatures)
	}

	if s.Threshold != 2 {
		t.Errorf("Sign(key 1): Threshold = %v, want 2", s.Threshold)
	}

	if s.Complete {
		t.Error("Sign(key 1): Complete = true, want false")
	}

	if _, err := c.ListToPublish(); refusalCode(err) != trust.ThresholdMissed {
		t.Errorf("ListToPublish with 1 of 2 signatures = %v, want %s", err, trust.ThresholdMissed)
	}

	again, err := c.Sign(c.KeyFile(0), protector, now+5, signing.DefaultLifetimeDays)
	if err != nil {
		t.Fatalf("Sign(key 1) again: %v", err)
	}

	if again.Signatures != 1 {
		t.Errorf("Sign(key 1) again: again.Signatures = %v, want 1", again.Signatures)
	}

	if !again.Again {
		t.Error("Sign(key 1) again: again.Again = false, want true")
	}

	if again.Digest != s.Digest {
		t.Errorf("Sign(key 1) again: again.Digest = %v, want %v", again.Digest, s.Digest)
	}

	c, err = coordinator.Load(dir) // another person, another day
	if err != nil {
		t.Fatal(err)
	}

	s, err = c.Sign(c.KeyFile(2), protector, now+86400, signing.DefaultLifetimeDays)
	if err != nil || !s.Complete {
		t.Fatalf("Sign(key 3) = %+v, %v, want complete", s, err)
	}

	d, err := c.ListToPublish()
	if err != nil {
		t.Fatal(err)
	}

	if given, err := os.ReadFile(c.ExchangeFile()); err != nil || string(given) != string(d.Raw) {
		t.Errorf("%s is not the complete list (%v)", c.ExchangeFile(), err)
	}

	if err := d.CheckPinned(s.Digest); err != nil {
		t.Errorf("CheckPinned(digest of Sign) = %v", err)
	}

	if d.Issued != now || d.NextUpdate != now+signing.DefaultLifetimeDays*86400 {
		t.Errorf("issued %v, next update %v, want those of the first signature", d.Issued, d.NextUpdate)
	}

	zhejiang, _ := d.Province("330000")
	shanghai, ok := d.Province("310000")
	if !ok {
		t.Fatal("the list does not have 310000")
	}

	if shanghai.MayGrantType("other") || !shanghai.MayGrantType("11100000000013338W011") {
		t.Errorf("types of 310000 = %q, want only the admitted pattern", shanghai.Types)
	}

	if !zhejiang.MayGrantType("other") {
		t.Errorf("types of 330000 = %q, want all types", zhejiang.Types)
	}
}

// A signed list freezes the draft until it is published. The next list follows it, and both are
// stored.
func TestSecondListFollowsTheFirst(t *testing.T) {
	c, dir := newCoordinator(t)
	admit(t, c, newProvinceRequest(t, "310000"))
	signWithKeys(t, c, twoOfThreeKeys, now)
	_, err := c.Admit(newProvinceRequest(t, "330000"), coordinator.AdmissionTerms{}, protector, now)
	if !errors.Is(err, signing.ErrPending) {
		t.Errorf("Admit while a list is being signed = %v, want ErrPending", err)
	}

	if err := c.Discard(maybePublished); !errors.Is(err, signing.ErrFullySigned) {
		t.Errorf("Discard of a complete list = %v, want ErrFullySigned", err)
	}

	first, err := c.ListToPublish()
	if err != nil {
		t.Fatal(err)
	}

	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	// The clock of the second machine is behind: issued must not fall.
	admit(t, c, newProvinceRequest(t, "330000"))
	if s := signWithKeys(t, c, twoOfThreeKeys, now-100); s.Number != 2 {
		t.Errorf("Sign() = %+v, want number 2", s)
	}

	second, err := c.ListToPublish()
	if err != nil {
		t.Fatal(err)
	}

	if err := second.CheckFollows(first); err != nil {
		t.Errorf("CheckFollows(list 1) = %v", err)
	}

	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	c, err = coordinator.Load(dir)
	if err != nil {
		t.Fatal(err)
	}

	chain, err := c.ListChain(1, trusttest.Must(c.ListToPublish()))
	if err != nil {
		t.Fatalf("ListChain(1): %v", err)
	}

	if len(chain) != 2 {
		t.Fatalf("ListChain(1): len(chain) = %v, want 2", len(chain))
	}

	if string(chain[0]) != string(first.Raw) {
		t.Error("ListChain(1): list 1 differs from the published one")
	}

	if string(chain[1]) != string(second.Raw) {
		t.Error("ListChain(1): list 2 differs from the published one")
	}
}

// A province can be withdrawn only after its suspension is published, and cannot be readmitted.
func TestWithdrawalNeedsPublishedSuspension(t *testing.T) {
	c, _ := newCoordinator(t)
	admit(t, c, newProvinceRequest(t, "310000"))
	signWithKeys(t, c, twoOfThreeKeys, now)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	_, err := c.ChangeStatus("330000", coordinator.StatusChange{Status: national.Suspended}, now)
	if refusalCode(err) != trust.UnknownProvince {
		t.Errorf("ChangeStatus(no member) = %v, want %s", err, trust.UnknownProvince)
	}

	if _, err := c.ChangeStatus("310000", coordinator.StatusChange{Status: national.Withdrawn}, now); err == nil {
		t.Error("ChangeStatus(withdrawn without a last head) = nil, want an error")
	}

	// All within the second in which it was admitted.
	e, err := c.ChangeStatus("310000", coordinator.StatusChange{Status: national.Suspended, Reason: "审查"}, now)
	if err != nil {
		t.Fatalf("ChangeStatus(suspended): %v", err)
	}

	if e.Since != now+1 {
		t.Fatalf("ChangeStatus(suspended): Since = %v, want %v", e.Since, now+1)
	}

	if len(e.History) != 1 {
		t.Fatalf("ChangeStatus(suspended): len(History) = %v, want 1", len(e.History))
	}

	head := &national.HeadRef{Epoch: 1, Sequence: 7, Digest: trust.Digest{1}}
	withdrawal := coordinator.StatusChange{Status: national.Withdrawn, Reason: "合并", LastHead: head}
	if _, err := c.ChangeStatus("310000", withdrawal, now+1); refusalCode(err) != trust.NotReady {
		t.Errorf("ChangeStatus(withdrawn before the suspension is published) = %v, want %s", err, trust.NotReady)
	}

	signWithKeys(t, c, twoOfThreeKeys, now+1)
	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	if _, err = c.ChangeStatus("310000", withdrawal, now+1); err != nil {
		t.Fatal(err)
	}

	signWithKeys(t, c, twoOfThreeKeys, now+1)
	d, err := c.ListToPublish()
	if err != nil {
		t.Fatal(err)
	}

	p, _ := d.Province("310000")
	status, _, _ := p.StatusAt(now + 1)
	if status != national.Suspended {
		t.Errorf("StatusAt(now+1) = %s, want suspended", status)
	}

	if p.Status != national.Withdrawn {
		t.Errorf("Status = %v, want %v", p.Status, national.Withdrawn)
	}

	if *p.LastHead != *head {
		t.Errorf("*LastHead = %v, want %v", *p.LastHead, *head)
	}

	if err := c.MarkPublished(); err != nil {
		t.Fatal(err)
	}

	_, err = c.ChangeStatus("310000", coordinator.StatusChange{Status: national.Admitted}, now+9)
	if refusalCode(err) != trust.WrongSuccession {
		t.Errorf("ChangeStatus(admitted after a withdrawal) = %v, want %s", err, trust.WrongSuccession)
	}
}

// Admitting the same request again keeps the province's certificate and types. A request with
// entirely new keys needs ReplaceAllKeys, and keeps the date of admission.
func TestAdmitAgainKeepsThePast(t *testing.T) {
	c, _ := newCoordinator(t)
	raw := newProvinceRequest(t, "310000")
	first := admit(t, c, raw, "a*")
	sameKey := admit(t, c, raw)
	if !sameKey.WasInDraft {
		t.Error("Admit(same request): sameKey.WasInDraft = false, want true")
	}

	if string(sameKey.Entry.CACertificate) != string(first.Entry.CACertificate) {
		t.Error("Admit(same request): the CA certificate has changed")
	}

	if sameKey.Entry.Types[0] != "a*" {
		t.Errorf("Admit(same request): sameKey.Entry.Types[0] = %q, want a*", sameKey.Entry.Types[0])
	}

	replacement := newProvinceRequest(t, "310000")
	_, admitErr := c.Admit(replacement, coordinator.AdmissionTerms{}, protector, now)
	if refusalCode(admitErr) != trust.WrongSuccession {
		t.Errorf("Admit(keys that share none) = %v, want %s", admitErr, trust.WrongSuccession)
	}

	other, err := c.Admit(replacement, coordinator.AdmissionTerms{ReplaceAllKeys: true}, protector, now)
	if err != nil {
		t.Fatal(err)
	}

	if string(other.Entry.CACertificate) == string(first.Entry.CACertificate) {
		t.Error("Admit(other keys): the CA certificate is unchanged")
	}

	if other.Entry.Since != first.Entry.Since {
		t.Errorf("Admit(other keys): other.Entry.Since = %v, want %v", other.Entry.Since, first.Entry.Since)
	}
}

func TestAdmitRefuses(t *testing.T) {
	c, _ := newCoordinator(t)
	raw := newProvinceRequest(t, "310000")
	forged := []byte(strings.Replace(string(raw), `"sig":"ME`, `"sig":"MF`, 1))
	for _, test := range []struct {
		name string
		raw  []byte
		want trust.RefusalCode
	}{
		{"a changed signature", forged, trust.BadSignature},
		{"no envelope", []byte(`{"code":"310000"}`), trust.Malformed},
		{"too much", make([]byte, keydir.MaxRequestBytes+1), trust.TooLarge},
	} {
		if _, err := c.Admit(test.raw, coordinator.AdmissionTerms{}, protector, now); refusalCode(err) != test.want {
			t.Errorf("Admit(%s) = %v, want %s", test.name, err, test.want)
		}
	}

	if len(c.Draft.Provinces) != 0 {
		t.Errorf("refused requests left %d provinces in the draft", len(c.Draft.Provinces))
	}
}

func TestSignRefuses(t *testing.T) {
	const lifetimeDays = 30
	c, dir := newCoordinator(t)
	admit(t, c, newProvinceRequest(t, "310000"))
	rootKeyFile := filepath.Join(dir, "keys/root.pem")
	if _, err := c.Sign(rootKeyFile, protector, now, lifetimeDays); refusalCode(err) != trust.UnknownKey {
		t.Errorf("Sign(root key) = %v, want %s", err, trust.UnknownKey)
	}

	wrongProtector := keyfile.WithPassphrase("wrong")
	if _, err := c.Sign(c.KeyFile(0), wrongProtector, now, lifetimeDays); !errors.Is(err, sm2sig.ErrWrongPassphrase) {
		t.Errorf("Sign(wrong passphrase) = %v, want ErrWrongPassphrase", err)
	}

	if err := os.Chmod(c.KeyFile(0), 0o640); err != nil {
		t.Fatal(err)
	}

	if _, err := c.Sign(c.KeyFile(0), protector, now, lifetimeDays); !errors.Is(err, keyfile.ErrExposed) {
		t.Errorf("Sign(exposed key) = %v, want ErrExposed", err)
	}

	if _, err := c.Sign(c.KeyFile(1), protector, now, 0); err == nil {
		t.Error("Sign(good for 0 days) = nil, want an error")
	}

	if s, err := c.PendingProgress(); s != nil || !errors.Is(err, signing.ErrNothingPending) {
		t.Errorf("PendingProgress() after refusals = %+v, %v, want none", s, err)
	}

	_, err := coordinator.Create(dir, protector, coordinator.Options{OperatorName: "x"}, now)
	if !errors.Is(err, keydir.ErrNotEmpty) {
		t.Errorf("Create over a directory = %v, want ErrNotEmpty", err)
	}

	_, err = coordinator.Create(
		dir+"2",
		protector,
		coordinator.Options{OperatorName: "x", NewKeyCount: 2, Threshold: 3},
		now,
	)
	if err == nil {
		t.Error("Create(3 of 2) = nil, want an error")
	}
}

// A directory without its root certificate must not count as complete, or Create could not be retried.
func TestCreateCanBeRetriedAfterRootCertificateFails(t *testing.T) {
	_, dir := newCoordinator(t)
	certPath := filepath.Join(dir, "root.pem")
	if err := errors.Join(os.Remove(filepath.Join(dir, "draft.json")), os.Remove(certPath)); err != nil {
		t.Fatal(err)
	}

	trusttest.Must(0, os.Mkdir(certPath, 0o700)) // a file cannot replace a directory
	opts := coordinator.Options{OperatorName: "国家政务服务平台"}
	if _, err := coordinator.Create(dir, protector, opts, now); err == nil {
		t.Fatal("Create() without writing the root certificate = nil, want an error")
	}

	trusttest.Must(0, os.Remove(certPath))
	if _, err := coordinator.Create(dir, protector, opts, now); err != nil {
		t.Fatalf("Create() again = %v", err)
	}

	if !keydir.Exists(certPath) {
		t.Errorf("%s is missing after Create()", certPath)
	}
}
