package verify_test

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestVerifyOFD checks that an OFD file is judged in full and that other files are rejected.
func TestVerifyOFD(t *testing.T) {
	server := apitest.SharedWorld(t).NewServer(t)
	a := ofdtest.NewAuthority(t, "")
	seal := ofdtest.Seal{Version: 4, Maker: a.Maker, Signers: [][]byte{a.Signer.Certificate.Raw}}.Make(t)
	signing := ofdtest.SignOptions{Value: ofdtest.Value{Form: ofdtest.FormV4, Signer: a.Signer, Seal: seal}}
	file := string(
		ofdtest.Document("ZZBH", "1").
			WithFile("large.bin", apitest.IncompressibleBytes(100<<10)).
			Sign(t, signing).
			Zip(t),
	)
	if len(file) <= route.MaxSmallBodyBytes {
		t.Fatalf("the file has %d bytes, want more than %d", len(file), route.MaxSmallBodyBytes)
	}

	for _, c := range []struct {
		name, body string
		want       verdict.Finding
	}{
		{"by an authority that nobody lists", file, verdict.IssuerNotEnrolled},
		{"the same in base64", base64.StdEncoding.EncodeToString([]byte(file)), verdict.IssuerNotEnrolled},
		{"cut off", file[:len(file)-1], verdict.Malformed},
		{"too large", strings.Repeat("P", api.MaxFileBytes+1), verdict.TooLarge},
		{"unsigned", string(ofdtest.Document().Zip(t)), verdict.Unsigned},
	} {
		var v verdict.Verdict
		apitest.ReadJSON(t, server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.VerifyPath,
			ContentType: formats.OFDType,
			Body:        c.body,
		}), &v)
		if v.Result == verdict.Valid || !v.HasFinding(c.want) {
			t.Errorf("%s: %s %v, want %s", c.name, v.Result, v.Reasons, c.want)
		}
	}
}
