package signedfile

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// PinEnvVar is the environment variable that holds a service's Pin.
const PinEnvVar = "HUTONG_CONFIG_PIN"

// A Pin is the root of trust of a service. Its text is KEY, KEY:SERIAL or KEY:SERIAL:SUBJECT.
type Pin struct {
	KeyID     trust.KeyID
	MinSerial uint64 // the lowest accepted serial of any file
	Subject   string // the configuration's required subject; if empty, any node's configuration is accepted
}

// ParsePin parses the text form of a Pin. It returns the zero Pin if text is empty.
func ParsePin(text string) (pin Pin, err error) {
	if text == "" {
		return pin, nil
	}

	key, rest, hasSerial := strings.Cut(text, ":")
	if err = pin.KeyID.UnmarshalText([]byte(key)); err == nil && hasSerial {
		rest, pin.Subject, _ = strings.Cut(rest, ":")
		pin.MinSerial, err = strconv.ParseUint(rest, 10, 64)
	}

	if err != nil || pin.KeyID.IsZero() {
		return Pin{}, fmt.Errorf("%s is malformed; `hutong province pack` prints its value", PinEnvVar)
	}

	return pin, nil
}

// String returns the text that ParsePin reads.
func (p Pin) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s:%d:%s", p.KeyID, p.MinSerial, p.Subject), ":")
}
