package api_test

import (
	"crypto/rand"
	"fmt"
	"log"
	"net/http"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// This is the body with which an authority that cannot sign revokes a credential.
func ExampleEvents() {
	body, err := strictjson.Marshal(api.Events{
		Authority: "11310000002420084Y",
		Events:    []api.Event{{Handle: "000102030405060708090a0b0c0d0e0f", Status: "revoked"}},
	})
	if err != nil {
		log.Fatal(err)
	}

	fmt.Println(string(body))
	// Output: {"authority":"11310000002420084Y","events":[{"handle":"000102030405060708090a0b0c0d0e0f","status":"revoked"}]}
}

func ExampleVerifyURLQuery() {
	fmt.Println(api.VerifyURLQuery(verdict.Request{Credential: "HT1:…", As: "pdf", AcceptStale: true}))
	// Output: acceptStale=true&as=pdf
}

// Package client signs by itself. Sign is for a program that builds its own requests.
func ExampleRequestSigner_Sign() {
	// a real program loads a key whose certificate the operator has enrolled
	key := trusttest.NewKey()
	now := time.Now()
	template := certs.Template{
		CommonName: "counter 7",
		NotBefore:  trust.TimeOf(now),
		NotAfter:   trust.TimeOf(now.AddDate(1, 0, 0)),
	}
	certificate := trusttest.Must(certs.Parse(trusttest.Must(certs.CreateSelfSigned(rand.Reader, template, key))))
	signer := api.RequestSigner{Certificate: certificate, Key: key, Audience: "310000"}

	r := trusttest.Must(http.NewRequest(http.MethodGet, "https://node.example/v1/federation", nil))
	const challenge = "bjE.0123456789abcdef" // from GET /v1/session/challenge
	if err := signer.Sign(r, nil, challenge, now); err != nil {
		log.Fatal(err)
	}

	covered, _, _ := strings.Cut(r.Header.Get(api.SignatureInputHeader), ";")
	fmt.Println(covered)
	// Output: hutong=("@method" "@path" "@query" "content-digest")
}
