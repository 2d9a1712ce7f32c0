package tlcp

import (
	"errors"
	"fmt"
)

// An Alert is the error for an alert that the peer sent (GB/T 38636, 6.4.3).
type Alert uint8

const (
	alertCloseNotify        Alert = 0
	alertUnexpectedMessage  Alert = 10
	alertBadRecordMAC       Alert = 20
	alertRecordOverflow     Alert = 22
	alertHandshakeFailure   Alert = 40
	alertBadCertificate     Alert = 42
	alertCertificateRevoked Alert = 44
	alertIllegalParameter   Alert = 47
	alertDecodeError        Alert = 50
	alertDecryptError       Alert = 51
	alertProtocolVersion    Alert = 70
	alertInternalError      Alert = 80
)

var alertNames = map[Alert]string{
	alertUnexpectedMessage:  "unexpected_message",
	alertBadRecordMAC:       "bad_record_mac",
	alertRecordOverflow:     "record_overflow",
	alertHandshakeFailure:   "handshake_failure",
	alertBadCertificate:     "bad_certificate",
	alertIllegalParameter:   "illegal_parameter",
	alertDecodeError:        "decode_error",
	alertDecryptError:       "decrypt_error",
	alertProtocolVersion:    "protocol_version",
	alertInternalError:      "internal_error",
	alertCertificateRevoked: "certificate_revoked",
}

// Error names the alert.
func (a Alert) Error() string {
	name, ok := alertNames[a]
	if !ok {
		name = fmt.Sprint(uint8(a))
	}

	return fmt.Sprintf("the peer sent the TLCP alert %s", name)
}

// IsInternalError reports whether the peer failed for a reason of its own, such as unavailable
// keys, rather than rejecting this side.
func (a Alert) IsInternalError() bool { return a == alertInternalError }

// A localError is an error on this side, together with the alert that reports it to the peer.
type localError struct {
	alert Alert
	error
}

func (e localError) Unwrap() error { return e.error }

// ErrHandshake is returned, together with the cause, when a handshake fails.
var ErrHandshake = errors.New("TLCP handshake")

// ErrNotTLCP is returned when the peer speaks another protocol, such as TLS or plain HTTP.
var ErrNotTLCP error = localError{alertProtocolVersion, errors.New("the peer does not speak TLCP 1.1")}

// ErrRevoked is returned when the CAPool lists a key of the peer as revoked.
var ErrRevoked error = localError{alertCertificateRevoked, errors.New("a TLCP certificate's key is revoked")}

var (
	errUnexpectedMessage = localError{alertUnexpectedMessage, errors.New("unexpected TLCP message")}
	errMalformed         = localError{alertDecodeError, errors.New("malformed TLCP message")}
	errTooLarge          = localError{alertRecordOverflow, errors.New("the TLCP message is too large")}
	errBadRecordMAC      = localError{
		alertBadRecordMAC,
		errors.New("the TLCP record was altered or was encrypted with a different key"),
	}
	errNoCommonSuite       = localError{alertHandshakeFailure, errors.New("no common TLCP cipher suite")}
	errNoClientCertificate = localError{alertBadCertificate, errors.New("the TLCP client sent no certificate")}
	errInvalidSignature    = localError{
		alertDecryptError,
		errors.New("the peer's signature of the TLCP handshake is invalid"),
	}
	errFinishedMismatch = localError{alertDecryptError, errors.New("the TLCP handshake was altered")}
)
