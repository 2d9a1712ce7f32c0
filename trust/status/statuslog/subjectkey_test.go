package statuslog

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
)

func TestSubjectKey(t *testing.T) {
	k, err := NewSubjectKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	again, err := ReadSubjectKey(k.Bytes())
	if err != nil || *again != *k {
		t.Fatalf("ReadSubjectKey(Bytes()) = %v, %v, want the same key", again, err)
	}

	if k.Subject("1.2.a") != IdentifierSubject(k.Bytes(), "1.2.A") {
		t.Error("Subject is another one than IdentifierSubject")
	}

	subjectOf := k.NewSubjectFunc()
	for _, id := range []string{"1.2.a", "1.2.b", "1.2.A"} {
		if got, want := subjectOf(id), k.Subject(id); got != want {
			t.Errorf("NewSubjectFunc()(%q) = %s, want %s", id, got, want)
		}
	}

	k.Bytes()[0]++
	if *again != *k {
		t.Error("a change of what Bytes returned changes the key")
	}

	if _, err := NewSubjectKey(strings.NewReader("short")); err == nil {
		t.Error("NewSubjectKey from too little randomness = no error")
	}

	for name, bad := range map[string][]byte{
		"empty":     nil,
		"all zeros": make([]byte, SubjectKeySize),
		"too short": bytes.Repeat([]byte{1}, SubjectKeySize-1),
		"too long":  bytes.Repeat([]byte{1}, SubjectKeySize+1),
	} {
		t.Run(name, func(t *testing.T) {
			refusal, ok := trust.AsRefusal(func() error {
				_, err := ReadSubjectKey(bad)
				return err
			}())
			if !ok || refusal.Code != trust.Malformed {
				t.Errorf("ReadSubjectKey of %d bytes = %v, want %s", len(bad), refusal, trust.Malformed)
			}
		})
	}
}

// No form of printing reveals the secret. The test looks for its bytes in hexadecimal, decimal and
// base64.
func TestSubjectKeyIsNotPrinted(t *testing.T) {
	k, err := ReadSubjectKey(bytes.Repeat([]byte{0xA7}, SubjectKeySize))
	if err != nil {
		t.Fatal(err)
	}

	var log bytes.Buffer
	slog.New(slog.NewJSONHandler(&log, nil)).Info("x", "key", k, "keys", []*SubjectKey{k})
	slog.New(slog.NewTextHandler(&log, nil)).Info("x", "key", k)
	printed := log.String() + fmt.Sprintf("%v %+v %#v %s", k, k, k, k)
	for _, form := range []string{hex.EncodeToString(k.Bytes()[:4]), "167 167", "167,167", "p6enp6"} {
		if strings.Contains(strings.ToLower(printed), form) {
			t.Errorf("printed %q, want nothing of the key in it", printed)
		}
	}
}
