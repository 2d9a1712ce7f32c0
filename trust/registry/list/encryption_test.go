package list_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestEncryptionKey(t *testing.T) {
	p := trusttest.NewWorld(trusttest.Config{}).Admit("310000")
	l := p.DraftList()
	if err := l.CheckFormat(1); err != nil {
		t.Errorf("CheckFormat(1) without a key = %v", err)
	}
	l.EncryptionKey = p.EncryptionKey().Public()
	if first, second := l.CheckFormat(1), l.CheckFormat(2); first == nil || second != nil {
		t.Errorf("CheckFormat = %v and %v, want a refusal only for version 1", first, second)
	}
	l.EncryptionKey = p.OperatorKey().Public()
	if _, err := l.Payload(); err == nil {
		t.Error("a status key is accepted as the encryption key")
	}
}
