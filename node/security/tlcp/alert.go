package tlcp

import (
	"errors"
	"fmt"
)

// An Alert is the error for an alert that the peer sent (GB/T 38636, 6.4.3).
type Alert uint8

const (
	closeNotify        Alert = 0
	unexpectedMessage  Alert = 10
	badRecordMAC       Alert = 20
	recordOverflow     Alert = 22
	handshakeFailure   Alert = 40
	badCertificate     Alert = 42
	certificateRevoked Alert = 44
	illegalParameter   Alert = 47
	decodeError        Alert = 50
	decryptError       Alert = 51
	protocolVersion    Alert = 70
	internalError      Alert = 80
)

var alertNames = map[Alert]string{
	unexpectedMessage:  "unexpected_message",
	badRecordMAC:       "bad_record_mac",
	recordOverflow:     "record_overflow",
	handshakeFailure:   "handshake_failure",
	badCertificate:     "bad_certificate",
	illegalParameter:   "illegal_parameter",
	decodeError:        "decode_error",
	decryptError:       "decrypt_error",
	protocolVersion:    "protocol_version",
	internalError:      "internal_error",
	certificateRevoked: "certificate_revoked",
}

// Error names the alert.
func (a Alert) Error() string {
	name, known := alertNames[a]
	if !known {
		name = fmt.Sprint(uint8(a))
	}

	return fmt.Sprintf("the peer sent the TLCP alert %s", name)
}

// Internal reports whether the peer failed by itself, as it does without its keys, and did not
// reject this side.
func (a Alert) Internal() bool { return a == internalError }

// A failure is a local error together with the alert that tells the peer.
type failure struct {
	alert Alert
	error
}

func (f failure) Unwrap() error { return f.error }

// ErrHandshake is returned, together with the cause, when a handshake fails.
var ErrHandshake = errors.New("TLCP handshake")

// ErrNotTLCP is returned when the peer speaks another protocol, such as TLS or plain HTTP.
var ErrNotTLCP error = failure{protocolVersion, errors.New("the peer does not speak TLCP 1.1")}

// ErrRevoked is returned when the Authorities list a key of the peer as revoked.
var ErrRevoked error = failure{certificateRevoked, errors.New("a key of the TLCP certificates is revoked")}

var (
	errUnexpected = failure{unexpectedMessage, errors.New("unexpected TLCP message")}
	errMalformed  = failure{decodeError, errors.New("malformed TLCP message")}
	errTooLarge   = failure{recordOverflow, errors.New("the TLCP message is too large")}
	errAltered    = failure{badRecordMAC, errors.New("the TLCP record is altered or for another key")}
	errNoSuite    = failure{handshakeFailure, errors.New("no common TLCP cipher suite")}
	errAnonymous  = failure{badCertificate, errors.New("the TLCP client sent no certificate")}
	errSignature  = failure{decryptError, errors.New("the peer's signature of the TLCP handshake is invalid")}
	errFinished   = failure{decryptError, errors.New("the TLCP handshake was altered")}
)
