package tokenstatus_test

import (
	"bytes"
	"encoding/base64"
	"testing"

	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// A file that echo wrote ends with a line feed, and RFC 7515 lets typ be a whole media type.
func TestSpellingsOfAJWT(t *testing.T) {
	encode := base64.RawURLEncoding.EncodeToString
	for _, c := range []struct {
		typ, before, after string
		read               bool
	}{
		{"statuslist+jwt", "", "\n", true},
		{"statuslist+jwt", " ", "\r\n", true},
		{"application/statuslist+jwt", "", "", true},
		{"Application/StatusList+JWT", "", "", true},
		{"text/statuslist+jwt", "", "", false},
		{"statuslist+jwt", "", "\nAA", false},
	} {
		signed := encode([]byte(`{"alg":"ES256","typ":"`+c.typ+`"}`)) + "." +
			encode([]byte(`{"sub":"https://status.example/1","iat":1700000000,"status_list":{"bits":1,"lst":"eNrbuRgAAhcBXQ"}}`))
		token, err := tokenstatus.Parse([]byte(c.before + signed + "." + encode(make([]byte, 64)) + c.after))
		if (err == nil) != c.read || c.read && !bytes.Equal(token.Message, []byte(signed)) {
			t.Errorf("Parse(%+v) = %v", c, err)
		}
	}
}
