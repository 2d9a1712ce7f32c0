package list_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestEncryptionKey(t *testing.T) {
	p := trusttest.NewWorld(trusttest.Config{}).Admit("310000")
	l := p.DraftList()
	l.EncryptionKey = p.EncryptionKey().Public()
	if _, err := l.Payload(); err != nil {
		t.Errorf("Payload() with an encryption key = %v, want nil", err)
	}

	l.EncryptionKey = p.OperatorKey().Public()
	if _, err := l.Payload(); err == nil {
		t.Error("a status key is accepted as the encryption key")
	}
}
