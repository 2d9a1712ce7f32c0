// Package remedy words errors for people who run a command, and says what to do about common ones.
package remedy

import (
	"archive/tar"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/trust"
)

// Explain returns the English message for err, which must not be nil. It rewords errors that come
// from libraries, and adds a remedy for common errors.
func Explain(err error) string {
	if errors.Is(err, context.Canceled) {
		return "interrupted"
	}

	text := err.Error()
	if libraryErr, replacement := rewordLibraryError(err); libraryErr != nil {
		text = strings.Replace(text, libraryErr.Error(), replacement.Error(), 1)
	}

	if r := remedyFor(err); r != nil {
		text += "; " + r.Error()
	}

	return strings.ReplaceAll(text, "\n", "\n  ")
}

// rewordLibraryError returns the library error in the chain of err and a plainly worded
// replacement. Both are nil if there is no such error.
func rewordLibraryError(err error) (libraryErr, replacement error) {
	if e, ok := errors.AsType[*url.Error](err); ok && e.Op != "parse" {
		if u, err := url.Parse(e.URL); err == nil { // the path and URL query do not help, and may be personal data
			return e, fmt.Errorf("%s: %w", u.Scheme+"://"+u.Host, explainConnectionError(e))
		}
	}

	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e, fmt.Errorf("%s: %w", e.Path, e.Err)
	}

	if e, ok := errors.AsType[*os.LinkError](err); ok {
		return e, fmt.Errorf("%s: %w", e.New, e.Err)
	}

	if e, ok := errors.AsType[*net.OpError](err); ok && e.Addr != nil {
		return e, fmt.Errorf("%s: %w", e.Addr.String(), rootCause(e))
	}

	if e, ok := errors.AsType[*yaml.SyntaxError](err); ok && e.Token != nil {
		return e, fmt.Errorf("line %d is not valid YAML; check its indentation and quotation marks",
			e.Token.Position.Line)
	}

	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		return e, fmt.Errorf("invalid JSON at byte %d; check that it is the right file", e.Offset)
	}

	switch {
	case errors.Is(err, tar.ErrHeader):
		return tar.ErrHeader, errors.New("not a tar archive; check that it is the right file")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return io.ErrUnexpectedEOF, errors.New("unexpected end of data")
	case errors.Is(err, context.DeadlineExceeded):
		return context.DeadlineExceeded, errors.New("timed out waiting for a response")
	}

	return nil, nil
}

// explainConnectionError says why an HTTP request got no response.
func explainConnectionError(urlErr *url.Error) error {
	if hostErr, ok := errors.AsType[x509.HostnameError](urlErr); ok {
		names := hostErr.Certificate.DNSNames
		for _, ip := range hostErr.Certificate.IPAddresses {
			names = append(names[:len(names):len(names)], ip.String())
		}

		return fmt.Errorf("the server's certificate is for %.200q, not for this host; use one of those names in the address",
			strings.Join(names, " "))
	}

	certErr, isCertErr := errors.AsType[x509.CertificateInvalidError](urlErr)
	switch text := urlErr.Err.Error(); {
	case errors.Is(urlErr, tlcp.ErrHandshake):
		return urlErr.Err
	case isCertErr && certErr.Reason == x509.Expired:
		return errors.New("the server's certificate has expired or is not yet valid; check this machine's clock, or ask the operator to renew it")
	case errors.As(urlErr, new(*tls.CertificateVerificationError)), errors.As(urlErr, new(x509.UnknownAuthorityError)):
		return errors.New("the server's certificate is not from a trusted CA; run `hutong use FILE` with a profile for this node, or specify the CA with --cacert or HUTONG_CACERT")
	case errors.Is(urlErr, http.ErrSchemeMismatch):
		return errors.New("the server uses plain HTTP; start its address with http://")
	case strings.Contains(text, "tls: protocol version not supported"),
		strings.Contains(text, `malformed HTTP response "\x15\x01\x01`):
		return errors.New("a node that uses TLCP requires an https address and its SM2 CA in --cacert")
	case strings.Contains(text, "malformed HTTP"), errors.As(urlErr, new(tls.RecordHeaderError)):
		return errors.New("this is not the HTTP port of a node; check the address")
	case errors.As(urlErr, new(*net.DNSError)):
		return errors.New("cannot resolve the host name; check the address")
	case urlErr.Timeout():
		return errors.New("timed out waiting for a response")
	case errors.Is(urlErr, io.EOF), errors.Is(urlErr, io.ErrUnexpectedEOF):
		return errors.New("the connection was closed without a response; check the address and that the node is running")
	case errors.As(urlErr, new(*os.SyscallError)):
		return rootCause(urlErr)
	}

	return urlErr.Err
}

func rootCause(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}

	return err
}

// remedyFor returns advice on what to do about err, or nil.
func remedyFor(err error) error {
	alert, isAlert := errors.AsType[tlcp.Alert](err)
	netErr, _ := errors.AsType[*net.OpError](err)
	problem, _ := errors.AsType[*client.ProblemError](err)
	refusal, _ := trust.AsRefusal(err)
	pathErr, _ := errors.AsType[*fs.PathError](err)
	text := err.Error()
	// If the message does not end with the path error, the command has already added a remedy.
	isBarePathErr := pathErr != nil && strings.HasSuffix(text, pathErr.Error())
	switch {
	case isAlert && alert.IsInternalError():
		return errors.New("the server cannot use its keys: try another node, and check its key server")
	case errors.Is(err, tlcp.ErrOwnerMismatch):
		return errors.New("see docs/formats/tlcp.md for which certificates form a pair")
	case errors.Is(err, tlcp.ErrHandshake):
		return errors.New("check --cacert, --tlcp-cert and the node's api.allow")
	case netErr != nil && netErr.Op == "dial" && netErr.Net != "unix" && !errors.As(err, new(*net.DNSError)):
		return errors.New("is a node running there? `hutong use` shows the saved addresses, and `hutong node run` starts a node")
	case strings.Contains(text, "(401 ") && !strings.Contains(text, "(401 unauthorized)"):
		return errors.New("see docs/operate/assessment.md")
	case problem != nil && problem.Status == http.StatusUnauthorized,
		refusal != nil && refusal.Code == "unauthorized": // the response to a batch: see authority.ToSendError
		return errors.New("a new token works only after the province's operator has run `hutong province publish`; a removed token never works again, so ask for a new one (`hutong province access add`)")
	case isBarePathErr && errors.Is(pathErr, fs.ErrNotExist):
		return errors.New("check the path")
	case isBarePathErr && errors.Is(pathErr, fs.ErrExist):
		return errors.New("choose a different name, or remove the existing file first")
	case isBarePathErr && errors.Is(pathErr, fs.ErrPermission):
		return errors.New("run the command as the file's owner")
	}

	return nil
}
