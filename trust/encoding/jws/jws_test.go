package jws_test

import (
	"encoding/base64"
	"errors"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/jws"
)

func TestSignAndRead(t *testing.T) {
	header := jws.Object(jws.Member("alg", jws.Text("SM2")), jws.Member("typ", jws.Text("x")))
	payload := jws.Object(jws.Member("iat", jws.Number(1795305600)))
	var signed string
	token, err := jws.Sign(header, payload, func(message []byte) ([]byte, error) { signed = string(message); return []byte{1, 2}, nil })
	if err != nil {
		t.Fatal(err)
	}
	read, err := jws.Read(token, len(token), "a token")
	if err != nil {
		t.Fatalf("Read = %v", err)
	}
	typ, err := read.Text("typ")
	if err != nil || typ != "x" || read.Algorithm != "SM2" || string(read.Message) != signed || string(read.Signature) != "\x01\x02" {
		t.Errorf("Read = %+v with typ %q, %v, want what was signed", read, typ, err)
	}
	if at, err := jws.Time(read.Payload, "iat"); err != nil || at != 1795305600 {
		t.Errorf("Time(iat) = %s, %v", at, err)
	}
	if _, err := jws.Read(token, len(token)-1, "a token"); err == nil {
		t.Error("Read took a token above the limit")
	}
	broken := errors.New("no key")
	if _, err := jws.Sign(header, payload, func([]byte) ([]byte, error) { return nil, broken }); !errors.Is(err, broken) {
		t.Errorf("Sign = %v, want %v", err, broken)
	}
}

func TestReadRejects(t *testing.T) {
	enc := func(s string) string { return base64.RawURLEncoding.EncodeToString([]byte(s)) }
	good := enc(`{"alg":"ES256"}`) + "." + enc(`{}`) + "."
	for name, token := range map[string]string{
		"nothing": "", "two parts": "a.b", "four parts": good + "AA.", "padding": good + "AA==", "unused bits": good + "AB", "a line end": good + "A\nA",
		"no algorithm": enc(`{}`) + "." + enc(`{}`) + ".AA", "alg none": enc(`{"alg":"none"}`) + "." + enc(`{}`) + ".AA",
		"b64": enc(`{"alg":"SM2","b64":false}`) + "." + enc(`{}`) + ".AA", "a payload that is a list": enc(`{"alg":"SM2"}`) + "." + enc(`[]`) + ".AA",
	} {
		_, err := jws.Read([]byte(token), 1000, "a token")
		if _, rejected := trust.AsRefusal(err); !rejected {
			t.Errorf("%s: Read = %v, want a refusal", name, err)
		}
	}
}
