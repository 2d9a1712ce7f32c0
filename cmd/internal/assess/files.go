package assess

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/release"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/signedfile"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

const (
	remedyIncident     = "保留现场，按 docs/zh-CN/operate/runbook.md 查明原因"
	verifyUnitPath     = "/etc/systemd/system/hutong.service.d/hutong-verify.conf"
	maxSampleFileBytes = 256 << 20
)

func (c *collector) checkProgram(opts Options) {
	unitCheck := c.newCheck("program/before-start", "每次启动前验证程序", "")
	if text, _ := os.ReadFile(verifyUnitPath); bytes.Contains(text, []byte("\nExecStartPre=")) {
		unitCheck.recordSetting(true, "已安装 %s。验证记录见 journalctl -u hutong", verifyUnitPath)
	} else {
		unitCheck.recordManual("未找到 " + verifyUnitPath + "。请安装该文件，或出示容器平台的镜像验签记录")
	}

	check := c.newCheck("program/signature", "程序文件带有发布者的 SM2 签名", "重新安装经 hutong verify-release 验证的版本")
	if opts.ReleaseKey == nil {
		check.recordSkipped("未提供 --release 和 --release-key")
		return
	}

	program, err := os.ReadFile(opts.ProgramFile)
	if err != nil {
		check.recordSkipped(errorInChinese(err))
		return
	}

	check.checkTamperDetection(
		fmt.Sprintf("文件 %s（未核对运行中的进程），摘要 %s，发布密钥 %s",
			opts.ProgramFile, sm3.Sum(program), opts.ReleaseKey.ID()),
		program,
		len(program)/2,
		func(b []byte) error {
			_, err := release.FindFileName(os.DirFS(opts.ReleaseDir), opts.ReleaseKey, b)
			return err
		},
	)
}

func (c *collector) checkSignedFiles() {
	if d := c.settingsStore.Current().Document; d.Number > 0 {
		c.newCheck("files/access", "省级设置（含访问权限）的 SM2 签名有效", remedyIncident).
			checkTamperDetection(fmt.Sprintf("第 %d 号", d.Number), d.Raw, len(d.Raw)/2, c.settingsStore.CheckSignature)
	}

	configSource := c.cfg.SourceFile
	if configSource.Verifier == nil {
		c.newCheck("files/signed", "配置带有 SM2 签名",
			"hutong province set signed-configuration").recordSetting(false, "文件没有签名")
		return
	}

	pinCheck := c.newCheck("files/pin", "配置的签名密钥与固定值一致", "")
	if configSource.Pin == "" {
		pinCheck.recordSkipped("未设置环境变量 " + signedfile.PinEnvVar)
	} else {
		pinCheck.recordObservation(true, "加载配置时已比对 %s", configSource.Pin)
	}

	checkSignedFile := func(check pendingCheck, path, subject string) {
		text, err := os.ReadFile(path)
		if err != nil {
			check.recordSkipped(errorInChinese(err))
			return
		}

		check.checkTamperDetection(
			"密钥 "+configSource.Verifier.KeyID().String(),
			text,
			len(text)-1,
			func(b []byte) error {
				return configSource.Verifier.Check(path, subject, b)
			},
		)
	}

	checkSignedFile(
		c.newCheck("files/configuration", "配置及其 CA 文件的 SM2 签名有效", remedyIncident),
		configSource.Path,
		c.cfg.SignatureSubject(),
	)
}

func (c *collector) checkAuditLog(opts Options) {
	if c.cfg.Keys.AuditFile == "" {
		c.newCheck("audit/on", "记录带签名的审计日志",
			"hutong province key rotate audit").recordSetting(false, "节点没有审计密钥 audit-N.pem")
		return
	}

	c.newCheck("audit/on", "记录带签名的审计日志", "").recordSetting(true, "保留 %d 天", c.cfg.AuditSettings().KeepDays)
	check := c.newCheck("audit/chain", "审计日志的 SM3 链和 SM2 签名有效", remedyIncident)
	if len(opts.AuditKeys) == 0 {
		check.recordSkipped("未提供 --audit-trust")
		return
	}

	verifyCfg, err := server.AuditVerifyConfig(c.cfg, opts.AuditKeys)
	if err != nil {
		check.recordSkipped(errorInChinese(err))
		return
	}

	verifyCfg.Witnesses = append(verifyCfg.Witnesses, opts.Checkpoints...)
	report, err := auditlog.Verify(verifyCfg)
	if err == nil {
		err = report.Err()
	}

	switch {
	case os.IsPermission(err):
		check.recordSkipped(errorInChinese(err))
	case err != nil:
		check.recordObservation(false, "%s", errorInChinese(err))
	case report.Witnessed == 0 ||
		slices.ContainsFunc(report.Unsigned, func(s auditlog.LineRange) bool { return s.From <= report.Witnessed }):
		check.recordSkipped("未发现篡改，但部分内容没有签名或见证，详见 hutong audit verify")
	default:
		check.recordObservation(
			true,
			"自 %s 起 %d 段、%d 条、%d 个签名。末行为第 %d 行，已证实到第 %d 行。另行保存的检查点 %d 个",
			i18n.ZH.FormatTime(
				report.Since,
			),
			report.Segments,
			report.Entries,
			report.Signatures,
			report.Lines.To,
			report.Witnessed,
			len(opts.Checkpoints),
		)
		c.checkAuditLogTampering(verifyCfg)
	}
}

// checkAuditLogTampering corrupts copies of the newest segment in several ways. Each corruption
// must cause a finding that the intact copy does not.
func (c *collector) checkAuditLogTampering(verifyCfg auditlog.VerifyConfig) {
	check := c.newCheck("audit/tampering", "审计日志副本的删行、改行和截尾均被发现", remedyIncident)
	segmentNames, _ := fs.Glob(os.DirFS(verifyCfg.Dir), "*.log")
	newestSegment := slices.Max(append(segmentNames, ""))
	text, err := os.ReadFile(filepath.Join(verifyCfg.Dir, newestSegment))
	lines := slices.Collect(bytes.Lines(text))
	if err != nil || len(lines) < 3 {
		check.recordSkipped("最新的日志段不可读或不足三行，请稍后重试")
		return
	}

	verifyCfg.Dir, err = os.MkdirTemp(c.scratchDir, "")
	hasFinding := func(code auditlog.FindingCode, content []byte) bool {
		var r *auditlog.Report
		if err == nil {
			err = os.WriteFile(filepath.Join(verifyCfg.Dir, newestSegment), content, 0o600)
		}

		if err == nil {
			r, err = auditlog.Verify(verifyCfg)
		}

		return err == nil && slices.ContainsFunc(r.Findings, func(f auditlog.Finding) bool { return f.Code == code })
	}

	tampered := slices.Clone(text)
	thirdLineStart := len(lines[0]) + len(lines[1])
	tampered[thirdLineStart-2] ^= 1
	corruptCopies := map[auditlog.FindingCode][]byte{
		auditlog.LineRemoved:  slices.Concat(lines[0], text[thirdLineStart:]),
		auditlog.LineChanged:  tampered,
		auditlog.EndTruncated: lines[0],
	}
	detectedCodes := slices.DeleteFunc(slices.Sorted(maps.Keys(corruptCopies)), func(code auditlog.FindingCode) bool {
		return hasFinding(code, text) || !hasFinding(code, corruptCopies[code])
	})
	if err != nil {
		check.recordSkipped(errorInChinese(err))
		return
	}

	check.recordObservation(len(detectedCodes) == len(corruptCopies), "日志段 %s 的三份副本报告 %v", newestSegment, detectedCodes)
}

func (c *collector) checkStorage() {
	check := c.newCheck("storage/headers", "状态和使用记录以 SM4-GCM 密文存储",
		"hutong province key rotate storage; hutong node encrypt --from-plain")
	storageInfo, err := node.InspectStorage(c.cfg)
	plaintextCount := storageInfo.State[cryptfs.PlainKeyID] + storageInfo.Records[cryptfs.PlainKeyID]
	fileCount := 0
	for _, counts := range []cryptfs.KeyCounts{storageInfo.State, storageInfo.Records} {
		for _, n := range counts {
			fileCount += n
		}
	}

	switch {
	case plaintextCount == 0 && len(c.cfg.Keys.StorageFiles) == 0:
		check.recordSetting(false, "节点没有存储密钥 storage-N.pem")
	case err != nil:
		check.recordSkipped(errorInChinese(err))
	case fileCount == 0:
		check.recordSkipped("节点还没有数据文件")
	default:
		check.recordObservation(plaintextCount == 0, "读取 %d 个数据文件的文件头，其中明文 %d 个", fileCount, plaintextCount)
	}

	if len(storageInfo.Copies) > 0 {
		c.newCheck("storage/copies", "修复留下的目录不含明文", "").recordSkipped("未读取 " + strings.Join(storageInfo.Copies, "、"))
	}

	if len(c.cfg.Keys.StorageFiles) == 0 {
		return
	}

	c.newCheck("storage/all", "全部数据、Raft 日志和备份完好", "").recordManual("停止节点后运行 hutong node encrypt --verify；对备份运行 hutong backup inspect")
	keys, err := node.OpenStorageKeys(c.cfg)
	databases := node.DatabasesByDir(c.cfg, keys)
	for _, dir := range slices.Sorted(maps.Keys(databases)) {
		db := databases[dir]
		check := c.newCheck("storage/sample-"+db.Name, "数据库 "+db.Name+" 的抽样文件可鉴别", remedyIncident)
		if err != nil {
			check.recordSkipped(errorInChinese(err))
		} else if path := pickSampleFile(dir); path != "" {
			c.checkDataFileTampering(check, db, path)
		} else if db.Name == "state" || !c.cfg.Records.Off {
			check.recordSkipped("没有可抽样的文件")
		}
	}
}

// pickSampleFile returns a table file that is old enough to be complete, or else a manifest, or
// else "".
func pickSampleFile(dir string) string {
	var tablePath, manifestPath string
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, _ error) error { // a running node deletes files
		path := filepath.Join(dir, name)
		switch info, err := os.Stat(path); {
		case err != nil || info.Size() > maxSampleFileBytes:
		case strings.HasSuffix(name, ".sst") && time.Since(info.ModTime()) > time.Minute:
			tablePath = cmp.Or(tablePath, path)
		case strings.HasPrefix(info.Name(), "MANIFEST-"):
			manifestPath = cmp.Or(manifestPath, path)
		}

		return nil
	})

	return cmp.Or(tablePath, manifestPath)
}

func (c *collector) checkDataFileTampering(check pendingCheck, db cryptfs.Database, path string) {
	const tamperOffset = atrest.HeaderSize + 16 // in the first frame
	data, readErr := os.ReadFile(path)
	dir, err := os.MkdirTemp(c.scratchDir, "")
	if readErr != nil || err != nil || len(data) <= tamperOffset {
		check.recordSkipped("无法复制抽样文件，请重试")
		return
	}

	check.checkTamperDetection(
		fmt.Sprintf("文件 %s，%d 字节", filepath.Base(path), len(data)),
		data,
		tamperOffset,
		func(b []byte) error {
			if err := os.WriteFile(filepath.Join(dir, filepath.Base(path)), b, 0o600); err != nil {
				return err
			}

			return db.Verify(dir)
		},
	)
}
