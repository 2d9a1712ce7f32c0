package signedfile

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// PinVariable is the environment variable that holds a service's Pin.
const PinVariable = "HUTONG_CONFIG_PIN"

// A Pin is the root of trust of a service. Its text is KEY, KEY:SERIAL or KEY:SERIAL:SUBJECT.
type Pin struct {
	Key     trust.KeyID
	Serial  uint64 // the lowest accepted serial of any file
	Subject string // of the configuration; empty accepts that of any node
}

// ParsePin returns the zero Pin for an empty text.
func ParsePin(text string) (p Pin, err error) {
	if text == "" {
		return p, nil
	}

	key, rest, more := strings.Cut(text, ":")
	if err = p.Key.UnmarshalText([]byte(key)); err == nil && more {
		rest, p.Subject, _ = strings.Cut(rest, ":")
		p.Serial, err = strconv.ParseUint(rest, 10, 64)
	}

	if err != nil || p.Key.IsZero() {
		return Pin{}, fmt.Errorf("%s is malformed; `hutong province pack` prints its value", PinVariable)
	}

	return p, nil
}

// String returns the text that ParsePin reads.
func (p Pin) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s:%d:%s", p.Key, p.Serial, p.Subject), ":")
}
