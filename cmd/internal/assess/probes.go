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
	probeTimeout = 5 * time.Second // for one connection
	tlcpAlert    = "\x15\x01\x01"  // content type and version of a record
	enableTLCP   = "hutong province set tlcp"
	restart      = "确认该端口属于本节点，并用当前配置重启节点"
	notReached   = "无法判断。节点及其密钥服务器须在运行，且 allow 须包含本机地址："
)

var errOtherCertificate = errors.New("端口出示的证书与配置不符")

type listener struct {
	id, name, address string
	tlcp              *config.TLCP
	mutual            bool // clients need a certificate
	gateway           bool // the settings leave TLCP to another device
}

// listenersOf returns the API first. It omits api.monitor, which cannot leave the machine.
func listenersOf(cfg *config.Config) []listener {
	api := cfg.API
	f := cfg.Federation
	all := []listener{
		{"http/api", "接口", api.Listen, api.TLCP, api.RequireClientCertificate, len(api.TrustedProxies) > 0},
		{"nodes/cluster", "集群", cmp.Or(cfg.Cluster.Listen, cfg.Self().Address), cfg.Cluster.TLCP, true, false},
		{"nodes/federation", "省际", f.Listen, f.TLCP, true, len(f.Via) > 0},
	}
	if c := api.Console; c != nil {
		all = append(all, listener{"http/console", "控制台", c.Listen, c.TLCP, c.RequireClientCertificate, false})
	}

	return all
}

func (l listener) dial(ctx context.Context) (net.Conn, error) {
	// an unspecified host means this machine
	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", l.address)
	if err != nil {
		return nil, err
	}

	return conn, conn.SetDeadline(time.Now().Add(probeTimeout))
}

func (c *collector) listeners(ctx context.Context) {
	for _, l := range listenersOf(c.cfg) {
		if l.tlcp != nil {
			c.probeTLCP(ctx, l)
			l.refuses(ctx, c.check(l.id+"-tls", l.name+"端口拒绝 TLS", restart), sendTLS)
			l.refuses(ctx, c.check(l.id+"-plain", l.name+"端口拒绝明文", restart), sendPlain)
			continue
		}

		p := c.check(l.id, l.name+"端口只使用 TLCP", enableTLCP)
		if reply, _ := l.reply(ctx, sendTLS); reply != "" && !l.gateway {
			p.observed(false, "未配置 TLCP。%s 以%s应答", l.address, protocolOf(reply))
		} else if l.gateway {
			p.skipped("节点自身未配置 TLCP，而是配置了网关。请出示网关的认证证书和网关外侧的抓包，并证明无法绕过网关")
		} else {
			p.setting(false, "未配置 TLCP")
		}
	}
}

// clientOf returns a client that accepts only the listener's own pair. It shows that pair if the
// listener requires one.
func (c *collector) clientOf(l listener) (*tlcp.Config, error) {
	own, err := tlcpcert.ReadPair(l.tlcp.Certificate)
	if err != nil {
		return nil, err
	}

	client := &tlcp.Config{VerifyPeer: func(p *tlcp.Peer) error {
		return pick(
			p.SignCert.Digest() == own.SignCert.Digest() && p.EncryptCert.Digest() == own.EncryptCert.Digest(),
			nil,
			errOtherCertificate,
		)
	}}

	if l.mutual {
		load := func(path string) (*sm2sig.PrivateKey, error) { return keyfile.LoadSM2(path, c.protector) }
		files, err := tlcpcert.Open(tlcpcert.Config{Paths: *l.tlcp, SettingName: l.id, LoadKey: load})
		if err != nil {
			return nil, err
		}

		client.Identity = files.Identity
	}

	return client, nil
}

func (l listener) handshake(ctx context.Context, client *tlcp.Config, suite tlcp.Suite) error {
	raw, err := l.dial(ctx)
	if err != nil {
		return err
	}

	conn := tlcp.Client(raw, &tlcp.Config{
		Identity:   client.Identity,
		VerifyPeer: client.VerifyPeer,
		Suites:     []tlcp.Suite{suite},
	})
	defer conn.Close()

	return conn.HandshakeContext(ctx)
}

func (c *collector) probeTLCP(ctx context.Context, l listener) {
	p := c.check(l.id, l.name+"端口完成 TLCP 握手", restart)
	client, err := c.clientOf(l)
	if err != nil {
		p.skipped(say(err))
		return
	}

	err = l.handshake(ctx, client, tlcp.GCM)
	if err == nil {
		err = l.handshake(ctx, client, tlcp.CBC)
	}

	switch {
	case errors.Is(err, tlcp.ErrNotTLCP), errors.Is(err, errOtherCertificate):
		p.observed(false, "%s", say(err))
		return
	case err != nil:
		p.skipped(notReached + say(err))
		return
	}

	p.observed(true, "地址 %s，版本 0x0101，套件 %s（%#x）和 %s（%#x），%s鉴别，双证书与配置一致",
		l.address, tlcp.GCM, uint16(tlcp.GCM), tlcp.CBC, uint16(tlcp.CBC), pick(l.mutual, "双向", "单向"))
	if !l.mutual {
		return
	}

	p = c.check(l.id+"-anonymous", l.name+"端口拒绝没有证书的对端", restart)
	if err := l.handshake(ctx, &tlcp.Config{VerifyPeer: client.VerifyPeer}, tlcp.GCM); err == nil {
		p.observed(false, "握手成功")
	} else if errors.As(err, new(tlcp.Alert)) {
		p.observed(true, "%s", say(err))
	} else {
		p.skipped(notReached + say(err))
	}
}

// refuses requires a TLCP alert. Silence proves nothing, because an address filter or a rate limit
// also closes connections.
func (l listener) refuses(ctx context.Context, p pending, send func(net.Conn)) {
	if reply, err := l.reply(ctx, send); err != nil {
		p.skipped(notReached + say(err))
	} else {
		p.observed(strings.HasPrefix(reply, tlcpAlert), "端口以%s应答（% x）", protocolOf(reply), reply)
	}
}

// reply returns the first seven bytes of the response, which is the size of an alert.
func (l listener) reply(ctx context.Context, send func(net.Conn)) (string, error) {
	conn, err := l.dial(ctx)
	if err != nil {
		return "", err
	}
	defer conn.Close()

	send(conn)
	var first bytes.Buffer
	_, err = io.CopyN(&first, conn, 7)
	return first.String(), err
}

// writeOnly leaves the response to another reader.
type writeOnly struct{ net.Conn }

func (writeOnly) Read([]byte) (int, error) { return 0, io.EOF }

// A failure to send shows in the reply.
func sendPlain(conn net.Conn) { _, _ = conn.Write([]byte("GET /livez HTTP/1.0\r\n\r\n")) }

func sendTLS(conn net.Conn) {
	_ = tls.Client(writeOnly{conn}, &tls.Config{ServerName: "localhost", MinVersion: tls.VersionTLS10}).Handshake()
}

func protocolOf(reply string) string {
	for prefix, name := range map[string]string{
		tlcpAlert:    " TLCP 报警",
		"\x16\x03":   " TLS 握手",
		"\x15\x03":   " TLS 报警",
		"HTTP/":      "明文 HTTP ",
		"\x13/multi": " libp2p 协商",
	} {
		if strings.HasPrefix(reply, prefix) {
			return name
		}
	}

	return "其他协议"
}

// outgoing reads the settings of the node's HTTP clients. It calls no other system.
func (c *collector) outgoing() {
	for i, s := range c.cfg.Stores {
		setting := config.StoreTLCPName(i)
		set := s.TLCP != nil
		c.check(
			"http/"+setting,
			"经 TLCP 访问证照库",
			"设置 "+setting,
		).setting(set, "%s设置 %s", pick(set, "已", "未"), setting)
	}
}

func (c *collector) capture(ctx context.Context, file string) error {
	p := c.check(
		"capture/suites",
		"抓包中的握手均为 TLCP 和 SM2、SM3、SM4 套件",
		"查明这些端口的用途。属于节点的端口："+enableTLCP,
	)
	if file == "" {
		p.skipped("未提供 --capture")
		return nil
	}

	var own []trust.Digest
	for _, l := range listenersOf(c.cfg) {
		if l.tlcp == nil {
			continue
		}

		if pair, err := tlcpcert.ReadPair(l.tlcp.Certificate); err == nil { // certificates reports the error
			own = append(own, pair.SignCert.Digest())
		}
	}

	s, err := capture.Read(ctx, file, own)
	if err == nil {
		c.report.Capture = s
		c.judgeCapture(p, s.Groups)
	}

	return err
}

func (c *collector) judgeCapture(p pending, groups []capture.Group) {
	var good, own, unknown int
	var ports []int
	for _, g := range groups {
		switch {
		case g.Protocol == capture.Refused:
		case g.Protocol == capture.Unknown:
			unknown += g.Connections
		case g.Protocol == capture.TLCP && strings.HasSuffix(labels[g.Suite], "_SM3"):
			good = good + g.Connections
			own = own + g.Own
		default:
			ports = append(ports, g.Port)
		}
	}

	switch {
	case len(ports) > 0:
		p.observed(false, "端口 %v 上有其他协议或套件", slices.Compact(ports))
	case own == 0:
		p.skipped("抓包中没有带本节点证书的握手。请先开始抓包，再重启节点")
	default:
		p.observed(true, "共 %d 个 TLCP 连接，其中 %d 个带本节点的证书", good, own)
	}

	if unknown > 0 {
		c.check(
			"capture/incomplete",
			"抓包中的每个连接都可判断",
			"",
		).skipped(fmt.Sprintf("有 %d 个连接缺少开头或服务端的应答", unknown))
	}
}
