package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A hostileKind builds attacks of one kind.
type hostileKind struct {
	name       string
	build      func(*hostileRun) attack
	replicated bool // the followers also work on it
}

// An attack is an input that can be sent once. send returns a summary of the response.
type attack struct {
	size int // bytes
	send func(context.Context) (string, error)
}

// outcome sends the attack. A rejection is an outcome, not an error.
func (a attack) outcome(ctx context.Context) (string, error) {
	summary, err := a.send(ctx)
	if problem, ok := errors.AsType[*client.ProblemError](err); ok {
		return problem.Code, nil
	}

	return summary, err
}

// Sizes of the attacks: the most that a node accepts, or that fits into the benchmark's time.
const (
	hostileElements = 190_000 // in each of four files of an OFD
	hostileTagRefs  = 20_000  // references in a tag file
	hostileNodes    = 200_000 // in the page tree of a PDF
	hostilePasses   = 20      // scans of a JPEG
	hostileRevoked  = 100_000 // certificates in a CRL
	hostileAnchors  = 100     // in a trust list
)

var hostileKinds = []hostileKind{
	{name: "OFD", build: presenting(func() []byte { return costly.OFD(panicOnFatal{}, 16, hostileElements) })},
	{name: "OFD page", build: showing(costlyPage(hostilePaths))},
	{name: "OFD page, a million paths", build: showing(costlyPage(1000))},
	{name: "OFD tags", build: showing(func() ofdtest.Files { return costly.Tags(hostileTagRefs) })},
	{name: "PDF", build: presenting(func() []byte { return costly.PDF(8, hostileNodes) })},
	{name: "PNG", build: presenting(func() []byte { return costly.DeepColourPNG(panicOnFatal{}, 4096, 3072) })},
	{name: "JPEG", build: presenting(func() []byte { return costly.ProgressiveJPEG(4096, 3072, hostilePasses) })},
	{name: "JPEG beyond the budget", build: presenting(func() []byte { return costly.ProgressiveJPEG(4096, 3072, 256) })},
	{name: "code", build: presenting(func() []byte { return codeWithFields(2400) })},
	{name: "join request", build: joinRequest},
	{name: "status batch", build: fullBatch, replicated: true},
	{name: "CRL", build: longCRL, replicated: true},
	{name: "trust list", build: longList, replicated: true},
	{name: "another province's trust list", build: foreign((*attacker).publish), replicated: true},
	{
		name:       "its head, with batches",
		build:      foreign(func(a *attacker) { a.appendBatches(hostileBatches) }),
		replicated: true,
	},
	{name: "batch about one subject", build: oneSubject, replicated: true},
	{name: "2,000 ordinary verdicts", build: verdicts(false)},
	{name: "2,000 verdicts after floods", build: verdicts(true)},
}

// presenting builds attacks that present a credential for verification.
func presenting(build func() []byte) func(*hostileRun) attack {
	return func(h *hostileRun) attack {
		text := string(build())
		return attack{len(text), func(ctx context.Context) (string, error) {
			v, err := h.leader.Verify(ctx, verdict.Request{Credential: text})
			if err != nil {
				return "", err
			}

			summary := string(v.Result)
			if len(v.Reasons) > 0 {
				summary += ", " + string(v.Reasons[0].Finding)
			}

			return summary, nil
		}}
	}
}

// codeWithFields returns a code with size bytes of face claims, signed by an unlisted key.
func codeWithFields(size int) []byte {
	c := qrcode.Claims{
		Province:  sample.Code,
		Anchor:    "issuer-1",
		Type:      titleType,
		Authority: "issuer",
		IssuedAt:  now(),
		Handle:    [16]byte{1},
	}
	for ; size > 0; size -= qrcode.MaxFieldValueLen {
		c.Fields = append(c.Fields, credential.Claim{
			Name:  fmt.Sprint(len(c.Fields)),
			Value: strings.Repeat("x", min(size, qrcode.MaxFieldValueLen)),
		})
	}

	return []byte(must(qrcode.Encode(c, trusttest.NewKey(), nil)))
}

// joinRequest is a request to join the cluster with an invalid token.
func joinRequest(h *hostileRun) attack {
	in := api.Join{ID: "intruder", Address: strings.Repeat("x", 2000) + ":7000"}
	return attack{len(in.ID) + len(in.Address), func(ctx context.Context) (string, error) {
		_, err := h.leader.Join(ctx, "an invalid token", in)
		return "accepted", err
	}}
}

// fullBatch is a batch with the maximum number of events.
func fullBatch(h *hostileRun) attack {
	p := h.writer.plan(h.signers[:1], statuslog.MaxEvents, statuslog.MaxEvents)[0]
	return attack{len(p.signed), func(ctx context.Context) (string, error) {
		return "accepted", h.writer.send(ctx, h.leader, p)
	}}
}

// longCRL is a CRL of the province's own CA.
func longCRL(h *hostileRun) attack {
	t := certs.CRLTemplate{
		Number:     new(big.Int).SetUint64(h.writer.reserve(1) + 1),
		ThisUpdate: now(),
		NextUpdate: now() + trusttest.Day,
	}
	for i := range hostileRevoked {
		serial := binary.BigEndian.AppendUint32([]byte{2, 5, 1}, uint32(i)) // a DER INTEGER
		t.Entries = append(t.Entries, certs.RevokedEntry{SerialDER: serial, RevokedAt: now() - 1})
	}

	der := h.Provinces[sample.Code].CA.SignCRL(t)
	return attack{len(der), func(ctx context.Context) (string, error) {
		out, err := h.leader.ImportCRL(ctx, h.operated.Token, der)
		return fmt.Sprintf("accepted, %d new", out.New), err
	}}
}

// longList is the province's next trust list, with hostileAnchors more authorities.
func longList(h *hostileRun) attack {
	p := h.Provinces[sample.Code]
	for _, g := range grants(fmt.Sprintf("added-%d-", len(p.Lists)), hostileAnchors) {
		p.AddAuthority(g)
	}

	raw := p.NextList(nil).Raw
	return attack{len(raw), func(ctx context.Context) (string, error) {
		_, err := h.leader.PublishList(ctx, raw)
		return "accepted", err
	}}
}
