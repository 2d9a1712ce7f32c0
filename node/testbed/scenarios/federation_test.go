package scenarios_test

import (
	"bytes"
	"compress/flate"
	"context"
	"crypto/rand"
	"encoding/hex"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The two provinces of these tests. Credentials are issued at home and judged elsewhere.
const (
	home      = trust.Province("310000")
	elsewhere = trust.Province("330000")
)

// The types that home may grant, and one that it may not.
const (
	licence  = "licence"
	health   = "health"
	passport = "passport"
)

// pair is two provinces that know each other.
type pair struct {
	*nodetest.Federation
	here, there *nodetest.Node       // a node of home, the node of elsewhere
	police      *trusttest.Authority // of home, signs its own status batches
	hospital    *trusttest.Authority // of home, the operator signs for it
	bureau      *trusttest.Authority // of elsewhere
	lists       *trusttest.Province
}

// startPair starts both provinces and waits until each holds the other's list.
func startPair(t *testing.T, ctx context.Context, homeNodes int) *pair {
	t.Helper()
	return startPairWith(t, ctx, nodetest.ClusterPlan{NodeCount: homeNodes})
}

// startPairWith takes Nodes and Configure of the home cluster, and TLCP of both, from plan.
func startPairWith(t *testing.T, ctx context.Context, plan nodetest.ClusterPlan) *pair {
	t.Helper()
	return startPairOf(t, ctx, pairPlan(plan))
}

func pairPlan(plan nodetest.ClusterPlan) nodetest.Plan {
	return nodetest.Plan{Clusters: []nodetest.ClusterPlan{
		{
			Province:  home,
			NodeCount: plan.NodeCount,
			TLCP:      plan.TLCP,
			Configure: plan.Configure,
			Types:     []string{licence, health},
			Authorities: []trusttest.AuthorityConfig{
				{ID: "hospital", Types: []string{health}, Operated: true}, {ID: "police", Types: []string{licence}},
			},
		},
		{
			Province:    elsewhere,
			TLCP:        plan.TLCP,
			Types:       []string{licence, passport},
			Authorities: []trusttest.AuthorityConfig{{ID: "bureau", Types: []string{licence}}},
		},
	}}
}

// startPairOf starts a plan from pairPlan.
func startPairOf(t *testing.T, ctx context.Context, plan nodetest.Plan) *pair {
	t.Helper()
	f := nodetest.StartReady(t, ctx, plan)
	p := &pair{Federation: f, here: f.Clusters[0].Nodes[0], there: f.Clusters[1].Nodes[0], lists: f.Provinces[home]}
	p.hospital = p.lists.Authorities[0]
	p.police = p.lists.Authorities[1]
	p.bureau = f.Provinces[elsewhere].Authorities[0]
	return p
}

func issue(t *testing.T, a *trusttest.Authority, c qrcode.Claims) string {
	t.Helper()
	text := a.Encode(c)
	return text
}

func judge(t *testing.T, ctx context.Context, n *nodetest.Node, in verdict.Request) *verdict.Verdict {
	t.Helper()
	v, err := n.Client.Verify(ctx, in)
	if err != nil {
		t.Fatalf("Verify() = %v, want a verdict", err)
	}

	return v
}

// wants checks a verdict's result and reason. An empty code requires that no reason is decisive.
func wants(t *testing.T, what string, v *verdict.Verdict, result verdict.Result, code verdict.Finding) {
	t.Helper()
	if v.Result != result || (code != "" && !v.HasFinding(code)) || (code == "" && len(v.Reasons) > 0) {
		t.Errorf("%s: Verify() = %s, want %s %q", what, explain(v), result, code)
	}
}

// becomes waits until the node returns the given result.
func becomes(
	t *testing.T,
	ctx context.Context,
	n *nodetest.Node,
	text string,
	result verdict.Result,
	code verdict.Finding,
) {
	t.Helper()
	var last *verdict.Verdict
	err := nodetest.WaitUntil(ctx, "the change has travelled", func() (bool, error) {
		v, err := n.Client.Verify(ctx, verdict.Request{Credential: text})
		last = v
		return err == nil && v.Result == result && (code == "" || v.HasFinding(code)), err
	})
	if err != nil {
		t.Fatalf("%v: the last verdict is %s, want %s %q", err, explain(last), result, code)
	}
}

// TestCredentialJudgedElsewhere: every rule that decides about a credential, asked over HTTP in
// another province.
func TestCredentialJudgedElsewhere(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startPair(t, ctx, 1)
		now := trust.TimeOf(time.Now())
		stranger := *p.police
		var err error
		if stranger.Key, err = sm2sig.Generate(rand.Reader); err != nil {
			t.Fatal(err)
		}

		for _, test := range []struct {
			name   string
			signer *trusttest.Authority
			change func(c *qrcode.Claims)
			in     verdict.Request
			result verdict.Result
			code   verdict.Finding
		}{
			{name: "a credential", result: verdict.Valid},
			{name: "one that its authority's operator speaks for", signer: p.hospital, result: verdict.Valid},
			{name: "for ever", change: func(c *qrcode.Claims) { c.ExpiresAt = 0 }, result: verdict.Valid},
			{
				name: "a presentation",
				change: func(c *qrcode.Claims) {
					c.IsPresentation = true
					c.ExpiresAt = c.IssuedAt.Add(2 * time.Hour)
				},
				result: verdict.Valid,
			},
			{
				name:   "in its last second",
				in:     verdict.Request{ValidAt: now.Add(-10 * time.Minute)},
				change: func(c *qrcode.Claims) { c.ExpiresAt = now.Add(-10 * time.Minute) },
				result: verdict.Valid,
			},
			{
				name:   "expired",
				change: func(c *qrcode.Claims) { c.ExpiresAt = now.Add(-time.Minute) },
				result: verdict.Invalid,
				code:   verdict.Expired,
			},
			{
				name:   "not yet valid",
				change: func(c *qrcode.Claims) { c.NotBefore = now.Add(time.Hour) },
				result: verdict.Invalid,
				code:   verdict.NotYetValid,
			},
			{
				name:   "asked about a time before it was issued",
				in:     verdict.Request{ValidAt: now.Add(-2 * time.Hour)},
				result: verdict.Invalid,
				code:   verdict.NotYetValid,
			},
			{
				name:   "a type that the authority was not granted",
				change: func(c *qrcode.Claims) { c.Type = health },
				result: verdict.Indeterminate,
				code:   verdict.TypeNotGranted,
			},
			{
				name:   "a type that nobody of the province may grant",
				change: func(c *qrcode.Claims) { c.Type = passport },
				result: verdict.Indeterminate,
				code:   verdict.TypeNotGranted,
			},
			{
				name:   "another authority's code",
				change: func(c *qrcode.Claims) { c.Authority = p.hospital.Code },
				result: verdict.Invalid,
				code:   verdict.AuthorityMismatch,
			},
			{
				name:   "under another authority's anchor",
				change: func(c *qrcode.Claims) { c.Anchor = p.hospital.ID },
				result: verdict.Invalid,
				code:   verdict.IssuerImpersonated,
			},
			{
				name:   "an issuer of another province",
				change: func(c *qrcode.Claims) { c.Province = elsewhere },
				result: verdict.Indeterminate,
				code:   verdict.IssuerNotEnrolled,
			},
			{
				name: "in the name of another province's issuer",
				change: func(c *qrcode.Claims) {
					c.Province = elsewhere
					c.Anchor = p.bureau.ID
					c.Authority = p.bureau.Code
				},
				result: verdict.Invalid,
				code:   verdict.IssuerImpersonated,
			},
			{
				name:   "a province that nobody knows",
				change: func(c *qrcode.Claims) { c.Province = "440000" },
				result: verdict.Indeterminate,
				code:   verdict.IssuerNotEnrolled,
			},
			{
				name:   "an anchor that nobody knows",
				change: func(c *qrcode.Claims) { c.Anchor = "nobody" },
				result: verdict.Indeterminate,
				code:   verdict.IssuerNotEnrolled,
			},
			{
				name:   "a key that nobody knows",
				signer: &stranger,
				result: verdict.Invalid,
				code:   verdict.IssuerImpersonated,
			},
			{
				name:   "issued before the authority was granted anything",
				change: func(c *qrcode.Claims) { c.IssuedAt = p.police.Certificate.NotBefore - 1 },
				result: verdict.Invalid,
				code:   verdict.AnchorNotYetGranted,
			},
		} {
			signer := test.signer
			if signer == nil {
				signer = p.police
			}

			c := signer.Claims()
			if test.change != nil {
				test.change(&c)
			}

			test.in.Credential = issue(t, signer, c)
			for _, n := range []*nodetest.Node{p.there, p.here} {
				wants(t, test.name+" at "+n.Name, judge(t, ctx, n, test.in), test.result, test.code)
			}
		}

		v := judge(t, ctx, p.there, verdict.Request{Credential: issue(t, p.police, p.police.Claims())})
		if v.Credential == nil ||
			len(v.Credential.Fields) != 0 ||
			v.Issuer == nil ||
			v.Issuer.Province != home ||
			v.Issuer.Authority != p.police.Code {
			t.Errorf("Verify() = credential %+v of issuer %+v, want no face claims and the police of %s",
				v.Credential, v.Issuer, home)
		}

		testUnreadable(t, ctx, p)
		testTampered(t, ctx, p)
	})
}

// testUnreadable checks that unreadable input gets a verdict that ends at step 1, not an error.
func testUnreadable(t *testing.T, ctx context.Context, p *pair) {
	good := issue(t, p.police, p.police.Claims())
	for name, test := range map[string]struct {
		text string
		code verdict.Finding
	}{
		"nothing":              {"", verdict.NotACredential},
		"an address":           {"https://example.org/", verdict.NotACredential},
		"another prefix":       {"HT9" + good[3:], verdict.WrongPrefix},
		"no base45":            {"HT1:lower case", verdict.BadBase45},
		"no zlib":              {"HT1:" + qrcodetest.Base45([]byte("not compressed")), verdict.BadCompression},
		"no COSE":              {qrcodetest.Pack([]byte("not COSE")), verdict.BadCOSE},
		"more than 8 KiB":      {good + strings.Repeat("0", 8<<10), verdict.TooLarge},
		"just under 64 KiB":    {"HT1:" + strings.Repeat("0", 60<<10), verdict.TooLarge},
		"a bomb":               {"HT1:" + qrcodetest.Base45(bomb(t, 4)), verdict.TooLarge},
		"a bomb in a bomb":     {qrcodetest.Pack(bomb(t, 4)), verdict.BadCOSE},
		"a good one, and more": {good + good, verdict.BadBase45},
	} {
		v := judge(t, ctx, p.there, verdict.Request{Credential: test.text})
		wants(t, name, v, verdict.NotRead, test.code)
	}
}

// bomb returns a zlib stream of the given MiB of zeros. It repeats one compressed block for speed.
// The stream has no checksum, because no reader should get that far.
func bomb(t *testing.T, megabytes int) []byte {
	t.Helper()
	var packed bytes.Buffer
	w, err := flate.NewWriter(&packed, flate.BestCompression)
	if err != nil {
		t.Fatal(err)
	}

	zeros := make([]byte, 1<<20)
	next := func() []byte {
		packed.Reset()
		_, _ = w.Write(zeros) // cannot fail
		_ = w.Flush()
		return bytes.Clone(packed.Bytes())
	}

	stream := append([]byte{0x78, 0xda}, next()...)
	return append(stream, bytes.Repeat(next(), megabytes-1)...)
}

// testTampered changes one bit in each byte of a code.
func testTampered(t *testing.T, ctx context.Context, p *pair) {
	cose, err := qrcodetest.Unpack(issue(t, p.police, p.police.Claims()))
	if err != nil {
		t.Fatal(err)
	}

	wants(t, "packed again", judge(t, ctx, p.there, verdict.Request{Credential: qrcodetest.Pack(cose)}), verdict.Valid,
		"")
	for i := range cose {
		changed := slices.Clone(cose)
		changed[i] ^= 1 << (i % 8)
		v := judge(t, ctx, p.there, verdict.Request{Credential: qrcodetest.Pack(changed)})
		if v.Result == verdict.Valid {
			t.Errorf("Verify() with bit %d of byte %d changed = valid, want invalid", i%8, i)
		}
	}
}

// An authority's status changes take effect in other provinces.
func TestStatusTravels(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startPair(t, ctx, 1)
		claims := p.police.Claims()
		text := issue(t, p.police, claims)
		push := func(status statuslog.Status) api.Receipt {
			t.Helper()
			signed := p.police.NextBatch(trusttest.Event(claims.Handle, status))
			receipt, err := p.here.Client.PushBatch(ctx, p.police.Token, signed)
			if err != nil {
				t.Fatal(err)
			}

			again, err := p.here.Client.PushBatch(ctx, p.police.Token, signed)
			again.Index = receipt.Index
			again.Envelope = receipt.Envelope
			if err != nil || !reflect.DeepEqual(again, receipt) {
				t.Errorf("PushBatch() of the same bytes = %+v, %v, want the same receipt %+v", again, err, receipt)
			}

			return receipt
		}

		becomes(t, ctx, p.there, text, verdict.Valid, "")
		first := push(statuslog.StatusSuspended)
		becomes(t, ctx, p.there, text, verdict.Invalid, verdict.CredentialSuspended)
		push(statuslog.StatusValid)
		becomes(t, ctx, p.there, text, verdict.Valid, "")
		last := push(statuslog.StatusRevoked)
		becomes(t, ctx, p.there, text, verdict.Invalid, verdict.CredentialRevoked)
		wants(t, "at home",
			judge(t, ctx, p.here, verdict.Request{Credential: text}), verdict.Invalid, verdict.CredentialRevoked)
		if first.Number != 1 ||
			first.Position != 0 ||
			last.Number != 3 ||
			last.Position != 2 ||
			last.Index <= first.Index {
			t.Errorf("receipts = %+v and %+v, want numbers 1 and 3 at positions 0 and 2, and a rising index",
				first, last)
		}

		before := judge(t, ctx, p.there, verdict.Request{Credential: text, ValidAt: claims.IssuedAt.Add(time.Minute)})
		wants(t, "before it was suspended", before, verdict.Valid, "")

		status, err := p.there.Client.Status(ctx, home, hex.EncodeToString(claims.Handle[:]))
		if err != nil {
			t.Fatal(err)
		}

		if len(status.Statuses) != 1 ||
			status.Statuses[0].Status != statuslog.StatusRevoked ||
			status.Statuses[0].Authority != p.police.Code ||
			status.Log.Size != 3 {
			t.Errorf("Status() = %+v, want revoked by the police in a log of 3", status)
		}

		testOperated(t, ctx, p)
	})
}

// testOperated: the cluster signs for an authority that cannot.
func testOperated(t *testing.T, ctx context.Context, p *pair) {
	claims := p.hospital.Claims()
	text := issue(t, p.hospital, claims)
	in := api.Events{
		Authority: p.hospital.Code,
		Events:    []api.Event{{Handle: hex.EncodeToString(claims.Handle[:]), Status: "吊销", Reason: "测试"}},
	}
	receipt, err := p.here.Client.PushEvents(ctx, p.hospital.Token, in)
	if err != nil {
		t.Fatal(err)
	}

	if receipt.Authority != p.hospital.Code || receipt.Number != 1 {
		t.Errorf("PushEvents() = %+v, want number 1 of the hospital", receipt)
	}

	becomes(t, ctx, p.there, text, verdict.Invalid, verdict.CredentialRevoked)
	status, err := p.there.Client.Status(ctx, home, in.Events[0].Handle)
	if err != nil {
		t.Fatal(err)
	}

	if len(status.Statuses) != 1 || !status.Statuses[0].Operator {
		t.Errorf("Status() = %+v, want one status, marked as the operator's", status.Statuses)
	}
}

// Credentials issued after the issuer's withdrawal are invalid. Earlier ones stay valid, with a note.
func TestIssuerWithdrawn(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startPair(t, ctx, 1)
		older := p.police.Claims()
		newer := p.police.Claims()
		newer.IssuedAt = trust.TimeOf(time.Now())
		oldText := issue(t, p.police, older)
		newText := issue(t, p.police, newer)
		becomes(t, ctx, p.there, newText, verdict.Valid, "")

		l := p.lists.DraftList()
		greedy := trusttest.BareAnchor("greedy", p.police.Certificate.Raw)
		greedy.CredentialTypes = []string{licence, passport}
		greedy.Formats = []string{qrcode.FormatHT1}
		for i := range l.Anchors {
			if a := &l.Anchors[i]; a.ID == p.police.ID {
				a.History = append(slices.Clone(a.History), list.Period{Status: a.Status, Since: a.Since})
				a.Status = list.Withdrawn
				a.Since = newer.IssuedAt
				a.Reason = "测试"
			}
		}

		l.Anchors = slices.Insert(l.Anchors, 1, greedy) // after ca
		if err := p.Publish(ctx, l); err != nil {
			t.Fatal(err)
		}

		becomes(t, ctx, p.there, newText, verdict.Invalid, verdict.AnchorWithdrawn)
		wants(t, "issued before",
			judge(t, ctx, p.there, verdict.Request{Credential: oldText}), verdict.Valid, verdict.AnchorWithdrawnLater)

		over := p.police.Claims()
		over.Anchor = greedy.ID
		over.Authority = greedy.Authority
		wants(t, "under an anchor that asks for too much",
			judge(t, ctx, p.there, verdict.Request{Credential: issue(t, p.police, over)}), verdict.Indeterminate,
			verdict.AnchorRefused)
		hospital := issue(t, p.hospital, p.hospital.Claims())
		wants(t, "the rest of that list", judge(t, ctx, p.there, verdict.Request{Credential: hospital}), verdict.Valid,
			"")
	})
}

// TestSubjectsDecide: a CA certifies many; only those that its anchor names may issue.
func TestSubjectsDecide(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startPair(t, ctx, 1)
		key, err := sm2sig.Generate(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}

		now := trust.TimeOf(time.Now())
		const subject = "MA0000001"
		der, err := certs.Issue(rand.Reader, certs.Template{
			CommonName:       "下级单位",
			OrganizationCode: subject,
			NotBefore:        now.Add(-2 * time.Hour),
			NotAfter:         now.Add(time.Hour),
		}, key.Public(), p.lists.CA.Certificate, p.lists.CA.Key)
		if err != nil {
			t.Fatal(err)
		}

		c := p.police.Claims()
		c.Anchor = "ca"
		c.Authority = "ca"
		text, err := qrcode.Encode(c, key, [][]byte{der})
		if err != nil {
			t.Fatal(err)
		}

		wants(t, "a CA with empty subjects",
			judge(t, ctx, p.there, verdict.Request{Credential: text}), verdict.Indeterminate, verdict.IssuerNotEnrolled)

		l := p.lists.DraftList()
		l.Anchors[0].CredentialTypes = []string{licence}
		l.Anchors[0].Formats = []string{qrcode.FormatHT1}
		l.Anchors[0].Subjects = []string{"MA0000002"}
		if err := p.Publish(ctx, l); err != nil {
			t.Fatal(err)
		}

		becomes(t, ctx, p.there, text, verdict.Indeterminate, verdict.IssuerNotEnrolled)
		l = p.lists.DraftList()
		l.Anchors[0].Subjects = []string{"MA0000002", subject}
		if err := p.Publish(ctx, l); err != nil {
			t.Fatal(err)
		}

		becomes(t, ctx, p.there, text, verdict.Valid, "")
	})
}

func explain(v *verdict.Verdict) string {
	var text strings.Builder
	text.WriteString(string(v.Result))
	for _, r := range v.Reasons {
		text.WriteString("; " + string(r.Finding) + " " + r.Detail)
	}

	return text.String()
}
