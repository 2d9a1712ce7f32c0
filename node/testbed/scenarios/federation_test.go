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

// twoProvinces is two provinces that know each other.
type twoProvinces struct {
	*nodetest.Federation
	homeNode, otherNode *nodetest.Node       // a node of home, the node of elsewhere
	police              *trusttest.Authority // of home, signs its own status batches
	hospital            *trusttest.Authority // of home, the operator signs for it
	bureau              *trusttest.Authority // of elsewhere
	homeProvince        *trusttest.Province
}

// Sizes of the home cluster.
const (
	oneNode    = 1
	twoNodes   = 2
	threeNodes = 3
)

// startTwoProvinces starts both provinces and waits until each holds the other's list.
func startTwoProvinces(t *testing.T, ctx context.Context, homeNodes int) *twoProvinces {
	t.Helper()
	return startTwoProvincesWith(t, ctx, nodetest.ClusterPlan{NodeCount: homeNodes})
}

// startTwoProvincesWith takes NodeCount and Configure of the home cluster, and TLCP of both, from
// plan.
func startTwoProvincesWith(t *testing.T, ctx context.Context, plan nodetest.ClusterPlan) *twoProvinces {
	t.Helper()
	return startTwoProvincesFromPlan(t, ctx, twoProvincePlan(plan))
}

func twoProvincePlan(plan nodetest.ClusterPlan) nodetest.Plan {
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

// startTwoProvincesFromPlan starts a plan from twoProvincePlan.
func startTwoProvincesFromPlan(t *testing.T, ctx context.Context, plan nodetest.Plan) *twoProvinces {
	t.Helper()
	f := nodetest.StartReady(t, ctx, plan)
	p := &twoProvinces{
		Federation:   f,
		homeNode:     f.Clusters[0].Nodes[0],
		otherNode:    f.Clusters[1].Nodes[0],
		homeProvince: f.Provinces[home],
	}
	p.hospital = p.homeProvince.Authorities[0]
	p.police = p.homeProvince.Authorities[1]
	p.bureau = f.Provinces[elsewhere].Authorities[0]
	return p
}

func verifyAt(t *testing.T, ctx context.Context, n *nodetest.Node, in verdict.Request) *verdict.Verdict {
	t.Helper()
	v, err := n.Client.Verify(ctx, in)
	if err != nil {
		t.Fatalf("Verify() = %v, want a verdict", err)
	}

	return v
}

const noReasons verdict.Finding = ""

// assertVerdict checks that a verdict has the result and the reason, or no reasons at all.
func assertVerdict(t *testing.T, what string, v *verdict.Verdict, result verdict.Result, code verdict.Finding) {
	t.Helper()
	if v.Result != result {
		t.Errorf("%s: Verify() = %s, want the result %s", what, describeVerdict(v), result)
	}

	if code != noReasons && !v.HasFinding(code) {
		t.Errorf("%s: Verify() = %s, want the reason %s", what, describeVerdict(v), code)
	}

	if code == noReasons && len(v.Reasons) > 0 {
		t.Errorf("%s: Verify() = %s, want no reasons", what, describeVerdict(v))
	}
}

// anyFinding makes a wait for a verdict depend on its result alone.
const anyFinding verdict.Finding = ""

// waitForVerdict waits until the node returns the given result.
func waitForVerdict(
	t *testing.T,
	ctx context.Context,
	n *nodetest.Node,
	text string,
	result verdict.Result,
	code verdict.Finding,
) {
	t.Helper()
	var last *verdict.Verdict
	err := nodetest.WaitFor(ctx, "the change has travelled", func() (bool, error) {
		v, err := n.Client.Verify(ctx, verdict.Request{Credential: text})
		last = v
		return err == nil && v.Result == result && (code == "" || v.HasFinding(code)), err
	})
	if err != nil {
		t.Fatalf("%v: the last verdict is %s, want %s %q", err, describeVerdict(last), result, code)
	}
}

// Each rule for credentials gives the same verdict over HTTP in the issuing province and in
// another.
func TestCredentialJudgedElsewhere(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvinces(t, ctx, oneNode)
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

			test.in.Credential = signer.Encode(c)
			for _, n := range []*nodetest.Node{p.otherNode, p.homeNode} {
				assertVerdict(t, test.name+" at "+n.Name, verifyAt(t, ctx, n, test.in), test.result, test.code)
			}
		}

		v := verifyAt(t, ctx, p.otherNode, verdict.Request{Credential: p.police.Encode(p.police.Claims())})
		if v.Credential == nil {
			t.Fatal("Verify(): Credential is nil")
		}

		if len(v.Credential.Fields) != 0 {
			t.Errorf("Verify(): len(Credential.Fields) = %d, want 0", len(v.Credential.Fields))
		}

		if v.Issuer == nil {
			t.Fatal("Verify(): Issuer is nil")
		}

		if v.Issuer.Province != home {
			t.Errorf("Verify(): Issuer.Province = %v, want %v", v.Issuer.Province, home)
		}

		if v.Issuer.Authority != p.police.Code {
			t.Errorf("Verify(): Issuer.Authority = %v, want %v", v.Issuer.Authority, p.police.Code)
		}

		assertGarbageIsNotRead(t, ctx, p)
		assertTamperedCodesAreNotValid(t, ctx, p)
	})
}

// assertGarbageIsNotRead checks that unreadable input gets a verdict that ends at step 1, not an error.
func assertGarbageIsNotRead(t *testing.T, ctx context.Context, p *twoProvinces) {
	good := p.police.Encode(p.police.Claims())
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
		"a bomb":               {"HT1:" + qrcodetest.Base45(newZlibBomb(t, 4)), verdict.TooLarge},
		"a bomb in a bomb":     {qrcodetest.Pack(newZlibBomb(t, 4)), verdict.BadCOSE},
		"a good one, and more": {good + good, verdict.BadBase45},
	} {
		v := verifyAt(t, ctx, p.otherNode, verdict.Request{Credential: test.text})
		assertVerdict(t, name, v, verdict.NotRead, test.code)
	}
}

// newZlibBomb returns a zlib stream of the given MiB of zeros. It repeats one compressed block for speed.
// The stream has no checksum, because no reader should get that far.
func newZlibBomb(t *testing.T, megabytes int) []byte {
	t.Helper()
	var packed bytes.Buffer
	w, err := flate.NewWriter(&packed, flate.BestCompression)
	if err != nil {
		t.Fatal(err)
	}

	zeros := make([]byte, 1<<20)
	compressMiB := func() []byte {
		packed.Reset()
		_, _ = w.Write(zeros) // cannot fail
		_ = w.Flush()
		return bytes.Clone(packed.Bytes())
	}

	stream := append([]byte{0x78, 0xda}, compressMiB()...)
	return append(stream, bytes.Repeat(compressMiB(), megabytes-1)...)
}

// assertTamperedCodesAreNotValid changes one bit in each byte of a code.
func assertTamperedCodesAreNotValid(t *testing.T, ctx context.Context, p *twoProvinces) {
	cose, err := qrcodetest.Unpack(p.police.Encode(p.police.Claims()))
	if err != nil {
		t.Fatal(err)
	}

	assertVerdict(t, "packed again",
		verifyAt(t, ctx, p.otherNode, verdict.Request{Credential: qrcodetest.Pack(cose)}),
		verdict.Valid, noReasons)
	for i := range cose {
		changed := slices.Clone(cose)
		changed[i] ^= 1 << (i % 8)
		v := verifyAt(t, ctx, p.otherNode, verdict.Request{Credential: qrcodetest.Pack(changed)})
		if v.Result == verdict.Valid {
			t.Errorf("Verify() with bit %d of byte %d changed = valid, want invalid", i%8, i)
		}
	}
}

// An authority's status changes take effect in other provinces.
func TestStatusTravels(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvinces(t, ctx, oneNode)
		claims := p.police.Claims()
		text := p.police.Encode(claims)
		pushStatusTwice := func(status statuslog.Status) api.Receipt {
			t.Helper()
			signed := p.police.NextBatch(trusttest.Event(claims.Handle, status))
			receipt, err := p.homeNode.Client.PushBatch(ctx, p.police.Token, signed)
			if err != nil {
				t.Fatal(err)
			}

			again, err := p.homeNode.Client.PushBatch(ctx, p.police.Token, signed)
			again.Index = receipt.Index
			again.Envelope = receipt.Envelope
			if err != nil || !reflect.DeepEqual(again, receipt) {
				t.Errorf("PushBatch() of the same bytes = %+v, %v, want the same receipt %+v", again, err, receipt)
			}

			return receipt
		}

		waitForVerdict(t, ctx, p.otherNode, text, verdict.Valid, anyFinding)
		first := pushStatusTwice(statuslog.StatusSuspended)
		waitForVerdict(t, ctx, p.otherNode, text, verdict.Invalid, verdict.CredentialSuspended)
		pushStatusTwice(statuslog.StatusValid)
		waitForVerdict(t, ctx, p.otherNode, text, verdict.Valid, anyFinding)
		last := pushStatusTwice(statuslog.StatusRevoked)
		waitForVerdict(t, ctx, p.otherNode, text, verdict.Invalid, verdict.CredentialRevoked)
		assertVerdict(t, "at home",
			verifyAt(t, ctx, p.homeNode, verdict.Request{Credential: text}),
			verdict.Invalid, verdict.CredentialRevoked)
		if first.Number != 1 {
			t.Errorf("Number of the first receipt = %v, want 1", first.Number)
		}

		if first.Position != 0 {
			t.Errorf("Position of the first receipt = %v, want 0", first.Position)
		}

		if last.Number != 3 {
			t.Errorf("Number of the last receipt = %v, want 3", last.Number)
		}

		if last.Position != 2 {
			t.Errorf("Position of the last receipt = %v, want 2", last.Position)
		}

		if last.Index <= first.Index {
			t.Errorf("Index of the last receipt = %v, want more than %v", last.Index, first.Index)
		}

		before := verifyAt(t, ctx, p.otherNode, verdict.Request{
			Credential: text,
			ValidAt:    claims.IssuedAt.Add(time.Minute),
		})
		assertVerdict(t, "before it was suspended", before, verdict.Valid, noReasons)

		status, err := p.otherNode.Client.Status(ctx, home, hex.EncodeToString(claims.Handle[:]))
		if err != nil {
			t.Fatal(err)
		}

		if len(status.Statuses) != 1 {
			t.Fatalf("Status(): len(Statuses) = %d, want 1", len(status.Statuses))
		}

		if status.Statuses[0].Status != statuslog.StatusRevoked {
			t.Errorf("Status(): Statuses[0].Status = %v, want %v", status.Statuses[0].Status, statuslog.StatusRevoked)
		}

		if status.Statuses[0].Authority != p.police.Code {
			t.Errorf("Status(): Statuses[0].Authority = %v, want %v", status.Statuses[0].Authority, p.police.Code)
		}

		if status.Log.Size != 3 {
			t.Errorf("Status(): Log.Size = %v, want 3", status.Log.Size)
		}

		assertClusterSignedRevocationSpreads(t, ctx, p)
	})
}

// assertClusterSignedRevocationSpreads revokes a credential of an authority for which the cluster signs.
func assertClusterSignedRevocationSpreads(t *testing.T, ctx context.Context, p *twoProvinces) {
	claims := p.hospital.Claims()
	text := p.hospital.Encode(claims)
	in := api.Events{
		Authority: p.hospital.Code,
		Events:    []api.Event{{Handle: hex.EncodeToString(claims.Handle[:]), Status: "吊销", Reason: "演练"}},
	}
	receipt, err := p.homeNode.Client.PushEvents(ctx, p.hospital.Token, in)
	if err != nil {
		t.Fatal(err)
	}

	if receipt.Authority != p.hospital.Code {
		t.Errorf("PushEvents(): Authority = %v, want %v", receipt.Authority, p.hospital.Code)
	}

	if receipt.Number != 1 {
		t.Errorf("PushEvents(): Number = %v, want 1", receipt.Number)
	}

	waitForVerdict(t, ctx, p.otherNode, text, verdict.Invalid, verdict.CredentialRevoked)
	status, err := p.otherNode.Client.Status(ctx, home, in.Events[0].Handle)
	if err != nil {
		t.Fatal(err)
	}

	if len(status.Statuses) != 1 || !status.Statuses[0].Operator {
		t.Errorf("Status() = %+v, want one status, marked as the operator's", status.Statuses)
	}
}

// Credentials issued after the issuer's withdrawal are invalid. Earlier ones stay valid, with a
// note. The same list has an anchor that claims passports, which the province may not grant. Only
// that anchor is refused.
func TestIssuerWithdrawn(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvinces(t, ctx, oneNode)
		older := p.police.Claims()
		newer := p.police.Claims()
		newer.IssuedAt = trust.TimeOf(time.Now())
		oldText := p.police.Encode(older)
		newText := p.police.Encode(newer)
		waitForVerdict(t, ctx, p.otherNode, newText, verdict.Valid, anyFinding)

		l := p.homeProvince.DraftList()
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

		waitForVerdict(t, ctx, p.otherNode, newText, verdict.Invalid, verdict.AnchorWithdrawn)
		assertVerdict(t, "issued before",
			verifyAt(t, ctx, p.otherNode, verdict.Request{Credential: oldText}),
			verdict.Valid, verdict.AnchorWithdrawnLater)

		greedyClaims := p.police.Claims()
		greedyClaims.Anchor = greedy.ID
		greedyClaims.Authority = greedy.Authority
		assertVerdict(t, "under an anchor that asks for too much",
			verifyAt(t, ctx, p.otherNode, verdict.Request{Credential: p.police.Encode(greedyClaims)}),
			verdict.Indeterminate, verdict.AnchorRefused)
		hospital := p.hospital.Encode(p.hospital.Claims())
		assertVerdict(t, "the rest of that list",
			verifyAt(t, ctx, p.otherNode, verdict.Request{Credential: hospital}),
			verdict.Valid, noReasons)
	})
}

// A certificate from a listed CA can issue credentials only if the CA's anchor names its subject.
func TestSubjectsDecide(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		p := startTwoProvinces(t, ctx, oneNode)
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
		}, key.Public(), p.homeProvince.CA.Certificate, p.homeProvince.CA.Key)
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

		assertVerdict(t, "a CA with empty subjects",
			verifyAt(t, ctx, p.otherNode, verdict.Request{Credential: text}),
			verdict.Indeterminate, verdict.IssuerNotEnrolled)

		l := p.homeProvince.DraftList()
		l.Anchors[0].CredentialTypes = []string{licence}
		l.Anchors[0].Formats = []string{qrcode.FormatHT1}
		l.Anchors[0].Subjects = []string{"MA0000002"}
		if err := p.Publish(ctx, l); err != nil {
			t.Fatal(err)
		}

		waitForVerdict(t, ctx, p.otherNode, text, verdict.Indeterminate, verdict.IssuerNotEnrolled)
		l = p.homeProvince.DraftList()
		l.Anchors[0].Subjects = []string{"MA0000002", subject}
		if err := p.Publish(ctx, l); err != nil {
			t.Fatal(err)
		}

		waitForVerdict(t, ctx, p.otherNode, text, verdict.Valid, anyFinding)
	})
}

func describeVerdict(v *verdict.Verdict) string {
	var text strings.Builder
	text.WriteString(string(v.Result))
	for _, r := range v.Reasons {
		text.WriteString("; " + string(r.Finding) + " " + r.Detail)
	}

	return text.String()
}
