package assess

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

const useDevice = "采购经认证的密码机，运行 hutong keys init --dir DIR --library FILE，再更换密钥"

func (c *collector) keys() {
	if c.cfg.IsPassphraseNearKeys() {
		c.check(
			"keys/passphrase",
			"口令不与密钥放在一起",
			"hutong node install BUNDLE",
		).setting(false, "设置 keys.passphraseFile 指向密钥旁的明文文件")
	}

	var outside, unread []string
	for _, f := range server.SecretFiles(c.cfg) {
		key := Key{File: filepath.Base(f.Path), Protection: f.Protection}
		content, _ := keyfile.Read(f.Path)
		if held, err := keyclient.ParseFile(content); err == nil {
			key.ID = held.ID
			key.Role = held.Role
		} else {
			outside = append(outside, key.File)
		}

		c.report.Keys = append(c.report.Keys, key)
	}

	for _, path := range c.cfg.FilePathFields() { // SecretFiles omits a file that is missing or exposed
		content, err := os.ReadFile(*path)
		secret := keyfile.ProtectionOf(content) != keyfile.Unencrypted || slices.Contains(c.cfg.ExternalSecretFiles(), *path)
		if err == nil && secret {
			_, err = keyfile.Read(*path)
		}

		if err != nil {
			unread = append(unread, say(err))
		}
	}

	switch p := c.check("keys/held", "节点的密钥均由密钥服务器保护", "hutong keys import --key-server SOCKET DIR"); {
	case len(outside) > 0:
		p.observed(false, "未受其保护：%s", strings.Join(outside, "、"))
	case len(unread) > 0:
		p.skipped(strings.Join(unread, "；"))
	default:
		p.observed(true, "读取 %d 个密钥文件，均为密钥服务器的格式", len(c.report.Keys))
	}

	c.check("keys/offline", "离线密钥的生命周期有记录", "").manual(
		"清单、CA 和配置密钥应保存在节点之外。请在其所在机器运行 hutong keys report",
	)
	c.register()
}

func (c *collector) register() {
	device := c.check("device/keys", "节点的 SM2 私钥在密码设备内", useDevice)
	if c.protector.KeyServer == nil {
		device.setting(false, "没有使用密钥服务器，私钥在节点进程内")
		return
	}

	record := c.check("keys/record", "密钥使用日志的 HMAC-SM3 链完好", incident)
	r, err := c.protector.KeyServer.Report()
	if err != nil {
		device.skipped(say(err))
		record.skipped(say(err))
		return
	}

	record.observed(r.UsageLog.Problem == "", "密钥服务器验证了自 %s 起的 %d 行，末行校验值 %s %s",
		i18n.ZH.Time(r.UsageLog.Since), r.UsageLog.Lines, r.UsageLog.Last, r.UsageLog.Problem)
	c.check("keys/roles", "节点不能使用离线密钥", "hutong keys serve --dir DIR --socket SOCKET --roles node").
		observed(!slices.ContainsFunc(r.Roles, keyclient.Role.IsOffline), "密钥服务器提供的角色：%v", r.Roles)
	keys := c.report.Keys
	for _, k := range r.Keys {
		i := slices.IndexFunc(keys, func(own Key) bool { return own.ID == k.ID })
		if i < 0 {
			i = len(keys)
			keys = append(keys, Key{})
		}

		keys[i] = Key{
			keys[i].File, keyfile.ByKeyServer, k.ID, k.Role, k.Origin.Made, k.Origin.Imported, k.Origin.Index,
			k.Uses, k.Failures, k.LastUsed, k.Destroyed,
		}
	}

	c.report.Keys = keys
	judgeDevice(device, r.Device, keys)
}

func judgeDevice(p pending, device string, keys []Key) {
	used := slices.DeleteFunc(slices.Clone(keys), func(k Key) bool { return k.File == "" || k.Role.IsSecret() })
	switch {
	case device == "":
		p.observed(false, "密钥服务器以软件运算，没有连接密码设备")
	case slices.ContainsFunc(used, func(k Key) bool { return k.Role == "" || (!k.Made.IsZero() && k.Index == 0) }):
		p.observed(false, "已连接 %s，但部分密钥仍以软件运算，见密钥表", device)
	case len(used) == 0 || slices.ContainsFunc(used, func(k Key) bool { return k.Made.IsZero() }):
		p.skipped("已连接 " + device + "，但部分密钥尚未登记，见密钥表")
	default:
		p.observed(true, "设备自报为 %s，%d 个密钥有设备索引。未核实设备的认证证书", device, len(used))
	}
}

func unnamed(place string, c *certs.Certificate) Certificate {
	use := pick(c.IsCA, "CA", pick(c.KeyUsagePresent && c.KeyUsage&certs.DigitalSignature == 0, "加密", "签名"))
	return Certificate{
		Place:     place,
		Algorithm: pick(c.KeyType() == "?", "其他", c.KeyType()),
		Use:       use,
		NotBefore: c.NotBefore,
		NotAfter:  c.NotAfter,
		Digest:    c.Digest(),
	}
}

func (c *collector) describe(place string, all []*certs.Certificate) {
	for _, one := range all {
		d := unnamed(place, one)
		d.Subject = one.SubjectText
		d.Issuer = one.IssuerText
		d.Serial = one.SerialText
		c.report.Certificates = append(c.report.Certificates, d)
	}
}

// certificates lists and checks the certificates of the channels.
func (c *collector) certificates() {
	files := c.cfg.CAFiles()
	for _, l := range listenersOf(c.cfg) {
		if l.tlcp != nil {
			files = append(files, l.tlcp.Certificate)
		}
	}

	for _, s := range c.cfg.HTTPOverTLCP() {
		files = append(files, s.Certificate)
	}

	if t := c.cfg.Cluster.TLS; t != nil {
		files = append(files, t.CertificateFile)
	}

	if t := c.cfg.API.TLS; t != nil {
		files = append(files, t.CertificateFile)
	}

	files = slices.DeleteFunc(files, func(file string) bool { return file == "" })
	slices.Sort(files)
	for _, file := range slices.Compact(files) {
		all, err := tlcpcert.ReadCertificates(file)
		name := filepath.Base(file)
		foreign := slices.ContainsFunc(all, func(one *certs.Certificate) bool { return one.SM2Key() == nil })
		p := c.check(
			"certificates/"+name,
			"证书 "+name+" 使用 SM2 且在有效期内",
			pick(foreign, enableTLCP, "hutong province key rotate certificates"),
		)
		if err != nil {
			p.skipped(say(err))
			continue
		}

		c.describe(name, all)
		_, inForce := certs.AllInForce(all, c.report.Time)
		p.observed(
			inForce && !foreign,
			"共 %d 张，%s，%s",
			len(all),
			pick(foreign, "有非 SM2 公钥", "均为 SM2 公钥"),
			pick(inForce, "均在有效期内", "有的不在有效期内"),
		)
	}
}
