//go:build release

package benchmarks

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/big"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/federation/files/filestest"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/costly"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	outcomeAccepted = "accepted"
	outcomeDrawn    = "drawn"
)

// attackKinds are the inputs of BenchmarkHostileInput. Their sizes are the most that a node accepts,
// or that it processes in a few seconds.
var attackKinds = []struct {
	name    string
	build   func(*testing.B, *target) attack
	outcome string
}{
	{"none", newIdleAttack, ""},
	{"ofd-page", newPageAttack, outcomeDrawn},
	{"ofd-tags", newTagsAttack, "not-drawn"},
	{"pdf", newPDFAttack, "too-costly"},
	{"png", newPNGAttack, "no-qr-code"},
	{"jpeg", newJPEGAttack, "no-qr-code"},
	{"crl", newCRLAttack, outcomeAccepted},
	{"remote-list", newRemoteListAttack, outcomeAccepted},
	{"remote-batches", newRemoteBatchesAttack, outcomeAccepted},
}

func newPageAttack(b *testing.B, t *target) attack {
	const pathThousands, imageBytes = 22, 4 << 20
	return newDrawingAttack(b, t, costly.Page(b, pathThousands, imageBytes))
}

func newTagsAttack(b *testing.B, t *target) attack {
	const references = 20_000
	return newDrawingAttack(b, t, costly.Tags(references))
}

func newPDFAttack(_ *testing.B, t *target) attack {
	const revisions, pageTreeNodes = 8, 200_000
	return newVerifyAttack(t, costly.PDF(revisions, pageTreeNodes))
}

func newPNGAttack(b *testing.B, t *target) attack {
	return newVerifyAttack(t, costly.DeepColourPNG(b, 4096, 3072))
}

func newJPEGAttack(_ *testing.B, t *target) attack {
	const scans = 20
	return newVerifyAttack(t, costly.ProgressiveJPEG(4096, 3072, scans))
}

// newVerifyAttack asks for a verdict on a file. The outcome is the first finding.
func newVerifyAttack(t *target, file []byte) attack {
	request := verdict.Request{Credential: string(file)}
	return attack{size: len(file), send: func(ctx context.Context) (string, error) {
		v, err := t.leader.Verify(ctx, request)
		if err != nil || len(v.Reasons) == 0 {
			return "", err
		}

		return string(v.Reasons[0].Finding), nil
	}}
}

// newDrawingAttack asks for the first page and the fields of a document. It lists a new issuer to
// sign the document, because a node draws only the documents of listed issuers.
func newDrawingAttack(b *testing.B, t *target, files ofdtest.Files) attack {
	province := t.Provinces[sample.Code]
	issuer := province.AddAuthority(trusttest.AuthorityConfig{
		ID:       fmt.Sprint("drawn-", len(province.Lists)),
		Types:    []string{propertyTitleType},
		Operated: true,
	})
	province.NewAnchors[0].Formats = []string{ofd.Format}
	if err := t.Publish(b.Context(), province.DraftList()); err != nil {
		b.Fatal(err)
	}

	signatureValue := ofdtest.Value{
		Form:   ofdtest.FormMessage,
		Signer: ofdtest.Identity{Certificate: issuer.Certificate, Key: issuer.Key},
		Time:   now(),
	}
	file := files.Sign(b, ofdtest.SignOptions{Value: signatureValue}).Zip(b)

	return attack{size: len(file), send: func(ctx context.Context) (string, error) {
		response, err := t.leader.ShowPage(ctx, "", verdict.Request{Credential: string(file)}, 1)
		switch {
		case err != nil:
			return "", err
		case len(response.Pages) == 0:
			return "", fmt.Errorf("the page was withheld: %v", response.Verdict.Reasons)
		case response.Pages[0].SVG == "":
			return response.Pages[0].Omitted[0].Code, nil
		}

		return outcomeDrawn, nil
	}}
}

// newCRLAttack imports a long CRL of the province's CA. All its entries are new to the cluster.
func newCRLAttack(_ *testing.B, t *target) attack {
	const entryCount = 100_000
	firstSerial := t.writer.reserveHandles(entryCount)
	template := certs.CRLTemplate{
		Number:     new(big.Int).SetUint64(firstSerial + 1),
		ThisUpdate: now(),
		NextUpdate: now() + trusttest.Day,
	}
	for i := range uint64(entryCount) {
		serial := binary.BigEndian.AppendUint32([]byte{2, 5, 1}, uint32(firstSerial+i)) // a DER INTEGER
		template.Entries = append(template.Entries, certs.RevokedEntry{SerialDER: serial, RevokedAt: now() - 1})
	}

	der := t.Provinces[sample.Code].CA.SignCRL(template)
	return attack{size: len(der), send: func(ctx context.Context) (string, error) {
		// A node imports one CRL at a time.
		result, err := client.RetryWhileBusy(ctx, func() (api.CRLImport, error) {
			return t.leader.ImportCRL(ctx, t.operatedAuthority.Token, der)
		})
		if result.New == 0 {
			return "nothing imported", err
		}

		return outcomeAccepted, err
	}}
}

// An attacker controls the keys of another admitted province. Its updates reach the cluster in a
// directory, and are checked like updates from peers.
type attacker struct {
	*trusttest.Province
	clock trust.Time // starts days in the past, because each head is a second later than the last
}

// admitAttacker admits the province and signs the next national list. The province does not list its
// CA, because anchors that do not chain to a root cost a cluster twice as much as those that do.
func admitAttacker(w *trusttest.World) *attacker {
	a := &attacker{Province: w.Admit("320000"), clock: now() - 10*trusttest.Day}
	a.CA = w.Root.NewSubordinate("attacker")
	for i, grant := range newGrants("anchor-", shortOr(20, 2000)) {
		a.AddAuthority(grant)
		a.NewAnchors[i].StatusCoverage = list.Coverage{Kind: list.CoverageNone}
	}

	w.NextNational(nil)
	return a
}

// newRemoteListAttack delivers the attacker's next trust list.
func newRemoteListAttack(_ *testing.B, t *target) attack {
	t.attacker.NextList(func(l *list.List) {
		l.Issued = t.attacker.clock
		l.NextUpdate = now() + trusttest.Day
	})

	return newRemoteHeadAttack(t)
}

// newRemoteBatchesAttack delivers many batches of one event each.
func newRemoteBatchesAttack(b *testing.B, t *target) attack {
	a := t.attacker
	if len(a.Lists) == 0 {
		if err := newRemoteListAttack(b, t).run(b.Context(), outcomeAccepted); err != nil {
			b.Fatal(err)
		}
	}

	authority := a.Authorities[0]
	for range shortOr(400, 4000) {
		authority.Number++
		batch := authority.DraftBatch(authority.Number, newRevocation(authority.Number))
		batch.Time = a.clock
		batch.Events[0].Effective = a.clock
		a.Append(a.clock, trusttest.Must(batch.Sign(authority.StatusKey)))
	}

	return newRemoteHeadAttack(t)
}

// newRemoteHeadAttack signs the attacker's next head, and puts it into the directory that the first
// node follows, together with the list and the log that it pins.
func newRemoteHeadAttack(t *target) attack {
	a := t.attacker
	a.clock++
	head := a.NextHead(a.clock, nil)
	base := filestest.NewBase(filestest.Province{
		National: t.National(),
		Head:     head,
		List:     a.Lists[len(a.Lists)-1].Raw,
		Leaves:   a.Leaves,
	})

	node := t.Nodes()[0]
	hasHead := func(ctx context.Context) error {
		state, _, err := node.ProvinceState(ctx, a.Code)
		if err != nil {
			return err
		}

		if state.Sequence < head.Sequence {
			return fmt.Errorf("head = %d, want %d", state.Sequence, head.Sequence)
		}

		if state.Log.IgnoredLeaves > 0 {
			return localnet.Permanent(fmt.Errorf("%w: some leaves do not count: %+v", errWrongResult, state.Log))
		}

		return nil
	}

	return attack{size: base.Size(), send: func(ctx context.Context) (string, error) {
		inboxDir := filepath.Join(filepath.Dir(node.ConfigFile), node.Config.Federation.Directory)
		if err := base.Write(inboxDir); err != nil {
			return "", err
		}

		return outcomeAccepted, localnet.Retry(ctx, "the attacker's head", localnet.Timeout, hasHead, node)
	}}
}
