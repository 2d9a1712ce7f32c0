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
	remedyIncident = "保留现场，按 docs/zh-CN/operate/runbook.md 查明原因"
	verifyUnitPath = "/etc/systemd/system/hutong.service.d/hutong-verify.conf"
	maxCopySize    = 256 << 20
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
		check.skip("未提供 --release 和 --release-key")
		return
	}

	program, err := os.ReadFile(opts.ProgramFile)
	if err != nil {
		check.skip(errorInChinese(err))
		return
	}

	check.verifyAndTamper(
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
	if d := c.settings.Current().Document; d.Number > 0 {
		c.newCheck("files/access", "省级设置（含访问权限）的 SM2 签名有效", remedyIncident).
			verifyAndTamper(fmt.Sprintf("第 %d 号", d.Number), d.Raw, len(d.Raw)/2, c.settings.CheckSignature)
	}

	source := c.cfg.SourceFile
	if source.Verifier == nil {
		c.newCheck(
			"files/signed",
			"配置带有 SM2 签名",
			"hutong province set signed-configuration",
		).recordSetting(false, "文件没有签名")
		return
	}

	pinCheck := c.newCheck("files/pin", "配置的签名密钥与固定值一致", "")
	if source.Pin == "" {
		pinCheck.skip("未设置环境变量 " + signedfile.PinEnvVar)
	} else {
		pinCheck.recordObservation(true, "加载配置时已比对 %s", source.Pin)
	}

	verify := func(p pendingCheck, path, subject string) {
		text, err := os.ReadFile(path)
		if err != nil {
			p.skip(errorInChinese(err))
			return
		}

		p.verifyAndTamper("密钥 "+source.Verifier.KeyID().String(), text, len(text)-1, func(b []byte) error {
			return source.Verifier.Check(path, subject, b)
		})
	}

	verify(
		c.newCheck("files/configuration", "配置及其 CA 文件的 SM2 签名有效", remedyIncident),
		source.Path,
		c.cfg.SignatureSubject(),
	)
}

func (c *collector) checkAuditLog(opts Options) {
	if c.cfg.Keys.AuditFile == "" {
		c.newCheck(
			"audit/on",
			"记录带签名的审计日志",
			"hutong province key rotate audit",
		).recordSetting(false, "节点没有审计密钥 audit-N.pem")
		return
	}

	c.newCheck("audit/on", "记录带签名的审计日志", "").recordSetting(true, "保留 %d 天", c.cfg.AuditSettings().KeepDays)
	check := c.newCheck("audit/chain", "审计日志的 SM3 链和 SM2 签名有效", remedyIncident)
	if len(opts.AuditKeys) == 0 {
		check.skip("未提供 --audit-trust")
		return
	}

	log, err := server.AuditVerifyConfig(c.cfg, opts.AuditKeys)
	if err != nil {
		check.skip(errorInChinese(err))
		return
	}

	log.Witnesses = append(log.Witnesses, opts.Checkpoints...)
	report, err := auditlog.Verify(log)
	if err == nil {
		err = report.Err()
	}

	switch {
	case os.IsPermission(err):
		check.skip(errorInChinese(err))
	case err != nil:
		check.recordObservation(false, "%s", errorInChinese(err))
	case report.Witnessed == 0 ||
		slices.ContainsFunc(report.Unsigned, func(s auditlog.LineRange) bool { return s.From <= report.Witnessed }):
		check.skip("未发现篡改，但部分内容没有签名或见证，详见 hutong audit verify")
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
		c.tamperWithLog(log)
	}
}

// tamperWithLog corrupts copies of the newest segment in several ways. Each corruption must cause a
// finding that the intact copy does not.
func (c *collector) tamperWithLog(log auditlog.VerifyConfig) {
	check := c.newCheck("audit/tampering", "审计日志副本的删行、改行和截尾均被发现", remedyIncident)
	names, _ := fs.Glob(os.DirFS(log.Dir), "*.log")
	name := slices.Max(append(names, ""))
	text, err := os.ReadFile(filepath.Join(log.Dir, name))
	lines := slices.Collect(bytes.Lines(text))
	if err != nil || len(lines) < 3 {
		check.skip("最新的日志段不可读或不足三行，请稍后重试")
		return
	}

	log.Dir, err = os.MkdirTemp(c.scratchDir, "")
	hasFinding := func(code auditlog.FindingCode, content []byte) bool {
		var r *auditlog.Report
		if err == nil {
			err = os.WriteFile(filepath.Join(log.Dir, name), content, 0o600)
		}

		if err == nil {
			r, err = auditlog.Verify(log)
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
		check.skip(errorInChinese(err))
		return
	}

	check.recordObservation(len(detectedCodes) == len(corruptCopies), "日志段 %s 的三份副本报告 %v", name, detectedCodes)
}

func (c *collector) checkStorage() {
	check := c.newCheck("storage/headers", "状态和使用记录以 SM4-GCM 密文存储",
		"hutong province key rotate storage; hutong node encrypt --from-plain")
	survey, err := node.InspectStorage(c.cfg)
	plaintextCount := survey.State[cryptfs.PlainKeyID] + survey.Records[cryptfs.PlainKeyID]
	fileCount := 0
	for _, counts := range []cryptfs.KeyCounts{survey.State, survey.Records} {
		for _, n := range counts {
			fileCount += n
		}
	}

	switch {
	case plaintextCount == 0 && len(c.cfg.Keys.StorageFiles) == 0:
		check.recordSetting(false, "节点没有存储密钥 storage-N.pem")
	case err != nil:
		check.skip(errorInChinese(err))
	case fileCount == 0:
		check.skip("节点还没有数据文件")
	default:
		check.recordObservation(plaintextCount == 0, "读取 %d 个数据文件的文件头，其中明文 %d 个", fileCount, plaintextCount)
	}

	if len(survey.Copies) > 0 {
		c.newCheck("storage/copies", "修复留下的目录不含明文", "").skip("未读取 " + strings.Join(survey.Copies, "、"))
	}

	if len(c.cfg.Keys.StorageFiles) == 0 {
		return
	}

	c.newCheck("storage/all", "全部数据、Raft 日志和备份完好", "").recordManual(
		"停止节点后运行 hutong node encrypt --verify；对备份运行 hutong backup inspect",
	)
	keys, err := node.OpenStorageKeys(c.cfg)
	databases := node.DatabasesByDir(c.cfg, keys)
	for _, dir := range slices.Sorted(maps.Keys(databases)) {
		db := databases[dir]
		p := c.newCheck("storage/sample-"+db.Name, "数据库 "+db.Name+" 的抽样文件可鉴别", remedyIncident)
		if err != nil {
			p.skip(errorInChinese(err))
		} else if path := pickSampleFile(dir); path != "" {
			c.tamperWithData(p, db, path)
		} else if db.Name == "state" || !c.cfg.Records.Off {
			p.skip("没有可抽样的文件")
		}
	}
}

// pickSampleFile returns a table file that is old enough to be complete, or else a manifest, or
// else "".
func pickSampleFile(dir string) string {
	var table, manifest string
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, _ error) error { // a running node deletes files
		path := filepath.Join(dir, name)
		switch info, err := os.Stat(path); {
		case err != nil || info.Size() > maxCopySize:
		case strings.HasSuffix(name, ".sst") && time.Since(info.ModTime()) > time.Minute:
			table = cmp.Or(table, path)
		case strings.HasPrefix(info.Name(), "MANIFEST-"):
			manifest = cmp.Or(manifest, path)
		}

		return nil
	})

	return cmp.Or(table, manifest)
}

func (c *collector) tamperWithData(check pendingCheck, db cryptfs.Database, path string) {
	const tamperOffset = atrest.HeaderSize + 16 // in the first frame
	data, readErr := os.ReadFile(path)
	dir, err := os.MkdirTemp(c.scratchDir, "")
	if readErr != nil || err != nil || len(data) <= tamperOffset {
		check.skip("无法复制抽样文件，请重试")
		return
	}

	check.verifyAndTamper(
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
