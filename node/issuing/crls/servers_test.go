package crls_test

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"golang.org/x/crypto/cryptobyte/asn1"

	"github.com/hutong-project/hutong/trust/encoding/der"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Attributes of RFC 4523.
const (
	completeAttribute  = "certificateRevocationList;binary"
	authorityAttribute = "authorityRevocationList"
	deltaAttribute     = "deltaRevocationList;binary"
)

// Result codes of RFC 4511.
const (
	ldapSuccess            = 0
	ldapSizeLimitExceeded  = 4
	ldapReferral           = 10
	ldapNoSuchObject       = 32
	ldapInsufficientAccess = 50
)

// serverSecret is a text that the fake servers send. No error may repeat it.
const serverSecret = "SECRET"

// ldapEntry returns a SearchResultEntry with one attribute.
func ldapEntry(dn, attribute string, values ...[]byte) []byte {
	const searchResultEntry asn1.Tag = 0x64
	attributes := der.Sequence(der.Sequence(der.OctetString([]byte(attribute)), der.Set(values...)))
	return der.Element(searchResultEntry, der.OctetString([]byte(dn)), attributes)
}

// ldapResponse returns the messages that answer the n-th request of a connection.
func ldapResponse(n, result int, entries ...[]byte) (messages []byte) {
	const searchResultDone asn1.Tag = 0x65
	done := der.Element(searchResultDone, der.Enum(result), der.OctetString(nil), der.OctetString([]byte(serverSecret)))
	for _, operation := range append(entries, done) {
		messages = append(messages, der.Sequence(der.Int(n), operation)...)
	}

	return messages
}

// serveResponses returns the host of a server that answers the requests of each connection with
// responses, in their order.
func serveResponses(t *testing.T, responses ...[]byte) string {
	listener := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	var serving sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		serving.Wait()
	})

	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}

			for _, response := range responses {
				_, _ = conn.Read(make([]byte, 4096))
				_, _ = conn.Write(response)
			}

			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	})

	return listener.Addr().String()
}

// serveEntries returns the address of dn in a directory that answers a search with entries.
func serveEntries(t *testing.T, dn string, entries ...[]byte) string {
	return "ldap://" + serveResponses(t, ldapResponse(1, ldapSuccess, entries...)) + "/" + dn
}

// serveBelowBase returns the address of a base without a CRL, with entries below it.
func serveBelowBase(t *testing.T, base string, entries ...[]byte) string {
	host := serveResponses(t, ldapResponse(1, ldapSuccess), ldapResponse(2, ldapSuccess, entries...))
	return "ldap://" + host + "/" + base
}

// A webServer serves files and redirects.
type webServer struct {
	url   string
	paths sync.Map // to http.Handler
}

func newWebServer(t *testing.T) *webServer {
	s := new(webServer)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler, found := s.paths.Load(r.URL.Path)
		if !found {
			http.NotFound(w, r)
			return
		}

		handler.(http.Handler).ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)

	s.url = server.URL
	return s
}

// serveFile serves content at a path, and returns its address.
func (s *webServer) serveFile(path string, content []byte) string {
	s.paths.Store(path, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(content) }))
	return s.url + path
}

// serveRedirects returns an address that leads to target after n redirects.
func (s *webServer) serveRedirects(path string, n int, target string) string {
	for range n {
		path += "x"
		s.paths.Store(path, http.RedirectHandler(target, http.StatusFound))
		target = s.url + path
	}

	return target
}
