package bench

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/node/sample"
	"github.com/hutong-project/hutong/trust/certs"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/costly"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/statuslog"
	"github.com/hutong-project/hutong/trust/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A hostileKind makes things of one kind, each good for one sending, which returns what was answered.
type hostileKind struct {
	name    string
	make    func(*hostileRun) (size int, send func(context.Context) (string, error), err error)
	settles func(*hostileRun, context.Context) error // returns when all nodes have done their part of the work; nil: who is asked does all
}

// How much is in the things that could have more of it: as much as passes, or as fits into the time of the benchmark.
const (
	hostileElements = 190_000 // in each of four files of an OFD
	hostilePasses   = 20      // of a JPEG over its pixels
	hostileValues   = 28_000  // in an SD-JWT's claims
	hostileRevoked  = 100_000 // certificates in a CRL
	hostileAnchors  = 100     // in a trust list
)

var hostileKinds = []hostileKind{
	{name: "OFD", make: credentialOf(func() (string, error) {
		return attempt(func(t attempts) []byte { return costly.OFD(t, 16, hostileElements) })
	})},
	{name: "PNG", make: credentialOf(func() (string, error) { return attempt(func(t attempts) []byte { return costly.Deep(t, 4096, 3072) }) })},
	{name: "JPEG", make: credentialOf(func() (string, error) { return string(costly.Passes(4096, 3072, hostilePasses)), nil })},
	{name: "JPEG beyond the budget", make: credentialOf(func() (string, error) { return string(costly.Passes(4096, 3072, 256)), nil })},
	{name: "SD-JWT", make: credentialOf(largeToken)},
	{name: "code", make: credentialOf(largeCode)},
	{name: "join request", make: joinRequest},
	{name: "status batch", make: fullBatch, settles: (*hostileRun).caughtUp},
	{name: "CRL", make: longCRL, settles: (*hostileRun).caughtUp},
	{name: "trust list", make: longList, settles: (*hostileRun).caughtUp},
	{name: "another province's trust list", make: foreign((*attacker).publish), settles: (*hostileRun).caughtUp},
	{name: "its head, with batches", make: foreign(func(a *attacker) error { return a.say(hostileBatches) }), settles: (*hostileRun).caughtUp},
	{name: "its compaction", make: foreign((*attacker).compact), settles: (*hostileRun).caughtUp},
}

// credentialOf makes a kind of credentials that are asked about.
func credentialOf(text func() (string, error)) func(*hostileRun) (int, func(context.Context) (string, error), error) {
	return func(h *hostileRun) (int, func(context.Context) (string, error), error) {
		shown, err := text()
		return len(shown), func(ctx context.Context) (string, error) {
			v, err := h.at.Verify(ctx, verdict.Request{Credential: shown})
			if err != nil {
				return "", err
			}
			answer := string(v.Result)
			if len(v.Reasons) > 0 {
				answer += ", " + string(v.Reasons[0].Code)
			}
			return answer, nil
		}, err
	}
}

// attempts is told by the builders of test files when something cannot be made.
type attempts struct{}

type attemptFailed struct{ err error }

func (attempts) Helper()           {}
func (attempts) Fatal(args ...any) { panic(attemptFailed{errors.New(fmt.Sprint(args...))}) }

func attempt(build func(attempts) []byte) (text string, err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case attemptFailed:
			err = r.err
		default:
			panic(r)
		}
	}()
	return string(build(attempts{})), nil
}

// claimsOf returns the claims of a code with so many bytes on its face.
func claimsOf(face int) qrcode.Claims {
	c := qrcode.Claims{Province: sample.Code, Anchor: "issuer-1", Type: titleType, Authority: "issuer", Issued: now(), Handle: [16]byte{1}}
	for i := 0; face > 0; i++ {
		n := min(face, qrcode.MaxFaceValue)
		c.Face = append(c.Face, credential.Claim{Name: fmt.Sprint(i), Value: strings.Repeat("x", n)})
		face -= n
	}
	return c
}

func codeWith(face int) (string, error) {
	key, err := sm2sig.Generate(nil)
	if err != nil {
		return "", err
	}
	return qrcode.Encode(claimsOf(face), key, nil)
}

func plainCode() (string, error) { return codeWith(10) }
func largeCode() (string, error) { return codeWith(2400) }

// largeToken returns an SD-JWT whose claims are almost as many as fit.
func largeToken() (string, error) {
	key, err := sm2sig.Generate(nil)
	if err != nil {
		return "", err
	}
	values := strictjson.Value{Kind: strictjson.Array, Items: make([]strictjson.Value, hostileValues)}
	for i := range values.Items {
		values.Items[i].Kind = strictjson.Array
	}
	token, err := sdjwt.Issue(rand.Reader, sdjwt.Contents{
		Province: sample.Code, Anchor: "issuer-1", Type: titleType, Authority: "issuer", Handle: [16]byte{1}, Issued: now(),
		Open: []strictjson.Member{{Name: "values", Value: values}},
	}, key)
	return string(token), err
}

// joinRequest asks to join without a token of the cluster.
func joinRequest(h *hostileRun) (int, func(context.Context) (string, error), error) {
	in := httpapi.Join{ID: "stranger", Address: strings.Repeat("x", 2000) + ":7000"}
	return len(in.ID) + len(in.Address), func(ctx context.Context) (string, error) {
		_, err := h.at.Join(ctx, "no token of the cluster", in)
		return "taken", err
	}, nil
}

// fullBatch is a batch of as many events as one may have.
func fullBatch(h *hostileRun) (int, func(context.Context) (string, error), error) {
	pushes := plan(h.signers[:1], h.handles, statuslog.MaxEvents, statuslog.MaxEvents)
	if err := sign(context.Background(), h.handles, pushes); err != nil {
		return 0, nil, err
	}
	return len(pushes[0].signed), func(ctx context.Context) (string, error) { return "taken", pushes[0].send(ctx, h.at) }, nil
}

// longCRL is a list of the province's own CA.
func longCRL(h *hostileRun) (int, func(context.Context) (string, error), error) {
	text, err := os.ReadFile(filepath.Join(h.province.Dir(), "ca.pem"))
	if err != nil {
		return 0, nil, err
	}
	ca, err := certs.ParsePEM(text)
	if err != nil {
		return 0, nil, err
	}
	key, err := keyfile.LoadSM2(filepath.Join(h.province.Dir(), "keys", "ca.pem"), h.Pass())
	if err != nil {
		return 0, nil, err
	}
	t := certs.CRLTemplate{Number: new(big.Int).SetUint64(h.handles.take(1) + 1), ThisUpdate: now(), NextUpdate: now() + 86400}
	for i := range hostileRevoked {
		serial := binary.BigEndian.AppendUint32([]byte{2, 5, 1}, uint32(i)) // a DER INTEGER
		t.Entries = append(t.Entries, certs.RevokedEntry{SerialDER: serial, Revoked: now() - 1})
	}
	der, err := certs.MakeCRL(t, ca[0], key)
	return len(der), func(ctx context.Context) (string, error) {
		answer, err := h.at.ImportCRL(ctx, h.operated.token, der, false)
		return fmt.Sprintf("taken, %d new", answer.New), err
	}, err
}

// longList is the province's next trust list, with more authorities than before.
func longList(h *hostileRun) (int, func(context.Context) (string, error), error) {
	for range hostileAnchors {
		if _, err := h.apply(int(1000+h.handles.take(1)), list.SignerSelf); err != nil {
			return 0, nil, err
		}
	}
	raw, err := h.province.SignList()
	if err != nil {
		return 0, nil, err
	}
	return len(raw), func(ctx context.Context) (string, error) {
		_, err := h.at.PublishList(ctx, raw)
		return "taken", err
	}, h.province.List.Published()
}

// caughtUp returns when all nodes have applied what the leader has.
func (h *hostileRun) caughtUp(ctx context.Context) error {
	leading, err := h.at.Node(ctx)
	if err != nil {
		return err
	}
	for i, c := range h.province.Clients {
		if err := h.Until(ctx, fmt.Sprintf("node %d to catch up", i+1), startWithin, func(ctx context.Context) error {
			state, err := c.Node(ctx)
			if err == nil && state.Applied < leading.Applied {
				err = errors.New("it is behind")
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}
