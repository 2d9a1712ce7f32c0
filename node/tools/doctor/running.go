package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust"
)

// running checks the running node and reports whether it responds. cfg may be nil.
func (r *Report) running(ctx context.Context, cfg *config.Config, o Options) (responds bool) {
	n, err := Connect(cfg, o.Node, o.Client)
	if err != nil {
		return r.unreachable(err)
	}
	defer n.Close()

	r.Examined = append(r.Examined, n.BaseURL())
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	state, err := n.Node(limited)
	if err != nil {
		return r.unreachable(err)
	}

	if cfg != nil && (state.Node != cfg.Node || state.Province != cfg.ProvinceCode()) {
		r.add(
			Problem,
			"identity",
			fmt.Sprintf("node %s of %s responds, but the configuration is for node %s of %s",
				state.Node, state.Province, cfg.Node, cfg.Province),
			advice{operator, "Check --node and api.listen, and that this machine has its own node's configuration."},
		)
	}

	if at, err := url.Parse(n.BaseURL()); cfg == nil && err == nil && at.Scheme == "http" {
		r.plainHTTP(at.Hostname())
	}

	ready, checks, readyErr := n.Ready(limited)
	metrics, metricsErr := n.Raw(limited, "/metrics")
	if readyErr != nil {
		r.unreachable(readyErr)
	} else if metricsErr != nil {
		r.unreachable(metricsErr)
	}

	first := len(r.Findings)
	if readyErr == nil && !ready {
		r.notReady(checks)
	}

	if cfg != nil && (state.Leader == "" || len(state.Missing) > 0) {
		r.members(ctx, cfg)
	}

	r.state(&state, o.Now)
	if state.Mirror != nil {
		adviseMirror(r.Findings[first:], state.Mirror)
		r.mirrorKeys(state.Mirror)
	}

	r.roots(limited, n)
	if crls, err := n.CRLs(limited); err == nil {
		r.crls(crls)
	} else if ready && state.Mirror == nil { // only a node fetches CRLs
		r.unreachable(err)
	}

	samples := parseMetrics(string(metrics))
	r.metrics(samples, o.Now)
	r.checkDelivery(&state, samples)
	return true
}

// Connect returns a client for address, or else for api.listen. There it trusts the certificate
// that the configuration names.
func Connect(cfg *config.Config, address string, with connect.Config) (*client.Client, error) {
	if address != "" {
		return connect.Open(address, with)
	}

	host, port, _ := net.SplitHostPort(cfg.API.Listen)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}

	address = net.JoinHostPort(host, port)
	if cfg.API.TLCP != nil {
		return connectTLCP(cfg.API, address, with)
	}

	if cfg.API.TLS == nil {
		return connect.Open("http://"+address, with)
	}

	leaf, err := keydir.ParseFile(cfg.API.TLS.CertificateFile, firstCertificate)
	if err != nil {
		return nil, err
	}

	if len(leaf.DNSNames) > 0 {
		host = strings.Replace(leaf.DNSNames[0], "*", "node", 1)
	} else if len(leaf.IPAddresses) > 0 {
		host = leaf.IPAddresses[0].String()
	}

	with.CAFile = cfg.API.TLS.CertificateFile

	// the name may belong to a load balancer
	with.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}

	return connect.Open("https://"+net.JoinHostPort(host, port), with)
}

// connectTLCP prefers api.monitor, which needs neither the key server nor a client certificate.
func connectTLCP(api config.API, address string, with connect.Config) (*client.Client, error) {
	if api.Monitor != "" {
		return connect.Open("http://"+api.Monitor, with)
	}

	own, err := tlcpcert.ReadPair(api.TLCP.Certificate)
	if err != nil {
		return nil, err
	}

	return connect.NewTLCPClient("https://"+address, &tlcp.Config{VerifyPeer: func(p *tlcp.Peer) error {
		if p.SignCert.Digest() != own.SignCert.Digest() {
			return errors.New("the server does not use the certificate in tlcp-api.pem")
		}

		return nil
	}})
}

// unreachable explains a failed request and reports whether a server responded.
func (r *Report) unreachable(err error) (responds bool) {
	var certificate *tls.CertificateVerificationError
	var problem *client.ProblemError
	switch {
	case errors.As(err, &certificate):
		r.add(Problem, "https", err.Error(), advice{
			operator,
			"Use the province's profile, or name the node's CA in --cacert, and use a name in its certificate. If that has expired, run `hutong province key rotate certificates` and install the bundles.",
		})
	case errors.Is(err, tlcp.ErrHandshake):
		r.add(Problem, "https", err.Error(), advice{
			operator,
			"Check api.allow, the key server, --cacert and --tlcp-cert. With api.monitor, this command needs no TLCP.",
		})
	case errors.As(err, &problem) && problem.Status == http.StatusForbidden:
		r.add(Problem, "access", err.Error(), advice{
			operator,
			"Add this machine's address to api.allow in settings.yaml, and run `hutong province publish` from an address that is allowed. If you have none, run `hutong province publish --settings-only --out FILE` and `hutong province pack`, install one node's bundle and restart that node.",
		})
	case problem != nil, errors.Is(err, client.ErrResponse), errors.Is(err, http.ErrSchemeMismatch):
		r.add(Problem, "response", err.Error(), advice{
			operator,
			"Check the port and the choice of http or https. Use the same version of hutong as the node.",
		})
	default:
		r.add(Problem, "down", err.Error(), advice{
			operator,
			"Check the address. Run `systemctl status hutong` and `journalctl -u hutong -n 50` on the node, and look up the exit code in docs/operate/runbook.md.",
		})
		return false
	}

	return true
}

// parseMetrics returns the samples of Prometheus text, keyed by their name with its labels.
func parseMetrics(text string) map[string]float64 {
	m := map[string]float64{}
	for line := range strings.SplitSeq(text, "\n") {
		name, number, _ := strings.Cut(line, " ")
		if value, err := strconv.ParseFloat(number, 64); err == nil {
			m[name] = value
		}
	}

	return m
}

// metrics checks the samples without labels. It skips a check whose metric is absent.
func (r *Report) metrics(m map[string]float64, now trust.Time) {
	r.records(m)
	if free, ok := m["hutong_disk_free_bytes"]; ok {
		r.disk(free, m["hutong_disk_size_bytes"])
	}

	open := m["process_open_fds"]
	limit := m["process_max_fds"]
	if limit > 0 && open > 0.8*limit {
		r.add(Warning, "open-files", fmt.Sprintf("the node has %d of at most %d files open", int64(open), int64(limit)),
			advice{administrator, "Raise LimitNOFILE with `systemctl edit hutong` and restart the node."})
	}

	if due, ok := m["hutong_backup_due_timestamp_seconds"]; ok && due < float64(now) {
		r.add(Warning, "backup", "this node knows of no backup of the cluster within the last two days",
			advice{operator, "Run `hutong backup save` daily."})
	}
}

func firstCertificate(text []byte) (*x509.Certificate, error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			return x509.ParseCertificate(block.Bytes)
		}
	}

	return nil, errors.New("the file has no certificate")
}
