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

// An attackKind builds attacks of one kind.
type attackKind struct {
	name         string
	build        func(*hostileRun) attack
	isReplicated bool // the followers also process the input
}

// An attack is an input that can be sent once. send returns a summary of the response.
type attack struct {
	size int // bytes
	send func(context.Context) (string, error)
}

// run sends the attack and returns its outcome. A rejection is an outcome, not an error.
func (a attack) run(ctx context.Context) (string, error) {
	summary, err := a.send(ctx)
	if problem, ok := errors.AsType[*client.ProblemError](err); ok {
		return problem.Code, nil
	}

	return summary, err
}

// Sizes of the attacks: the most that a node accepts, or that fits into the benchmark's time.
const (
	hostileElements      = 190_000 // in each of four files of an OFD
	hostileTagRefs       = 20_000  // references in a tag file
	hostilePageTreeNodes = 200_000 // in a PDF
	hostileJPEGScans     = 20
	hostileCRLEntries    = 100_000
	hostileAnchors       = 100 // in a trust list
)

var attackKinds = []attackKind{
	{name: "OFD", build: verifyAttacks(func() []byte { return costly.OFD(panicOnFatal{}, 16, hostileElements) })},
	{name: "OFD page", build: showPageAttacks(costlyPage(hostilePathThousands))},
	{name: "OFD page, a million paths", build: showPageAttacks(costlyPage(1000))},
	{name: "OFD tags", build: showPageAttacks(func() ofdtest.Files { return costly.Tags(hostileTagRefs) })},
	{name: "PDF", build: verifyAttacks(func() []byte { return costly.PDF(8, hostilePageTreeNodes) })},
	{name: "PNG", build: verifyAttacks(func() []byte { return costly.DeepColourPNG(panicOnFatal{}, 4096, 3072) })},
	{name: "JPEG", build: verifyAttacks(func() []byte { return costly.ProgressiveJPEG(4096, 3072, hostileJPEGScans) })},
	{
		name:  "JPEG beyond the budget",
		build: verifyAttacks(func() []byte { return costly.ProgressiveJPEG(4096, 3072, 256) }),
	},
	{name: "code", build: verifyAttacks(func() []byte { return codeWithFields(2400) })},
	{name: "join request", build: newJoinAttack},
	{name: "status batch", build: newFullBatchAttack, isReplicated: true},
	{name: "CRL", build: newLongCRLAttack, isReplicated: true},
	{name: "trust list", build: newLongListAttack, isReplicated: true},
	{name: "another province's trust list", build: remoteProvinceAttacks((*attacker).signNextList), isReplicated: true},
	{
		name:         "its head, with batches",
		build:        remoteProvinceAttacks(func(a *attacker) { a.appendBatches(hostileBatches) }),
		isReplicated: true,
	},
	{name: "batch about one subject", build: newSingleSubjectAttack, isReplicated: true},
	{name: "2,000 ordinary verdicts", build: repeatedVerdictAttacks(false)},
	{name: "2,000 verdicts after floods", build: repeatedVerdictAttacks(true)},
}

// verifyAttacks builds attacks that present a credential for verification.
func verifyAttacks(build func() []byte) func(*hostileRun) attack {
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

// codeWithFields returns a code with size bytes of field values, signed by an unlisted key.
func codeWithFields(size int) []byte {
	claims := qrcode.Claims{
		Province:  sample.Code,
		Anchor:    "issuer-1",
		Type:      propertyTitleType,
		Authority: "issuer",
		IssuedAt:  now(),
		Handle:    [16]byte{1},
	}
	for ; size > 0; size -= qrcode.MaxFieldValueLen {
		claims.Fields = append(claims.Fields, credential.Claim{
			Name:  fmt.Sprint(len(claims.Fields)),
			Value: strings.Repeat("x", min(size, qrcode.MaxFieldValueLen)),
		})
	}

	return []byte(must(qrcode.Encode(claims, trusttest.NewKey(), nil)))
}

// newJoinAttack returns an attack that asks to join the cluster with an invalid token.
func newJoinAttack(h *hostileRun) attack {
	request := api.Join{ID: "intruder", Address: strings.Repeat("x", 2000) + ":7000"}
	return attack{len(request.ID) + len(request.Address), func(ctx context.Context) (string, error) {
		_, err := h.leader.Join(ctx, "an invalid token", request)
		return "accepted", err
	}}
}

// newFullBatchAttack returns an attack that sends a batch with the maximum number of events.
func newFullBatchAttack(h *hostileRun) attack {
	p := h.writer.preparePushes(h.signers[:1], statuslog.MaxEvents, statuslog.MaxEvents)[0]
	return attack{len(p.signedBatch), func(ctx context.Context) (string, error) {
		return "accepted", h.writer.send(ctx, h.leader, p)
	}}
}

// newLongCRLAttack returns an attack that imports a long CRL of the province's own CA.
func newLongCRLAttack(h *hostileRun) attack {
	template := certs.CRLTemplate{
		Number:     new(big.Int).SetUint64(h.writer.reserveHandles(1) + 1),
		ThisUpdate: now(),
		NextUpdate: now() + trusttest.Day,
	}
	for i := range hostileCRLEntries {
		serial := binary.BigEndian.AppendUint32([]byte{2, 5, 1}, uint32(i)) // a DER INTEGER
		template.Entries = append(template.Entries, certs.RevokedEntry{SerialDER: serial, RevokedAt: now() - 1})
	}

	der := h.Provinces[sample.Code].CA.SignCRL(template)
	return attack{len(der), func(ctx context.Context) (string, error) {
		response, err := h.leader.ImportCRL(ctx, h.operatedAuthority.Token, der)
		return fmt.Sprintf("accepted, %d new", response.New), err
	}}
}

// newLongListAttack returns an attack that publishes the province's next trust list, with
// hostileAnchors more authorities.
func newLongListAttack(h *hostileRun) attack {
	p := h.Provinces[sample.Code]
	for _, g := range newGrants(fmt.Sprintf("added-%d-", len(p.Lists)), hostileAnchors) {
		p.AddAuthority(g)
	}

	raw := p.NextList(nil).Raw
	return attack{len(raw), func(ctx context.Context) (string, error) {
		_, err := h.leader.PublishTrustList(ctx, raw)
		return "accepted", err
	}}
}
