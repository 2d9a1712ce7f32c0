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
	incident    = "保留现场，按 docs/zh-CN/operate/runbook.md 查明原因"
	verifyUnit  = "/etc/systemd/system/hutong.service.d/hutong-verify.conf"
	maxCopySize = 256 << 20
)

func (c *collector) program(o Options) {
	unit := c.check("program/before-start", "每次启动前验证程序", "")
	if text, _ := os.ReadFile(verifyUnit); bytes.Contains(text, []byte("\nExecStartPre=")) {
		unit.setting(true, "已安装 %s。验证记录见 journalctl -u hutong", verifyUnit)
	} else {
		unit.manual("未找到 " + verifyUnit + "。请安装该文件，或出示容器平台的镜像验签记录")
	}

	p := c.check("program/signature", "程序文件带有发布者的 SM2 签名", "重新安装经 hutong verify-release 验证的版本")
	if o.ReleaseKey == nil {
		p.skipped("未提供 --release 和 --release-key")
		return
	}

	program, err := os.ReadFile(o.Program)
	if err != nil {
		p.skipped(say(err))
		return
	}

	p.verified(
		fmt.Sprintf("文件 %s（未核对运行中的进程），摘要 %s，发布密钥 %s",
			o.Program, sm3.Sum(program), o.ReleaseKey.ID()),
		program,
		len(program)/2,
		func(b []byte) error {
			_, err := release.Identify(os.DirFS(o.Release), o.ReleaseKey, b)
			return err
		},
	)
}

func (c *collector) signedFiles() {
	if d := c.settings.Current().Document; d.Number > 0 {
		c.check("files/access", "省级设置（含访问权限）的 SM2 签名有效", incident).
			verified(fmt.Sprintf("第 %d 号", d.Number), d.Raw, len(d.Raw)/2, c.settings.Check)
	}

	source := c.cfg.Source
	if source.Verifier == nil {
		c.check(
			"files/signed",
			"配置带有 SM2 签名",
			"hutong province set signed-configuration",
		).setting(false, "文件没有签名")
		return
	}

	p := c.check("files/pin", "配置的签名密钥与固定值一致", "")
	if source.Pin == "" {
		p.skipped("未设置环境变量 " + signedfile.PinVariable)
	} else {
		p.observed(true, "加载配置时已比对 %s", source.Pin)
	}

	verify := func(p pending, path, subject string) {
		text, err := os.ReadFile(path)
		if err != nil {
			p.skipped(say(err))
			return
		}

		p.verified("密钥 "+source.Verifier.KeyID().String(), text, len(text)-1, func(b []byte) error {
			return source.Verifier.Check(path, subject, b)
		})
	}

	verify(c.check("files/configuration", "配置及其 CA 文件的 SM2 签名有效", incident), source.Path, c.cfg.SignatureSubject())
}

func (c *collector) auditLog(o Options) {
	if c.cfg.Keys.AuditFile == "" {
		c.check(
			"audit/on",
			"记录带签名的审计日志",
			"hutong province key rotate audit",
		).setting(false, "节点没有审计密钥 audit-N.pem")
		return
	}

	c.check("audit/on", "记录带签名的审计日志", "").setting(true, "保留 %d 天", c.cfg.AuditSettings().KeepDays)
	p := c.check("audit/chain", "审计日志的 SM3 链和 SM2 签名有效", incident)
	if len(o.AuditKeys) == 0 {
		p.skipped("未提供 --audit-trust")
		return
	}

	log, err := server.AuditVerifyConfig(c.cfg, o.AuditKeys)
	if err != nil {
		p.skipped(say(err))
		return
	}

	log.Witnesses = append(log.Witnesses, o.Checkpoints...)
	r, err := auditlog.Verify(log)
	if err == nil {
		err = r.Err()
	}

	switch {
	case os.IsPermission(err):
		p.skipped(say(err))
	case err != nil:
		p.observed(false, "%s", say(err))
	case r.Witnessed == 0 ||
		slices.ContainsFunc(r.Unsigned, func(s auditlog.Span) bool { return s.From <= r.Witnessed }):
		p.skipped("未发现篡改，但部分内容没有签名或见证，详见 hutong audit verify")
	default:
		p.observed(true, "自 %s 起 %d 段、%d 条、%d 个签名。末行为第 %d 行，已证实到第 %d 行。另行保存的检查点 %d 个",
			i18n.ZH.Time(r.Since), r.Segments, r.Entries, r.Signatures, r.Lines.To, r.Witnessed, len(o.Checkpoints))
		c.tamperWithLog(log)
	}
}

// tamperWithLog damages copies of the newest segment. Each damage must cause a finding that the
// intact copy lacks.
func (c *collector) tamperWithLog(log auditlog.VerifyConfig) {
	p := c.check("audit/tampering", "审计日志副本的删行、改行和截尾均被发现", incident)
	names, _ := fs.Glob(os.DirFS(log.Dir), "*.log")
	name := slices.Max(append(names, ""))
	text, err := os.ReadFile(filepath.Join(log.Dir, name))
	lines := slices.Collect(bytes.Lines(text))
	if err != nil || len(lines) < 3 {
		p.skipped("最新的日志段不可读或不足三行，请稍后重试")
		return
	}

	log.Dir, err = os.MkdirTemp(c.scratch, "")
	finds := func(code auditlog.Code, content []byte) bool {
		var r *auditlog.Report
		if err == nil {
			err = os.WriteFile(filepath.Join(log.Dir, name), content, 0o600)
		}

		if err == nil {
			r, err = auditlog.Verify(log)
		}

		return err == nil && slices.ContainsFunc(r.Findings, func(f auditlog.Finding) bool { return f.Code == code })
	}

	changed := slices.Clone(text)
	third := len(lines[0]) + len(lines[1])
	changed[third-2] ^= 1
	damages := map[auditlog.Code][]byte{
		auditlog.LineRemoved:  slices.Concat(lines[0], text[third:]),
		auditlog.LineChanged:  changed,
		auditlog.EndTruncated: lines[0],
	}
	found := slices.DeleteFunc(slices.Sorted(maps.Keys(damages)), func(code auditlog.Code) bool {
		return finds(code, text) || !finds(code, damages[code])
	})
	if err != nil {
		p.skipped(say(err))
		return
	}

	p.observed(len(found) == len(damages), "日志段 %s 的三份副本报告 %v", name, found)
}

func (c *collector) storage() {
	p := c.check("storage/headers", "状态和使用记录以 SM4-GCM 密文存储",
		"hutong province key rotate storage; hutong node encrypt --from-plain")
	survey, err := node.InspectStorage(c.cfg)
	plain := survey.State[cryptfs.PlainKeyID] + survey.Records[cryptfs.PlainKeyID]
	total := 0
	for _, census := range []cryptfs.KeyCounts{survey.State, survey.Records} {
		for _, n := range census {
			total += n
		}
	}

	switch {
	case plain == 0 && len(c.cfg.Keys.StorageFiles) == 0:
		p.setting(false, "节点没有存储密钥 storage-N.pem")
	case err != nil:
		p.skipped(say(err))
	case total == 0:
		p.skipped("节点还没有数据文件")
	default:
		p.observed(plain == 0, "读取 %d 个数据文件的文件头，其中明文 %d 个", total, plain)
	}

	if len(survey.Copies) > 0 {
		c.check("storage/copies", "修复留下的目录不含明文", "").skipped("未读取 " + strings.Join(survey.Copies, "、"))
	}

	if len(c.cfg.Keys.StorageFiles) == 0 {
		return
	}

	c.check("storage/all", "全部数据、Raft 日志和备份完好", "").manual(
		"停止节点后运行 hutong node encrypt --verify；对备份运行 hutong backup inspect",
	)
	keys, err := node.OpenStorageKeys(c.cfg)
	databases := node.Databases(c.cfg, keys)
	for _, dir := range slices.Sorted(maps.Keys(databases)) {
		db := databases[dir]
		p := c.check("storage/sample-"+db.Name, "数据库 "+db.Name+" 的抽样文件可鉴别", incident)
		if err != nil {
			p.skipped(say(err))
		} else if path := sample(dir); path != "" {
			c.tamperWithData(p, db, path)
		} else if db.Name == "state" || !c.cfg.Records.Off {
			p.skipped("没有可抽样的文件")
		}
	}
}

// sample returns a table that is old enough to be finished, or else a manifest, or else "".
func sample(dir string) string {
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

func (c *collector) tamperWithData(p pending, db cryptfs.Database, path string) {
	const at = atrest.HeaderSize + 16 // in the first frame
	data, readErr := os.ReadFile(path)
	dir, err := os.MkdirTemp(c.scratch, "")
	if readErr != nil || err != nil || len(data) <= at {
		p.skipped("无法复制抽样文件，请重试")
		return
	}

	p.verified(fmt.Sprintf("文件 %s，%d 字节", filepath.Base(path), len(data)), data, at, func(b []byte) error {
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(path)), b, 0o600); err != nil {
			return err
		}

		return db.Verify(dir)
	})
}
