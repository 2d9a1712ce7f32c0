package client

import (
	"testing"

	"github.com/hutong-project/hutong/trust/verdict"
)

// A misspelt code would make the client keep a verdict that another address could improve.
func TestMissingDataCodesExist(t *testing.T) {
	for _, code := range missingDataCodes {
		if _, _, ok := verdict.CodeMessages(code); !ok {
			t.Errorf("no reason has the code %s", code)
		}
	}
}
