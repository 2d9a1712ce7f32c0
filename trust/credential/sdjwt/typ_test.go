package sdjwt

import (
	"strings"
	"testing"
)

func TestTypMayBeAWholeMediaType(t *testing.T) {
	proof := strings.TrimSuffix(raw(`{"alg":"SM2","typ":"application/KB+jwt"}`, `{"iat":1,"aud":"a","nonce":"n","sd_hash":"AA"}`), "~")
	token, err := Parse([]byte(raw(`{"alg":"ES256","typ":"application/dc+sd-jwt"}`, `{}`) + proof))
	if err != nil || token.Typ != Format {
		t.Errorf("Parse = %+v, %v, want the typ %s", token, err, Format)
	}
}
