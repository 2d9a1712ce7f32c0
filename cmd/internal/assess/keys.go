package assess

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/tlcpcert"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/trust/crypto/certs"
)

const remedyUseDevice = "采购经认证的密码机，运行 hutong keys init --dir DIR --library FILE，再更换密钥"

func (c *collector) checkKeys() {
	if c.cfg.IsPassphraseNearKeys() {
		c.newCheck("keys/passphrase", "口令不与密钥放在一起",
			"hutong node install BUNDLE").recordSetting(false, "设置 keys.passphraseFile 指向密钥旁的明文文件")
	}

	var unprotectedFiles, readErrors []string
	for _, f := range server.SecretFiles(c.cfg) {
		key := Key{File: filepath.Base(f.Path), Protection: f.Protection}
		content, _ := keyfile.Read(f.Path)
		if serverKey, err := keyclient.ParseWrappedKey(content); err == nil {
			key.ID = serverKey.ID
			key.Role = serverKey.Role
		} else {
			unprotectedFiles = append(unprotectedFiles, key.File)
		}

		c.report.Keys = append(c.report.Keys, key)
	}

	for _, path := range c.cfg.FilePathFields() { // SecretFiles omits a file that is missing or exposed
		content, err := userfile.Read(*path, userfile.MaxSmallBytes)
		isSecret := keyfile.ProtectionOf(content) != keyfile.Unencrypted ||
			slices.Contains(c.cfg.ExternalSecretFiles(), *path)
		if err == nil && isSecret {
			_, err = keyfile.Read(*path)
		}

		if err != nil {
			readErrors = append(readErrors, errorInChinese(err))
		}
	}

	switch check := c.newCheck("keys/held", "节点的密钥均由密钥服务器保护", "hutong keys import --key-server SOCKET DIR"); {
	case len(unprotectedFiles) > 0:
		check.recordObservation(false, "未受其保护：%s", strings.Join(unprotectedFiles, "、"))
	case len(readErrors) > 0:
		check.recordSkipped(strings.Join(readErrors, "；"))
	default:
		check.recordObservation(true, "读取 %d 个密钥文件，均为密钥服务器的格式", len(c.report.Keys))
	}

	c.newCheck("keys/offline", "离线密钥的生命周期有记录", "").recordManual("清单、CA 和配置密钥应保存在节点之外。请在其所在机器运行 hutong keys report")
	c.checkKeyServer()
}

func (c *collector) checkKeyServer() {
	deviceCheck := c.newCheck("device/keys", "节点的 SM2 私钥在密码设备内", remedyUseDevice)
	if c.protector.KeyServer == nil {
		deviceCheck.recordSetting(false, "没有使用密钥服务器，私钥在节点进程内")
		return
	}

	usageLogCheck := c.newCheck("keys/record", "密钥使用日志的 HMAC-SM3 链完好", remedyIncident)
	keyServerReport, err := c.protector.KeyServer.Report()
	if err != nil {
		deviceCheck.recordSkipped(errorInChinese(err))
		usageLogCheck.recordSkipped(errorInChinese(err))
		return
	}

	usageLogCheck.recordObservation(
		keyServerReport.UsageLog.Problem == "",
		"密钥服务器验证了自 %s 起的 %d 行，末行校验值 %s %s",
		i18n.ZH.FormatTime(
			keyServerReport.UsageLog.Since,
		),
		keyServerReport.UsageLog.Lines,
		keyServerReport.UsageLog.Last,
		keyServerReport.UsageLog.Problem,
	)
	c.newCheck("keys/roles", "节点不能使用离线密钥", "hutong keys serve --dir DIR --socket SOCKET --roles node").
		recordObservation(!slices.ContainsFunc(keyServerReport.Roles, keyclient.Role.IsOffline), "密钥服务器提供的角色：%v",
			keyServerReport.Roles)
	keys := c.report.Keys
	for _, k := range keyServerReport.Keys {
		i := slices.IndexFunc(keys, func(fileKey Key) bool { return fileKey.ID == k.ID })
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
	recordDeviceResult(deviceCheck, keyServerReport.Device, keys)
}

func recordDeviceResult(check pendingCheck, deviceName string, keys []Key) {
	keysInUse := slices.DeleteFunc(slices.Clone(keys), func(k Key) bool { return k.File == "" || k.Role.IsSecret() })
	switch {
	case deviceName == "":
		check.recordObservation(false, "密钥服务器以软件运算，没有连接密码设备")
	case slices.ContainsFunc(keysInUse, func(k Key) bool { return k.Role == "" || (!k.Made.IsZero() && k.Index == 0) }):
		check.recordObservation(false, "已连接 %s，但部分密钥仍以软件运算，见密钥表", deviceName)
	case len(keysInUse) == 0 || slices.ContainsFunc(keysInUse, func(k Key) bool { return k.Made.IsZero() }):
		check.recordSkipped("已连接 " + deviceName + "，但部分密钥尚未登记，见密钥表")
	default:
		check.recordObservation(true, "设备自报为 %s，%d 个密钥有设备索引。未核实设备的认证证书", deviceName, len(keysInUse))
	}
}

func describeCertWithoutNames(place string, cert *certs.Certificate) Certificate {
	keyUsage := ifElse(cert.IsCA, "CA",
		ifElse(cert.KeyUsagePresent && cert.KeyUsage&certs.DigitalSignature == 0, "加密", "签名"))
	return Certificate{
		Place:     place,
		Algorithm: ifElse(cert.KeyType() == "?", "其他", cert.KeyType()),
		Use:       keyUsage,
		NotBefore: cert.NotBefore,
		NotAfter:  cert.NotAfter,
		Digest:    cert.Digest(),
	}
}

func (c *collector) addCertificates(place string, certificates []*certs.Certificate) {
	for _, cert := range certificates {
		entry := describeCertWithoutNames(place, cert)
		entry.Subject = cert.SubjectText
		entry.Issuer = cert.IssuerText
		entry.Serial = cert.SerialText
		c.report.Certificates = append(c.report.Certificates, entry)
	}
}

// checkCertificates lists and checks the certificates of the node's network channels.
func (c *collector) checkCertificates() {
	certFiles := c.cfg.CAFiles()
	for _, l := range listenersOf(c.cfg) {
		if l.tlcp != nil {
			certFiles = append(certFiles, l.tlcp.Certificate)
		}
	}

	for _, s := range c.cfg.HTTPTLCPConfigs() {
		certFiles = append(certFiles, s.Certificate)
	}

	if t := c.cfg.Cluster.TLS; t != nil {
		certFiles = append(certFiles, t.CertificateFile)
	}

	if t := c.cfg.API.TLS; t != nil {
		certFiles = append(certFiles, t.CertificateFile)
	}

	certFiles = slices.DeleteFunc(certFiles, func(file string) bool { return file == "" })
	slices.Sort(certFiles)
	for _, file := range slices.Compact(certFiles) {
		certificates, err := tlcpcert.ReadCertificates(file)
		name := filepath.Base(file)
		hasNonSM2Key := slices.ContainsFunc(
			certificates,
			func(cert *certs.Certificate) bool { return cert.SM2Key() == nil },
		)
		check := c.newCheck(
			"certificates/"+name,
			"证书 "+name+" 使用 SM2 且在有效期内",
			ifElse(hasNonSM2Key, remedyEnableTLCP, "hutong province key rotate certificates"),
		)
		if err != nil {
			check.recordSkipped(errorInChinese(err))
			continue
		}

		c.addCertificates(name, certificates)
		_, inForce := certs.AllInForce(certificates, c.report.Time)
		check.recordObservation(inForce && !hasNonSM2Key, "共 %d 张，%s，%s",
			len(certificates), ifElse(hasNonSM2Key, "有非 SM2 公钥", "均为 SM2 公钥"), ifElse(inForce, "均在有效期内", "有的不在有效期内"))
	}
}
