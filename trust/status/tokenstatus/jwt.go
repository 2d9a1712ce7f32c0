package tokenstatus

import (
	"bytes"
	"math"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/jws"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

const typJWT = "statuslist+jwt"

// readJWT parses the form of section 5.1 of the draft. It ignores unknown claims and header parameters, and white space around the token,
// such as the line feed at the end of a file.
func readJWT(token []byte) (*Token, error) {
	j, err := jws.Read(bytes.Trim(token, " \t\r\n"), MaxSize, "a status list")
	if err != nil {
		return nil, err
	}
	typ, err := j.Type()
	if err != nil {
		return nil, err
	}
	if typ != typJWT {
		return nil, trust.Refuse(trust.Malformed, "typ of a status list is wrong, want %s", typJWT)
	}
	t := &Token{Algorithm: j.Algorithm, Message: j.Message, Signature: j.Signature}
	if sub, found := j.Payload.Member("sub"); found && sub.Kind == strictjson.String {
		t.Address = sub.Text
	}
	if t.Issued, err = jws.Time(j.Payload, "iat"); err != nil {
		return nil, err
	}
	if t.Expires, err = jws.Time(j.Payload, "exp"); err != nil {
		return nil, err
	}
	if ttl, found := j.Payload.Member("ttl"); found {
		seconds, err := strconv.ParseFloat(ttl.Text, 64)
		if ttl.Kind != strictjson.Number || err != nil {
			seconds = -1
		}
		if t.TTL, err = ttlOf(seconds); err != nil {
			return nil, err
		}
	}
	return t, t.readStatuses(j.Payload)
}

func (t *Token) readStatuses(payload *strictjson.Value) error {
	list, _ := payload.Member("status_list")
	if list == nil || list.Kind != strictjson.Object {
		return trust.Refuse(trust.Malformed, "status_list is missing or not an object")
	}
	if bits, found := list.Member("bits"); found && bits.Kind == strictjson.Number && len(bits.Text) == 1 {
		t.Bits = int(bits.Text[0] - '0')
	}
	lst, _ := list.Member("lst")
	if lst == nil || lst.Kind != strictjson.String {
		return trust.Refuse(trust.Malformed, "lst of a status list is missing or not a string")
	}
	compressed, err := jws.Decode([]byte(lst.Text), "lst of a status list")
	if err != nil {
		return err
	}
	t.Packed, err = decompress(compressed)
	return err
}

// ttlOf validates a ttl and truncates it to whole seconds.
func ttlOf(seconds float64) (time.Duration, error) {
	if !(seconds >= 1 && seconds <= MaxTTL.Seconds()) {
		return 0, trust.Refuse(trust.Malformed, "ttl of a status list is not 1 to %d seconds", int(MaxTTL/time.Second))
	}
	return time.Duration(math.Floor(seconds)) * time.Second, nil
}

// JWT returns the list as a signed JWT. It rejects the same lists as Parse.
func (l *List) JWT(s Signer) ([]byte, error) { return l.encode(l.writeJWT, s) }

func (l *List) writeJWT(s Signer) ([]byte, error) {
	header := []strictjson.Member{jws.Member("alg", jws.Text(s.Algorithm)), jws.Member("typ", jws.Text(typJWT))}
	if s.KeyID != "" {
		header = append(header, jws.Member("kid", jws.Text(s.KeyID)))
	}
	payload := []strictjson.Member{jws.Member("sub", jws.Text(l.Address)), jws.Member("iat", jws.Number(l.Issued))}
	if !l.Expires.IsZero() {
		payload = append(payload, jws.Member("exp", jws.Number(l.Expires)))
	}
	if l.TTL > 0 {
		payload = append(payload, jws.Member("ttl", jws.Number(int64(l.TTL/time.Second))))
	}
	payload = append(payload, jws.Member("status_list", jws.Object(
		jws.Member("bits", jws.Number(l.Bits)), jws.Member("lst", jws.Text(jws.Base64.EncodeToString(compress(l.Packed)))))))
	return jws.Sign(jws.Object(header...), jws.Object(payload...), s.Sign)
}
