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
	"github.com/hutong-project/hutong/trust/progress"
)

// checkRunningNode checks the running node and reports whether it responds. cfg may be nil.
func (r *Report) checkRunningNode(ctx context.Context, cfg *config.Config, opts Options) (responds bool) {
	nodeClient, err := NewNodeClient(cfg, opts.NodeAddress, opts.ClientConfig)
	if err != nil {
		return r.addRequestFailure(err)
	}
	defer nodeClient.Close()

	r.Examined = append(r.Examined, nodeClient.BaseURL())
	requestCtx, _, cancel := progress.WithTimeout(ctx, nodeTimeout)
	defer cancel()

	state, err := nodeClient.Node(requestCtx)
	if err != nil {
		return r.addRequestFailure(err)
	}

	if cfg != nil && (state.Node != cfg.Node || state.Province != cfg.ProvinceCode()) {
		r.addFinding(
			LevelProblem,
			"identity",
			fmt.Sprintf("node %s of %s responded, but the configuration is for node %s of %s",
				state.Node, state.Province, cfg.Node, cfg.Province),
			advice{
				whoOperator,
				"Check --node and api.listen, and make sure that this machine has the configuration of the right node.",
			},
		)
	}

	if baseURL, err := url.Parse(nodeClient.BaseURL()); cfg == nil && err == nil && baseURL.Scheme == "http" {
		r.checkPlainHTTP(baseURL.Hostname())
	}

	ready, readinessText, readyErr := nodeClient.Ready(requestCtx)
	metrics, metricsErr := nodeClient.FetchRaw(requestCtx, "/metrics")
	if readyErr != nil {
		r.addRequestFailure(readyErr)
	} else if metricsErr != nil {
		r.addRequestFailure(metricsErr)
	}

	firstNewFinding := len(r.Findings)
	if readyErr == nil && !ready {
		r.addReadinessFailures(readinessText)
	}

	if cfg != nil && (state.Leader == "" || len(state.Missing) > 0) {
		r.checkClusterPorts(ctx, cfg)
	}

	r.checkNodeState(&state, opts.Now)
	if state.Mirror != nil {
		adaptAdviceToMirror(r.Findings[firstNewFinding:], state.Mirror)
		r.checkMirrorSubjectKeys(state.Mirror)
	}

	r.checkTrialRoot(requestCtx, nodeClient)
	if crls, err := nodeClient.CRLs(requestCtx); err == nil {
		r.checkCRLs(crls)
	} else if ready && state.Mirror == nil { // only a node fetches CRLs
		r.addRequestFailure(err)
	}

	samples := parseMetrics(string(metrics))
	r.checkMetrics(samples, opts.Now)
	r.checkUsageRecordDelivery(&state, samples)
	return true
}

// NewNodeClient returns a client for address or, if that is empty, for api.listen. In the latter
// case, the client trusts the certificate that the configuration names.
func NewNodeClient(cfg *config.Config, address string, clientConfig connect.Config) (*client.Client, error) {
	if address != "" {
		return connect.NewClient(address, clientConfig)
	}

	host, port, _ := net.SplitHostPort(cfg.API.Listen)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}

	address = net.JoinHostPort(host, port)
	if cfg.API.TLCP != nil {
		return connectTLCP(cfg.API, address, clientConfig)
	}

	if cfg.API.TLS == nil {
		return connect.NewClient("http://"+address, clientConfig)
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

	clientConfig.CAFile = cfg.API.TLS.CertificateFile

	// The name in the certificate may belong to a load balancer.
	clientConfig.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}

	return connect.NewClient("https://"+net.JoinHostPort(host, port), clientConfig)
}

// connectTLCP prefers apiCfg.monitor, which needs neither the key server nor a client certificate.
func connectTLCP(apiCfg config.API, address string, clientConfig connect.Config) (*client.Client, error) {
	if apiCfg.Monitor != "" {
		return connect.NewClient("http://"+apiCfg.Monitor, clientConfig)
	}

	localPair, err := tlcpcert.ReadPair(apiCfg.TLCP.Certificate)
	if err != nil {
		return nil, err
	}

	return connect.NewTLCPClient("https://"+address, &tlcp.Config{VerifyPeer: func(p *tlcp.Peer) error {
		if p.SignCert.Digest() != localPair.SignCert.Digest() {
			return errors.New("the server does not use the certificate in tlcp-api.pem")
		}

		return nil
	}})
}

// addRequestFailure explains a failed request and reports whether a server responded.
func (r *Report) addRequestFailure(err error) (responds bool) {
	var certErr *tls.CertificateVerificationError
	var problem *client.ProblemError
	switch {
	case errors.As(err, &certErr):
		r.addFinding(LevelProblem, "https", err.Error(), advice{
			whoOperator,
			"Use the province's profile or specify the node's CA with --cacert, and connect with a host name that is in the node's certificate. If the certificate has expired, run `hutong province key rotate certificates` and install the bundles.",
		})
	case errors.Is(err, tlcp.ErrHandshake):
		r.addFinding(LevelProblem, "https", err.Error(), advice{
			whoOperator,
			"Check api.allow, the key server, --cacert and --tlcp-cert. If api.monitor is set, this command does not need TLCP.",
		})
	case errors.As(err, &problem) && problem.Status == http.StatusForbidden:
		r.addFinding(LevelProblem, "access", err.Error(), advice{
			whoOperator,
			"Add this machine's address to api.allow in settings.yaml, and run `hutong province publish` from an address that is allowed. If you have no such address, run `hutong province publish --settings-only --out FILE` and `hutong province pack`, install one node's bundle and restart that node.",
		})
	case problem != nil, errors.Is(err, client.ErrUnexpectedResponse), errors.Is(err, http.ErrSchemeMismatch):
		r.addFinding(LevelProblem, "response", err.Error(), advice{
			whoOperator,
			"Check the port and the choice of http or https. Use the same version of hutong as the node.",
		})
	default:
		r.addFinding(LevelProblem, "down", err.Error(), advice{
			whoOperator,
			"Check the address. Run `systemctl status hutong` and `journalctl -u hutong -n 50` on the node, and look up the exit code in docs/operate/runbook.md.",
		})
		return false
	}

	return true
}

// parseMetrics returns the samples of Prometheus text, keyed by their name with its labels.
func parseMetrics(text string) map[string]float64 {
	samples := map[string]float64{}
	for line := range strings.SplitSeq(text, "\n") {
		name, number, _ := strings.Cut(line, " ")
		if value, err := strconv.ParseFloat(number, 64); err == nil {
			samples[name] = value
		}
	}

	return samples
}

// checkMetrics checks the samples without labels. It skips a check whose metric is absent.
func (r *Report) checkMetrics(samples map[string]float64, now trust.Time) {
	r.checkUsageRecords(samples)
	if free, ok := samples["hutong_disk_free_bytes"]; ok {
		r.checkDiskSpace(free, samples["hutong_disk_size_bytes"])
	}

	openFiles := samples["process_open_fds"]
	maxFiles := samples["process_max_fds"]
	if maxFiles > 0 && openFiles > 0.8*maxFiles {
		r.addFinding(LevelWarning, "open-files",
			fmt.Sprintf("the node has %d files open, and the limit is %d", int64(openFiles), int64(maxFiles)),
			advice{whoAdministrator, "Raise LimitNOFILE with `systemctl edit hutong` and restart the node."})
	}

	if dueAt, ok := samples["hutong_backup_due_timestamp_seconds"]; ok && dueAt < float64(now) {
		r.addFinding(LevelWarning, "backup", "this node has no record of a cluster backup in the last two days",
			advice{whoOperator, "Run `hutong backup save` daily."})
	}
}

func firstCertificate(text []byte) (*x509.Certificate, error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			return x509.ParseCertificate(block.Bytes)
		}
	}

	return nil, errors.New("the file does not contain a certificate")
}
