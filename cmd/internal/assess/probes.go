package assess

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/assess/capture"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const (
	probeTimeout      = 5 * time.Second // for one connection
	tlcpAlertPrefix   = "\x15\x01\x01"  // content type and version of a record
	remedyEnableTLCP  = "hutong province set tlcp"
	remedyRestart     = "确认该端口属于本节点，并用当前配置重启节点"
	unreachablePrefix = "无法判断。节点及其密钥服务器须在运行，且 allow 须包含本机地址："
)

var errCertificateMismatch = errors.New("端口出示的证书与配置不符")

type listener struct {
	id, name, address  string
	tlcp               *config.TLCP
	requiresClientCert bool
	isBehindGateway    bool // the settings leave TLCP to a separate device
}

// listenersOf returns the node's listeners, starting with the API. It omits api.monitor, which
// never speaks TLCP; see checkMonitor.
func listenersOf(cfg *config.Config) []listener {
	api := cfg.API
	federation := cfg.Federation
	listeners := []listener{
		{"http/api", "接口", api.Listen, api.TLCP, api.RequireClientCertificate, len(api.TrustedProxies) > 0},
		{"nodes/cluster", "集群", cmp.Or(cfg.Cluster.Listen, cfg.LocalMember().Address), cfg.Cluster.TLCP, true, false},
		{"nodes/federation", "省际", federation.Listen, federation.TLCP, true, len(federation.Via) > 0},
	}
	if c := api.Console; c != nil {
		listeners = append(
			listeners,
			listener{"http/console", "控制台", c.Listen, c.TLCP, c.RequireClientCertificate, false},
		)
	}

	return listeners
}

func (l listener) dial(ctx context.Context) (net.Conn, error) {
	// An unspecified host means this machine.
	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", l.address)
	if err != nil {
		return nil, err
	}

	return conn, conn.SetDeadline(time.Now().Add(probeTimeout))
}

func (c *collector) checkListeners(ctx context.Context) {
	for _, l := range listenersOf(c.cfg) {
		if l.tlcp != nil {
			c.probeTLCP(ctx, l)
			l.checkRejectsProtocol(ctx, c.newCheck(l.id+"-tls", l.name+"端口拒绝 TLS", remedyRestart), sendTLSClientHello)
			l.checkRejectsProtocol(ctx, c.newCheck(l.id+"-plain", l.name+"端口拒绝明文", remedyRestart), sendPlainHTTP)
			continue
		}

		check := c.newCheck(l.id, l.name+"端口只使用 TLCP", remedyEnableTLCP)
		if reply, _ := l.probe(ctx, sendTLSClientHello); reply != "" && !l.isBehindGateway {
			check.recordObservation(false, "未配置 TLCP。%s 以%s应答", l.address, describeReplyProtocol(reply))
		} else if l.isBehindGateway {
			check.recordSkipped("节点自身未配置 TLCP，而是配置了网关。请出示网关的认证证书和网关外侧的抓包，并证明无法绕过网关")
		} else {
			check.recordSetting(false, "未配置 TLCP")
		}
	}
}

// checkMonitor declares a monitor that other machines can reach. Whether that is acceptable is for the
// assessor to decide.
func (c *collector) checkMonitor() {
	if c.cfg.API.IsMonitorExposed() {
		c.newCheck("http/monitor", "监控端口仅限本机访问", "").
			recordSkipped(exposedMonitorNote + "。请出示网络拓扑和防火墙规则，证明只有负载均衡器能访问该端口")
	}
}

const exposedMonitorNote = "监听所有地址：api.allow 内的其他机器可通过明文 HTTP 访问 /livez 和 /readyz，只能得知节点是否存活、是否就绪"

// clientConfigFor returns a client configuration that accepts only the listener's own certificate
// pair. The client presents the same pair if the listener requires a client certificate.
func (c *collector) clientConfigFor(l listener) (*tlcp.Config, error) {
	listenerPair, err := tlcpcert.ReadPair(l.tlcp.Certificate)
	if err != nil {
		return nil, err
	}

	clientConfig := &tlcp.Config{VerifyPeer: func(p *tlcp.Peer) error {
		return ifElse(
			p.SignCert.Digest() == listenerPair.SignCert.Digest() &&
				p.EncryptCert.Digest() == listenerPair.EncryptCert.Digest(),
			nil,
			errCertificateMismatch,
		)
	}}

	if l.requiresClientCert {
		loadKey := func(path string) (*sm2sig.PrivateKey, error) { return keyfile.LoadSM2(path, c.protector) }
		files, err := tlcpcert.Open(tlcpcert.Config{Paths: *l.tlcp, SettingName: l.id, LoadKey: loadKey})
		if err != nil {
			return nil, err
		}

		clientConfig.Identity = files.Identity
	}

	return clientConfig, nil
}

func (l listener) handshake(ctx context.Context, clientConfig *tlcp.Config, suite tlcp.Suite) error {
	tcpConn, err := l.dial(ctx)
	if err != nil {
		return err
	}

	conn := tlcp.Client(tcpConn, &tlcp.Config{
		Identity:   clientConfig.Identity,
		VerifyPeer: clientConfig.VerifyPeer,
		Suites:     []tlcp.Suite{suite},
	})
	defer conn.Close()

	return conn.HandshakeContext(ctx)
}

func (c *collector) probeTLCP(ctx context.Context, l listener) {
	check := c.newCheck(l.id, l.name+"端口完成 TLCP 握手", remedyRestart)
	clientConfig, err := c.clientConfigFor(l)
	if err != nil {
		check.recordSkipped(errorInChinese(err))
		return
	}

	err = l.handshake(ctx, clientConfig, tlcp.GCM)
	if err == nil {
		err = l.handshake(ctx, clientConfig, tlcp.CBC)
	}

	switch {
	case errors.Is(err, tlcp.ErrNotTLCP), errors.Is(err, errCertificateMismatch):
		check.recordObservation(false, "%s", errorInChinese(err))
		return
	case err != nil:
		check.recordSkipped(unreachablePrefix + errorInChinese(err))
		return
	}

	check.recordObservation(true, "地址 %s，版本 0x0101，套件 %s（%#x）和 %s（%#x），%s鉴别，双证书与配置一致",
		l.address, tlcp.GCM, uint16(tlcp.GCM), tlcp.CBC, uint16(tlcp.CBC), ifElse(l.requiresClientCert, "双向", "单向"))
	if !l.requiresClientCert {
		return
	}

	check = c.newCheck(l.id+"-anonymous", l.name+"端口拒绝没有证书的对端", remedyRestart)
	if err := l.handshake(ctx, &tlcp.Config{VerifyPeer: clientConfig.VerifyPeer}, tlcp.GCM); err == nil {
		check.recordObservation(false, "握手成功")
	} else if errors.As(err, new(tlcp.Alert)) {
		check.recordObservation(true, "%s", errorInChinese(err))
	} else {
		check.recordSkipped(unreachablePrefix + errorInChinese(err))
	}
}

// checkRejectsProtocol checks that the listener responds to send with a TLCP alert. Silence proves
// nothing, because an address filter or a rate limit also closes connections.
func (l listener) checkRejectsProtocol(ctx context.Context, check pendingCheck, send func(net.Conn)) {
	if reply, err := l.probe(ctx, send); err != nil {
		check.recordSkipped(unreachablePrefix + errorInChinese(err))
	} else {
		check.recordObservation(strings.HasPrefix(reply, tlcpAlertPrefix), "端口以%s应答（% x）",
			describeReplyProtocol(reply), reply)
	}
}

// probe connects, calls send and returns the first seven bytes of the response, which is the size
// of an alert.
func (l listener) probe(ctx context.Context, send func(net.Conn)) (string, error) {
	conn, err := l.dial(ctx)
	if err != nil {
		return "", err
	}
	defer conn.Close()

	send(conn)
	var prefix bytes.Buffer
	_, err = io.CopyN(&prefix, conn, 7)
	return prefix.String(), err
}

// A writeOnlyConn reads nothing, which leaves the response for another reader.
type writeOnlyConn struct{ net.Conn }

func (writeOnlyConn) Read([]byte) (int, error) { return 0, io.EOF }

// sendPlainHTTP sends a plaintext HTTP request. A write error shows up when the response is read.
func sendPlainHTTP(conn net.Conn) { _, _ = conn.Write([]byte("GET /livez HTTP/1.0\r\n\r\n")) }

func sendTLSClientHello(conn net.Conn) {
	_ = tls.Client(writeOnlyConn{conn}, &tls.Config{ServerName: "localhost", MinVersion: tls.VersionTLS10}).Handshake()
}

func describeReplyProtocol(reply string) string {
	for prefix, name := range map[string]string{
		tlcpAlertPrefix: " TLCP 报警",
		"\x16\x03":      " TLS 握手",
		"\x15\x03":      " TLS 报警",
		"HTTP/":         "明文 HTTP ",
		"\x13/multi":    " libp2p 协商",
	} {
		if strings.HasPrefix(reply, prefix) {
			return name
		}
	}

	return "其他协议"
}

// checkOutgoingConnections checks the settings of the node's HTTP clients. It does not contact any
// other system.
func (c *collector) checkOutgoingConnections() {
	for i, s := range c.cfg.Stores {
		setting := config.StoreTLCPName(i)
		isSet := s.TLCP != nil
		c.newCheck("http/"+setting, "经 TLCP 访问证照库",
			"设置 "+setting).recordSetting(isSet, "%s设置 %s", ifElse(isSet, "已", "未"), setting)
	}
}

func (c *collector) checkCapture(ctx context.Context, file string) error {
	check := c.newCheck("capture/suites", "抓包中的握手均为 TLCP 和 SM2、SM3、SM4 套件", "查明这些端口的用途。属于节点的端口："+remedyEnableTLCP)
	if file == "" {
		check.recordSkipped("未提供 --capture")
		return nil
	}

	var nodeCertDigests []trust.Digest
	for _, l := range listenersOf(c.cfg) {
		if l.tlcp == nil {
			continue
		}

		if pair, err := tlcpcert.ReadPair(l.tlcp.Certificate); err == nil { // checkCertificates reports the error
			nodeCertDigests = append(nodeCertDigests, pair.SignCert.Digest())
		}
	}

	summary, err := capture.Read(ctx, file, nodeCertDigests)
	if err == nil {
		c.report.Capture = summary
		c.recordCaptureResult(check, summary.Groups)
	}

	return err
}

func (c *collector) recordCaptureResult(check pendingCheck, groups []capture.ConnectionGroup) {
	var tlcpCount, nodeCertCount, unknownCount int
	var noncompliantPorts []int
	for _, g := range groups {
		switch {
		case g.Protocol == capture.Refused:
		case g.Protocol == capture.Unknown:
			unknownCount += g.Connections
		case g.Protocol == capture.TLCP && strings.HasSuffix(displayLabels[g.Suite], "_SM3"):
			tlcpCount += g.Connections
			nodeCertCount += g.Own
		default:
			noncompliantPorts = append(noncompliantPorts, g.Port)
		}
	}

	switch {
	case len(noncompliantPorts) > 0:
		check.recordObservation(false, "端口 %v 上有其他协议或套件", slices.Compact(noncompliantPorts))
	case nodeCertCount == 0:
		check.recordSkipped("抓包中没有带本节点证书的握手。请先开始抓包，再重启节点")
	default:
		check.recordObservation(true, "共 %d 个 TLCP 连接，其中 %d 个带本节点的证书", tlcpCount, nodeCertCount)
	}

	if unknownCount > 0 {
		c.newCheck("capture/incomplete", "抓包中的每个连接都可判断",
			"").recordSkipped(fmt.Sprintf("有 %d 个连接缺少开头或服务端的应答", unknownCount))
	}
}
