// Package assess collects evidence for the cryptography assessment (密评) that a government system
// must pass, at level 3 of GB/T 39786-2021. For one node it reads the files, queries the key
// server, probes the ports, and shows that tampering is detected. docs/operate/assessment.md
// explains the report.
//
// It is meant to run against a node in production, so it tampers only with copies and writes only
// below TMPDIR. The node and the key server log the probes like any other request. A report has no
// secrets and no personal data. It gives no score, because that is the assessor's decision.
package assess

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/release"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/server"
	"github.com/hutong-project/hutong/node/server/livesettings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// Options are the assessor's inputs. A check whose input is empty has the result NotChecked.
type Options struct {
	Capture     string              // pcap or pcapng file
	AuditKeys   []*sm2sig.PublicKey // from the auditor, oldest first
	Checkpoints []auditlog.Witness  // in addition to the witnesses on the machine
	Program     string              // the file that the release must cover
	Release     string              // directory with SM3SUMS and SM3SUMS.sig
	ReleaseKey  *sm2sig.PublicKey
}

type collector struct {
	report    *Report
	cfg       *config.Config
	settings  *livesettings.Store
	protector keyfile.Protector
	scratch   string // directory for copies
}

// Collect examines the node of cfg, which comes from config.LoadChecked. It needs the node's
// machine and user. Whatever it finds there is a result. It fails if the capture is unreadable,
// TMPDIR is unusable or ctx ends.
func Collect(ctx context.Context, cfg *config.Config, o Options) (*Report, error) {
	settings, err := livesettings.Open(cfg, nil, nil)
	if err != nil {
		return nil, err
	}

	cfg = settings.Config()
	scratch, err := os.MkdirTemp("", "hutong-assess-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratch)

	protector, _ := server.NewProtector(cfg) // each check that needs a key reports its absence
	defer protector.Close()

	c := &collector{
		cfg:       cfg,
		settings:  settings,
		protector: protector,
		scratch:   scratch,
		report: &Report{
			Notice:        notice,
			Province:      cfg.Province,
			Node:          cfg.Node,
			Time:          trust.TimeOf(time.Now()),
			Version:       release.Version,
			Configuration: sm3.Sum(cfg.Source.Text),
			Algorithms:    algorithms(cfg),
		},
	}
	c.knownAnswers()
	c.tables()
	c.program(o)
	c.signedFiles()
	c.auditLog(o)
	c.storage()
	c.listeners(ctx)
	c.outgoing()
	c.principals()
	c.api(ctx)
	c.certificates()
	c.keys()
	if err := c.capture(ctx, o.Capture); err != nil {
		return nil, err
	}

	c.report.link()
	return c.report, ctx.Err()
}

// A pending check enters the report through exactly one of its methods.
type pending struct {
	report            *Report
	id, title, remedy string
}

// check starts a check. The title states what is expected, and the remedy applies to a gap.
func (c *collector) check(id, title, remedy string) pending {
	return pending{c.report, id, title, remedy}
}

func (p pending) add(result Result, ran bool, detail string) {
	p.report.Checks = append(p.report.Checks, Check{
		ID:     p.id,
		Result: result,
		Ran:    ran,
		Title:  p.title,
		Detail: detail,
		Remedy: pick(result == Gap, p.remedy, ""),
	})
}

func (p pending) observed(ok bool, format string, args ...any) {
	p.add(pick(ok, Observed, Gap), true, fmt.Sprintf(format, args...))
}

func (p pending) setting(ok bool, format string, args ...any) {
	p.add(pick(ok, Configured, Gap), false, fmt.Sprintf(format, args...))
}

func (p pending) skipped(why string) { p.add(NotChecked, false, why) }
func (p pending) manual(how string)  { p.add(Manual, false, how) }

// verified requires that verify accepts data, and refuses a copy with one bit of data[at] changed.
// A file that cannot be read decides nothing.
func (p pending) verified(what string, data []byte, at int, verify func([]byte) error) bool {
	if err := verify(data); unreadable(err) {
		p.skipped(say(err))
		return false
	} else if err != nil {
		p.observed(false, "原件验证失败：%s", say(err))
		return false
	}

	changed := slices.Clone(data)
	changed[at] ^= 1
	if err := verify(changed); unreadable(err) {
		p.skipped(say(err))
	} else if err == nil {
		p.observed(false, "改动一位的副本未被拒绝")
	} else {
		p.observed(true, "%s。原件验证成功，改动一位的副本被拒绝", what)
	}

	return true
}

func unreadable(err error) bool { return errors.As(err, new(*fs.PathError)) }

func say(err error) string { return i18n.ZH.Explain(err) }

func pick[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}

	return no
}
