package apitest

import (
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// PersonalData represents personal data in bad input. No response or log line may repeat it.
const PersonalData = "110101199003074477"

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
	View       *registry.View
	LeaderID   string
	IsBehind   bool
	PanicValue any
}

// ReadTx implements route.RegistryReader.
func (v FixedView) ReadTx() *consensus.ReadTx {
	if v.PanicValue != nil {
		panic(v.PanicValue)
	}

	return &consensus.ReadTx{View: v.View}
}

// Leader implements route.RegistryReader.
func (v FixedView) Leader() (id, address string, self bool) {
	return v.LeaderID, "", v.LeaderID == "sample"
}

// Changed implements route.RegistryReader.
func (FixedView) Changed() <-chan struct{} { return nil }

// HasCaughtUp implements route.RegistryReader.
func (v FixedView) HasCaughtUp() bool { return !v.IsBehind }

// NationalChain implements route.RegistryReader.
func (v FixedView) NationalChain(uint64, int) ([][]byte, error) { return nil, nil }

// ListEnvelope implements route.RegistryReader.
func (v FixedView) ListEnvelope(trust.Province, trust.Digest) ([]byte, error) { return nil, nil }

// Judge returns the verdict of server on a credential.
func Judge(server *TestServer, text string) (v verdict.Verdict) {
	response := server.Send(Request{Method: http.MethodPost, Path: "/v1/verify", ContentType: "text/plain", Body: text})
	if err := strictjson.Unmarshal(response.Body.Bytes(), &v); err != nil {
		server.t.Fatal(err)
	}

	return v
}

// VerifyRequestBody returns the JSON body of a request to verify.
func VerifyRequestBody(t testing.TB, request verdict.Request) string {
	t.Helper()
	return string(Must[[]byte](t)(strictjson.Marshal(request)))
}

// Two licence identifiers.
const (
	LicenceID      = "1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000403.001.U"
	OtherLicenceID = "1.2.156.3005.2.11100000000013338W011.11430000006122244L.20230000404.001.E"
)

// IncompressibleBytes returns n pseudorandom bytes.
func IncompressibleBytes(n int) []byte {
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
