package verdict_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A verifier judges many inputs against one view of a world.
type verifier struct {
	view  *registry.View
	log   *fakeLog
	input verdict.Input
}

func (w *world) newVerifier() *verifier { return &verifier{w.view(), &w.log, w.input} }

// resultOf reads a credential and judges it, whatever is wrong with it.
func (s *verifier) resultOf(text string) verdict.Result {
	c, err := formats.Read(text, nil)
	if err != nil {
		return verdict.JudgeReadError(nil, err, s.input).Result
	}

	return verdict.Judge(s.view, s.log, c, s.input).Result
}

// assertNoBitFlipIsValid checks that the credential is valid, and that flipping any byte of data
// makes it not valid.
func (s *verifier) assertNoBitFlipIsValid(t *testing.T, what string, data []byte, step int, text func([]byte) string) {
	t.Helper()
	if got := s.resultOf(text(data)); got != verdict.Valid {
		t.Fatalf("%s: the credential itself is %s", what, got)
	}

	bad := bytes.Clone(data)
	for at := 0; at < len(data); at += step {
		// A signed value ends in the signature's BIT STRING. Its count of unused bits is not
		// signed, and may mark trailing zeros as unused.
		if strings.HasSuffix(what, ".dat") && at >= 2 && data[at-2] == 0x03 && int(data[at-1]) == len(data)-at {
			continue
		}

		bad[at] ^= 1 << (at % 8)
		if s.resultOf(text(bad)) == verdict.Valid {
			t.Errorf("%s: valid with byte %d of %d flipped", what, at, len(data))
		}

		bad[at] = data[at]
	}
}

// TestNeverValidCodes flips each byte of the signed structure in a code, and cuts its text at each
// length.
func TestNeverValidCodes(t *testing.T) {
	const stride = 1 // bytes between flips

	w := newWorld(t)
	text := must(qrcode.Encode(defaultClaims(), keys().policeKey, nil))
	s := w.newVerifier()
	s.assertNoBitFlipIsValid(t, "HT1", must(qrcodetest.Unpack(text)), stride, qrcodetest.Pack)
	for n := range text {
		if s.resultOf(text[:n]) == verdict.Valid {
			t.Errorf("valid with %d of %d characters", n, len(text))
		}
	}
}

// Cached results do not survive a new list or a later event. A sealed OFD whose signer is under a
// listed CA is judged twice to fill the caches, and again after the change.
func TestCachedResultsDoNotOutliveChanges(t *testing.T) {
	for _, row := range []struct {
		name      string
		change    func(w *world)
		keepsView bool // only the log changes, not the View
		want      verdict.Finding
	}{
		{
			name: "the signer's certificate is revoked",
			change: func(w *world) {
				w.logEvent(shanghai, police, 0, certRevocationEvent(keys().leaf))
			},
			keepsView: true,
			want:      verdict.CertificateRevokedUnproven,
		},
		{
			name:      "the CA's certificate is revoked",
			change:    func(w *world) { w.logEvent(shanghai, police, 0, certRevocationEvent(keys().ca.Raw)) },
			keepsView: true,
			want:      verdict.CertificateRevokedUnproven,
		},
		{
			name: "the maker's certificate is revoked from before the seal",
			change: func(w *world) {
				e := certRevocationEvent(keys().second)
				e.Effective = grantedAt - day
				w.logEvent(shanghai, cityHall, 0, e)
			},
			keepsView: true,
			want:      verdict.SealMakerRevoked,
		},
		{
			name:   "the trust list lists the signer no more",
			change: func(w *world) { w.anchor(shanghai, "ca").Subjects = []string{stranger} },
			want:   verdict.IssuerNotEnrolled,
		},
		{
			name:   "the trust list drops the CA",
			change: func(w *world) { removeAnchor(w, "ca") },
			want:   verdict.IssuerInDoubt,
		},
		{
			name: "the trust list drops the maker",
			change: func(w *world) {
				removeAnchor(w, "second")
				maker := newAnchor("z-maker", cityHall, keys().police)
				maker.Roles = []list.Role{list.RoleSealMaker}
				maker.CredentialTypes = []string{}
				w.lists[shanghai].Anchors = append(w.lists[shanghai].Anchors, maker)
			},
			want: verdict.SealUndecided,
		},
		{
			name:   "the national list has another root",
			change: func(w *world) { w.national.Roots = [][]byte{keys().foreignCA.Raw} },
			want:   verdict.AnchorRefused,
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			w := newWorld(t)
			w.useSealedOFD(func(x *ofdOptions) { x.signerUnderCA = true })
			view := w.view()
			for range 2 {
				if v := verdict.Judge(view, &w.log, w.cred, w.input); v.Result != verdict.Valid {
					t.Fatalf("before: %s %v, want valid", v.Result, findingsOf(v))
				}
			}

			row.change(w)
			if !row.keepsView {
				next := w.view()
				all := make(map[trust.Province]*registry.Province)
				for code, p := range view.Provinces { // a node derives the next View by copying
					own := *p
					own.Entry = next.Provinces[code].Entry
					own.List = next.Provinces[code].List
					all[code] = &own
				}

				copied := *view
				copied.National = next.National
				copied.Provinces = all
				view = registry.NewView(copied)
			}

			if v := verdict.Judge(view, &w.log, w.cred, w.input); v.Result == verdict.Valid || !v.HasFinding(row.want) {
				t.Errorf("after: %s %v, want it to say %s", v.Result, findingsOf(v), row.want)
			}
		})
	}
}

// certRevocationEvent revokes a certificate as of now.
func certRevocationEvent(der []byte) statuslog.Event {
	return statuslog.Event{
		Kind:      statuslog.KindCertificate,
		Subject:   certificateSubject(der),
		Status:    statuslog.StatusRevoked,
		Effective: now,
	}
}
