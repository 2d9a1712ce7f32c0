package authority_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

const (
	police   = "11310000002420084Y"
	licence  = "11100000000013338W011"
	shanghai = trust.Province("310000")
)

var (
	protector = keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}
	now       = trust.TimeOf(time.Date(2026, 11, 22, 8, 0, 0, 0, time.UTC))
)

func newAuthority(t *testing.T) (*authority.Authority, string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "police")
	a, err := authority.Create(dir, protector, shanghai, police, "上海市公安局", "310000-police-1")
	if err != nil {
		t.Fatal(err)
	}

	return a, dir
}

// An issued code has the authority's identity and the given claims, and is signed with the
// credential key. Each credential gets a new handle, but a presentation code keeps the handle of
// its credential.
func TestIssue(t *testing.T) {
	a, _ := newAuthority(t)
	claims := authority.Claims{
		Type:      licence,
		IssuedAt:  now,
		ExpiresAt: now + 3600,
		Fields:    []credential.Claim{{Name: "准驾车型", Value: "C1"}},
	}
	text, handle, err := a.Issue(claims)
	if err != nil {
		t.Fatal(err)
	}

	c, err := qrcode.Decode(text)
	if err != nil {
		t.Fatalf("Decode(Issue()) = %v", err)
	}

	if !a.CredentialKey.VerifyRaw(c.Message, c.Signature) {
		t.Error("the credential does not verify under the request's credential key")
	}

	if a.StatusKey.VerifyRaw(c.Message, c.Signature) {
		t.Error("the credential verifies under the status key")
	}

	if !bytes.Equal(c.Handle, handle[:]) {
		t.Errorf("decoded credential: Handle = %v, want %v", c.Handle, handle[:])
	}

	if c.Province != shanghai {
		t.Errorf("decoded credential: Province = %v, want %v", c.Province, shanghai)
	}

	if c.Anchor != a.ID {
		t.Errorf("decoded credential: Anchor = %v, want %v", c.Anchor, a.ID)
	}

	if c.Authority != police {
		t.Errorf("decoded credential: Authority = %v, want %v", c.Authority, police)
	}

	if c.Type != licence {
		t.Errorf("decoded credential: Type = %v, want %v", c.Type, licence)
	}

	if c.IssuedAt != now {
		t.Errorf("decoded credential: IssuedAt = %v, want %v", c.IssuedAt, now)
	}

	if c.ExpiresAt != now+3600 {
		t.Errorf("decoded credential: ExpiresAt = %v, want %v", c.ExpiresAt, now+3600)
	}

	if len(c.Fields) != 1 {
		t.Errorf("decoded credential: len(Fields) = %v, want 1", len(c.Fields))
	}

	again, secondHandle, err := a.Issue(claims)
	if err != nil {
		t.Fatalf("second Issue(): %v", err)
	}

	if again == text {
		t.Error("second Issue(): same text as the first")
	}

	if secondHandle == handle {
		t.Error("second Issue(): same handle as the first")
	}

	claims.IsPresentation = true
	claims.Handle = handle
	text, presentedHandle, err := a.Issue(claims)
	if err != nil || presentedHandle != handle {
		t.Errorf("Issue(presentation) = handle %x, %v, want the credential's %x", presentedHandle, err, handle)
	}

	if c, err := qrcode.Decode(text); err != nil || !c.IsPresentation {
		t.Errorf("Decode(Issue(presentation)) = %+v, %v, want a presentation code", c, err)
	}
}

func TestIssueOfExpired(t *testing.T) {
	a, _ := newAuthority(t)
	text, _, err := a.Issue(authority.Claims{Type: licence, IssuedAt: now - 7200, ExpiresAt: now - 3600})
	if err != nil {
		t.Fatalf("Issue(expired) = %v, want a credential: a demonstration needs one", err)
	}

	if c, err := qrcode.Decode(text); err != nil || c.ExpiresAt != now-3600 {
		t.Errorf("Decode() = %+v, %v, want one that expired at %v", c, err, now-3600)
	}
}

func TestCreateRefuses(t *testing.T) {
	_, dir := newAuthority(t)
	fresh := filepath.Join(t.TempDir(), "x")
	for _, test := range []struct {
		name, dir, authority, id string
		province                 trust.Province
		want                     string
	}{
		{"a directory that is there", dir, police, "a", shanghai, "directory is not empty"},
		{"a wrong check character", fresh, "113100000024200840", "a", shanghai, "统一社会信用代码"},
		{"an id in capitals", fresh, police, "A", shanghai, "a-z"},
		{"a city", fresh, police, "a", "310115", "six digits"},
	} {
		_, err := authority.Create(test.dir, protector, test.province, test.authority, "name", test.id)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("Create with %s = %v, want an error with %q", test.name, err, test.want)
		}
	}

	if keydir.Exists(fresh) {
		t.Error("a refused Create left a directory")
	}
}

func TestKeysAreGuarded(t *testing.T) {
	_, dir := newAuthority(t)
	withWrongPassphrase, err := authority.Load(dir, keyfile.WithPassphrase("another"))
	if err != nil {
		t.Fatal(err)
	}

	_, _, err = withWrongPassphrase.Issue(authority.Claims{Type: licence, IssuedAt: now})
	if !errors.Is(err, sm2sig.ErrWrongPassphrase) {
		t.Errorf("Issue with a wrong passphrase = %v, want ErrWrongPassphrase", err)
	}

	if err := os.Chmod(filepath.Join(dir, "keys/credential.pem"), 0o644); err != nil {
		t.Fatal(err)
	}

	a, err := authority.Load(dir, protector)
	if err != nil {
		t.Fatal(err)
	}

	_, _, err = a.Issue(authority.Claims{Type: licence, IssuedAt: now})
	if !errors.Is(err, keyfile.ErrExposed) || !strings.Contains(err.Error(), "chmod 600") {
		t.Errorf("Issue with an exposed key = %v, want ErrExposed and the remedy", err)
	}
}

func TestRequestIsSigned(t *testing.T) {
	_, dir := newAuthority(t)
	raw, err := os.ReadFile(filepath.Join(dir, authority.RequestFile))
	if err != nil {
		t.Fatal(err)
	}

	if _, _, err := authority.ReadRequest(raw); err != nil {
		t.Fatalf("ReadRequest(own) = %v", err)
	}

	for i := 0; i < len(raw); i += 7 {
		changed := bytes.Clone(raw)
		changed[i] ^= 1
		if r, _, err := authority.ReadRequest(changed); err == nil {
			t.Errorf("ReadRequest with bit 0 of byte %d flipped = %+v, want a refusal", i, r)
		}
	}
}

func revocationOfHandle(handle byte, at trust.Time) []statuslog.Event {
	h := [16]byte{handle}
	return []statuslog.Event{{
		Kind:      statuslog.KindCredential,
		Subject:   statuslog.HandleSubject(h[:]),
		Status:    statuslog.StatusRevoked,
		Effective: at,
	}}
}

// fakeCluster is a fake that accepts batches in order and accepts repetitions.
type fakeCluster struct {
	t                 *testing.T
	sender            *authority.Authority
	accepted          [][]byte
	nextErr           error // replaces the next response
	acceptsDespiteErr bool  // with nextErr: the batch is accepted anyway
}

func (c *fakeCluster) send(signed []byte) error {
	if nextErr := c.nextErr; nextErr != nil {
		c.nextErr = nil
		if c.acceptsDespiteErr {
			c.accept(signed)
		}

		return nextErr
	}

	return c.accept(signed)
}

func (c *fakeCluster) accept(signed []byte) error {
	batch, err := statuslog.ReadBatch(signed)
	if err != nil {
		c.t.Fatalf("ReadBatch(what was sent) = %v", err)
	}

	if !batch.Verify(c.sender.StatusKey) {
		c.t.Fatal("the batch does not verify under the status key")
	}

	if n := int(batch.Number); n >= 1 && n <= len(c.accepted) && bytes.Equal(c.accepted[n-1], signed) {
		return nil
	}

	if want := uint64(len(c.accepted) + 1); batch.Number != want {
		return &authority.BatchNumberError{ExpectedNumber: want}
	}

	c.accepted = append(c.accepted, signed)
	return nil
}

func TestPushNumbersAndKeepsBatches(t *testing.T) {
	a, dir := newAuthority(t)
	c := &fakeCluster{t: t, sender: a}
	for want := uint64(1); want <= 3; want++ {
		result, err := a.Push(revocationOfHandle(byte(want), now), now, c.send)
		if err != nil || result.BatchNumber != want {
			t.Fatalf("Push %d = %+v, %v, want number %d", want, result, err, want)
		}
	}

	again, err := authority.Load(dir, protector)
	if err != nil {
		t.Fatal(err)
	}

	if last, err := again.LastBatchNumber(); last != 3 || err != nil {
		t.Errorf("LastBatchNumber() after a restart = %d, %v, want 3", last, err)
	}

	kept, err := os.ReadFile(filepath.Join(dir, "batches/000002.cose"))
	if err != nil || !bytes.Equal(kept, c.accepted[1]) {
		t.Errorf("batches/000002.cose is not what was sent (%v)", err)
	}
}

func TestPushFollowsTheExpectedNumber(t *testing.T) {
	a, _ := newAuthority(t)
	c := &fakeCluster{t: t, sender: a, accepted: make([][]byte, 4)} // a copy of the key directory sent four
	result, err := a.Push(revocationOfHandle(1, now), now, c.send)
	if err != nil || result.BatchNumber != 5 {
		t.Errorf("Push = %+v, %v, want number 5", result, err)
	}

	rejectNumber := func([]byte) error { return &authority.BatchNumberError{ExpectedNumber: 9} }
	var expected *authority.BatchNumberError
	if _, err := a.Push(revocationOfHandle(2, now), now, rejectNumber); !errors.As(err, &expected) {
		t.Errorf("Push to a cluster that always wants another number = %v, want a BatchNumberError after one try", err)
	}
}

// A batch whose outcome is unknown is resent before the next batch. It counts once, whether or not
// the cluster had accepted it.
func TestPushAfterUnknownOutcome(t *testing.T) {
	for _, acceptsDespiteErr := range []bool{false, true} {
		a, dir := newAuthority(t)
		c := &fakeCluster{
			t:                 t,
			sender:            a,
			nextErr:           errors.New("connection reset"),
			acceptsDespiteErr: acceptsDespiteErr,
		}
		if _, err := a.Push(revocationOfHandle(1, now), now, c.send); err == nil {
			t.Fatal("Push over a broken connection = nil, want its error")
		}

		a, err := authority.Load(dir, protector) // the process was killed, too
		if err != nil {
			t.Fatal(err)
		}

		c.sender = a
		result, err := a.Push(revocationOfHandle(2, now), now, c.send)
		if err != nil {
			t.Fatalf("next Push (first accepted: %t): %v", acceptsDespiteErr, err)
		}

		if result.ResentBatchNumber != 1 {
			t.Errorf("next Push (first accepted: %t): ResentBatchNumber = %v, want 1",
				acceptsDespiteErr, result.ResentBatchNumber)
		}

		if result.BatchNumber != 2 {
			t.Errorf("next Push (first accepted: %t): BatchNumber = %v, want 2", acceptsDespiteErr, result.BatchNumber)
		}

		if len(c.accepted) != 2 {
			t.Errorf("next Push (first accepted: %t): len(c.accepted) = %v, want 2", acceptsDespiteErr, len(c.accepted))
		}
	}
}

func TestRefusedBatchIsNotResent(t *testing.T) {
	a, _ := newAuthority(t)
	c := &fakeCluster{t: t, sender: a, nextErr: trust.Refuse(trust.UnknownKey, "no status key")}
	if _, err := a.Push(revocationOfHandle(1, now), now, c.send); err == nil {
		t.Fatal("Push of a refused batch = nil, want the refusal")
	}

	result, err := a.Push(revocationOfHandle(1, now), now, c.send)
	if err != nil {
		t.Fatalf("Push after a refusal: %v", err)
	}

	if result.ResentBatchNumber != 0 {
		t.Errorf("Push after a refusal: ResentBatchNumber = %v, want 0", result.ResentBatchNumber)
	}

	if result.BatchNumber != 1 {
		t.Errorf("Push after a refusal: BatchNumber = %v, want 1", result.BatchNumber)
	}
}

// An unconfirmed batch whose number has since been taken is resent under the next free number.
func TestPushRenumbersOutbox(t *testing.T) {
	a, _ := newAuthority(t)
	c := &fakeCluster{t: t, sender: a, nextErr: errors.New("timeout")}
	if _, err := a.Push(revocationOfHandle(7, now), now, c.send); err == nil {
		t.Fatal("Push into a timeout = nil, want its error")
	}

	c.accepted = make([][]byte, 1) // number 1 went to another batch meanwhile
	result, err := a.Push(revocationOfHandle(8, now), now, c.send)
	if err != nil || len(c.accepted) != 3 {
		t.Fatalf("Push = %+v, %v with %d accepted, want both statements taken", result, err, len(c.accepted))
	}

	first, err := statuslog.ReadBatch(c.accepted[1])
	if err != nil || first.Events[0].Subject != revocationOfHandle(7, now)[0].Subject {
		t.Errorf("batch 2 = %+v, %v, want the event that had lost its number", first, err)
	}
}
