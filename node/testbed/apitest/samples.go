package apitest

import (
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Secret represents personal data in bad input. No response or log line may repeat it.
const Secret = "110101199003074477"

// The media type and the paths that most tests use.
const (
	TextType    = "text/plain"
	VerifyPath  = "/v1/verify"
	BatchesPath = "/v1/status-batches"
	CRLsPath    = "/v1/crls"
	StatusPath  = "/v1/credentials/status"
)

// FixedView is a Reader with a constant View.
type FixedView struct {
	View     *registry.View
	LeaderID string
	Behind   bool
	Panics   any
}

// ReadTx implements route.Reader.
func (p FixedView) ReadTx() *consensus.ReadTx {
	if p.Panics != nil {
		panic(p.Panics)
	}

	return &consensus.ReadTx{View: p.View}
}

// Leader implements route.Reader.
func (p FixedView) Leader() (id, address string, self bool) {
	return p.LeaderID, "", p.LeaderID == "sample"
}

// Changed implements route.Reader.
func (FixedView) Changed() <-chan struct{} { return nil }

// CaughtUp implements route.Reader.
func (p FixedView) CaughtUp() bool { return !p.Behind }

// NationalChain implements route.Reader.
func (p FixedView) NationalChain(uint64, int) ([][]byte, error) { return nil, nil }

// Judged returns the verdict of f on a credential.
func Judged(f *Front, text string) (v verdict.Verdict) {
	got := f.Send(Request{Method: http.MethodPost, Path: "/v1/verify", Kind: "text/plain", Body: text})
	if err := strictjson.Unmarshal(got.Body.Bytes(), &v); err != nil {
		f.t.Fatal(err)
	}

	return v
}

// VerifyBody returns the JSON body of a request to verify.
func VerifyBody(t testing.TB, in verdict.Request) string {
	t.Helper()
	return string(Must[[]byte](t)(strictjson.Marshal(in)))
}

// Two identifiers of licences.
const (
	Licence      = "1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000403.001.U"
	OtherLicence = "1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000404.001.E"
)

// Noise returns incompressible bytes.
func Noise(n int) []byte {
	b := make([]byte, n)
	x := uint32(1)
	for i := range b {
		x ^= x << 13
		x ^= x >> 17
		x ^= x << 5
		b[i] = byte(x)
	}

	return b
}
