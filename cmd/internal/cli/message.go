package cli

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

// Message returns the line for standard error. It replaces the words of libraries, and adds a
// remedy for common errors.
func Message(err error) string {
	if err == nil || errors.As(err, new(ResultError)) {
		return ""
	}

	if errors.Is(err, context.Canceled) {
		return "interrupted"
	}

	text := err.Error()
	if foreign, plain := reword(err); foreign != nil {
		text = strings.Replace(text, foreign.Error(), plain.Error(), 1)
	}

	if r := remedy(err); r != nil {
		text += "; " + r.Error()
	}

	return strings.ReplaceAll(text, "\n", "\n  ")
}

// reword returns the error of a library in the chain of err and the words for it, or nil.
func reword(err error) (foreign, plain error) {
	if e, ok := errors.AsType[*url.Error](err); ok && e.Op != "parse" {
		if u, err := url.Parse(e.URL); err == nil { // the path and the query say nothing, and may be personal data
			return e, fmt.Errorf("%s: %w", u.Scheme+"://"+u.Host, connectionFault(e))
		}
	}

	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e, fmt.Errorf("%s: %w", e.Path, e.Err)
	}

	if e, ok := errors.AsType[*os.LinkError](err); ok {
		return e, fmt.Errorf("%s: %w", e.New, e.Err)
	}

	if e, ok := errors.AsType[*net.OpError](err); ok && e.Addr != nil {
		return e, fmt.Errorf("%s: %w", e.Addr.String(), innermost(e))
	}

	if e, ok := errors.AsType[*yaml.SyntaxError](err); ok && e.Token != nil {
		return e, fmt.Errorf("line %d is not valid YAML; check its indentation and quotation marks",
			e.Token.Position.Line)
	}

	if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		return e, fmt.Errorf("not valid JSON at byte %d; check that it is the right file", e.Offset)
	}

	switch {
	case errors.Is(err, tar.ErrHeader):
		return tar.ErrHeader, errors.New("not a tar archive; check that it is the right file")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return io.ErrUnexpectedEOF, errors.New("the data ends too early")
	case errors.Is(err, context.DeadlineExceeded):
		return context.DeadlineExceeded, errors.New("no answer in time")
	}

	return nil, nil
}

// connectionFault says why an HTTP request got no response.
func connectionFault(e *url.Error) error {
	if wrong, ok := errors.AsType[x509.HostnameError](e); ok {
		names := wrong.Certificate.DNSNames
		for _, ip := range wrong.Certificate.IPAddresses {
			names = append(names[:len(names):len(names)], ip.String())
		}

		return fmt.Errorf("its certificate is for %.200q, not for this host; use one of those in the address",
			strings.Join(names, " "))
	}

	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](e)
	switch text := e.Err.Error(); {
	case errors.Is(e, tlcp.ErrHandshake):
		return e.Err
	case isInvalid && invalid.Reason == x509.Expired:
		return errors.New(
			"its certificate has expired or is not yet valid; check this machine's clock, or ask the operator to renew it",
		)
	case errors.As(e, new(*tls.CertificateVerificationError)), errors.As(e, new(x509.UnknownAuthorityError)):
		return errors.New(
			"its certificate is not from a trusted CA; run `hutong use FILE` with a profile for this node, or name the CA in --cacert or HUTONG_CACERT",
		)
	case errors.Is(e, http.ErrSchemeMismatch):
		return errors.New("it speaks plain HTTP; write http:// in its address")
	case strings.Contains(text, "tls: protocol version not supported"),
		strings.Contains(text, `malformed HTTP response "\x15\x01\x01`):
		return errors.New("a node with TLCP needs an https address and its SM2 CA in --cacert")
	case strings.Contains(text, "malformed HTTP"), errors.As(e, new(tls.RecordHeaderError)):
		return errors.New("this is not the HTTP port of a node; check the address")
	case errors.As(e, new(*net.DNSError)):
		return errors.New("the host's name cannot be resolved; check the address")
	case e.Timeout():
		return errors.New("no answer in time")
	case errors.Is(e, io.EOF), errors.Is(e, io.ErrUnexpectedEOF):
		return errors.New(
			"the connection was closed without an answer; check the address, and whether the node is running",
		)
	case errors.As(e, new(*os.SyscallError)):
		return innermost(e)
	}

	return e.Err
}

func innermost(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}

	return err
}

// remedy returns what to do about err, or nil.
func remedy(err error) error {
	alert, isAlert := errors.AsType[tlcp.Alert](err)
	network, _ := errors.AsType[*net.OpError](err)
	problem, _ := errors.AsType[*client.ProblemError](err)
	refusal, _ := trust.AsRefusal(err)
	file, _ := errors.AsType[*fs.PathError](err)
	text := err.Error()
	unexplained := file != nil && strings.HasSuffix(text, file.Error()) // otherwise the command has added a remedy
	switch {
	case isAlert && alert.IsInternalError():
		return errors.New("the server cannot use its keys: try another node, and check its key server")
	case errors.Is(err, tlcp.ErrOwnerMismatch):
		return errors.New("docs/formats/tlcp.md says which certificates form a pair")
	case errors.Is(err, tlcp.ErrHandshake):
		return errors.New("check --cacert, --tlcp-cert and the node's api.allow")
	case network != nil && network.Op == "dial" && network.Net != "unix" && !errors.As(err, new(*net.DNSError)):
		return errors.New(
			"is a node running there? `hutong use` shows the remembered addresses, and `hutong node run` starts a node",
		)
	case strings.Contains(text, "(401 ") && !strings.Contains(text, "(401 unauthorized)"):
		return errors.New("see docs/operate/assessment.md")
	case problem != nil && problem.Status == http.StatusUnauthorized,
		refusal != nil && refusal.Code == "unauthorized": // the response to a batch: see authority.Outcome
		return errors.New(
			"a new token works once the province's operator has run `hutong province publish`; a removed one never works again, so ask for another (`hutong province access add`)",
		)
	case unexplained && errors.Is(file, fs.ErrNotExist):
		return errors.New("check the path")
	case unexplained && errors.Is(file, fs.ErrExist):
		return errors.New("choose another name, or remove it first")
	case unexplained && errors.Is(file, fs.ErrPermission):
		return errors.New("run the command as the user who owns it")
	}

	return nil
}
