package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/tasks"
	"github.com/hutong-project/hutong/trust/progress"
	"github.com/hutong-project/hutong/trust/registry/national"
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

	var servedCertificate atomic.Pointer[expiry.Deadline]
	state, err := nodeClient.Node(traceServedCertificate(requestCtx, &servedCertificate))
	if err != nil {
		return r.addRequestFailure(err)
	}

	r.States = append(r.States, state)
	r.checkServedCertificate(servedCertificate.Load(), state.Deadlines, opts.Now)
	if cfg != nil && (state.Node != cfg.Node || state.Province != cfg.ProvinceCode()) {
		r.addFinding(
			tasks.LevelProblem,
			"identity",
			fmt.Sprintf("node %s of %s responded, but the configuration is for node %s of %s",
				state.Node, state.Province, cfg.Node, cfg.Province),
			advice{
				tasks.WhoOperator,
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

	facts := &tasks.NodeFacts{State: state, Metrics: tasks.ParseMetrics(string(metrics))}
	if readyErr == nil && !ready {
		facts.Unready = cmp.Or(readinessText, "not ready")
	}

	if cfg != nil && (state.Leader == "" || len(state.Missing) > 0) {
		r.checkClusterPorts(ctx, cfg)
	}

	facts.HasTrialRoot = hasTrialRoot(requestCtx, nodeClient)
	facts.CRLs, err = nodeClient.CRLs(requestCtx)
	if err != nil && ready && state.Mirror == nil { // only a node fetches CRLs
		r.addRequestFailure(err)
	}

	r.RecordDays = int64(facts.Metrics["hutong_use_records_capacity_days"])
	r.addTasks(tasks.ForNode(facts, opts.Now))
	if state.Mirror == nil {
		r.checkEnrolment(requestCtx, nodeClient)
	}

	return true
}

// hasTrialRoot is false for a node without a national list, which other checks report.
func hasTrialRoot(ctx context.Context, nodeClient *client.Client) bool {
	raw, err := nodeClient.FetchRaw(ctx, "/v1/national-list")
	if err != nil {
		return false
	}

	nationalList, err := national.ReadTrusted(raw)
	return err == nil && nationalList.HasTrialRoot()
}

// checkEnrolment adds the tasks that only the node can derive.
func (r *Report) checkEnrolment(ctx context.Context, nodeClient *client.Client) {
	taskList, err := nodeClient.EnrolmentTasks(ctx)
	if err != nil {
		r.Findings = append(r.Findings,
			tasks.Unknown("expiring seals and refused licences are unknown (no response)"))
		return
	}

	for _, action := range taskList.Tasks {
		r.Findings = append(r.Findings, tasks.FromAction(action))
	}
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

	leaf, err := userfile.Parse(cfg.API.TLS.CertificateFile, userfile.MaxSmallBytes, firstCertificate)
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
		return connect.NewClient("http://"+apiCfg.LocalMonitorAddress(), clientConfig)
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
		r.addFinding(tasks.LevelProblem, "https", err.Error(), advice{
			tasks.WhoOperator,
			"Use the province's profile or specify the node's CA with --cacert, and connect with a host name that is in the node's certificate. If the certificate has expired, run `hutong province key rotate certificates` and install the bundles.",
		})
	case errors.Is(err, tlcp.ErrHandshake):
		r.addFinding(tasks.LevelProblem, "https", err.Error(), advice{
			tasks.WhoOperator,
			"Check api.allow, the key server, --cacert and --tlcp-cert. If api.monitor is set, this command does not need TLCP.",
		})
	case errors.As(err, &problem) && problem.Status == http.StatusForbidden:
		r.addFinding(tasks.LevelProblem, "access", err.Error(), advice{
			tasks.WhoOperator,
			"Add this machine's address to api.allow in settings.yaml, and run `hutong province publish` from an address that is allowed. If you have no such address, run `hutong province publish --settings-only --out FILE` and `hutong province pack`, install one node's bundle and restart that node.",
		})
	case problem != nil, errors.Is(err, client.ErrUnexpectedResponse), errors.Is(err, http.ErrSchemeMismatch):
		r.addFinding(tasks.LevelProblem, "response", err.Error(), advice{
			tasks.WhoOperator,
			"Check the port and the choice of http or https. Use the same version of hutong as the node.",
		})
	default:
		r.addFinding(tasks.LevelProblem, "down", err.Error(), advice{
			tasks.WhoOperator,
			"Check the address. Run `systemctl status hutong` and `journalctl -u hutong -n 50` on the node, and look up the exit code in docs/operate/runbook.md.",
		})
		return false
	}

	return true
}

func firstCertificate(text []byte) (*x509.Certificate, error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			return x509.ParseCertificate(block.Bytes)
		}
	}

	return nil, errors.New("the file does not contain a certificate")
}
