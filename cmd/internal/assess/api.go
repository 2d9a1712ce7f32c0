package assess

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/tools/doctor"
	"github.com/hutong-project/hutong/trust/encoding/dsse"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const apiTimeout = 2 * time.Minute // for all requests together

// principals counts the access entries in force. Their names stay out of the report.
func (c *collector) principals() {
	api := c.cfg.API
	c.check("login/shown", "已登记的人员用证书登录成功", "").manual(
		"请持证人演示 hutong status members --login FILE，并出示私钥的保管方式",
	)
	if api.OIDC != nil {
		c.check(
			"login/oidc",
			"没有使用其他算法的登录途径",
			"从 settings.yaml 删除 api.oidc，再运行 hutong province publish",
		).setting(false, "已设置 api.oidc，其通道和令牌不使用 SM2")
	}

	p := c.check(
		"login/certificates-only",
		"人员只能用 SM2 证书登录",
		"运行 hutong province access add --certificate，在 settings.yaml 中设置 api.machineTokensOnly: true，再运行 hutong province publish",
	)
	all := c.settings.Current().Access
	var enrolled, machines int
	for _, who := range all {
		if certificate := who.EnrolledCertificate(); certificate != nil {
			enrolled++
			c.report.Certificates = append(c.report.Certificates, unnamed("登录证书", certificate))
		} else if who.Machine {
			machines++
		}
	}

	p.setting(api.MachineTokensOnly, "设置 api.machineTokensOnly 为 %t。证书 %d 张，机器令牌 %d 个，人员令牌 %d 个",
		api.MachineTokensOnly, enrolled, machines, len(all)-enrolled-machines)
}

// connect reaches the node with its own certificates, so that no profile or variable can lead the
// checks to another.
func (c *collector) connect() (*client.Client, error) {
	l := listenersOf(c.cfg)[0]
	if l.tlcp == nil {
		return doctor.Connect(c.cfg, "", connect.Config{})
	}

	config, err := c.clientOf(l)
	if err != nil {
		return nil, err
	}

	return connect.NewTLCPClient("https://"+l.address, config)
}

// api runs the checks that need the running node's HTTP interface.
func (c *collector) api(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()

	c.check("batches/signer", "状态变更由签发机关自己签名", "").manual("请抽查已签名的批次。" +
		pick(
			c.cfg.Keys.OperatorFile != "",
			"本节点持有代签密钥 operator-N.pem，可代机关签名；代签不能证明机关本身的行为",
			"本节点不能代签",
		))
	login := c.check("login/anonymous", "管理接口拒绝未登录的请求", incident)
	lists := c.check("lists/national", "国家清单的 SM2 签名可追溯到 nationalPin", incident)
	n, err := c.connect()
	if err != nil {
		login.skipped(say(err))
		lists.skipped(say(err))
		return
	}
	defer n.Close()

	get := func(path string) ([]byte, error) {
		return client.WhileBusy(ctx, func() ([]byte, error) { return n.Raw(ctx, path) })
	}

	_, err = get("/v1/cluster/members")
	problem, ok := errors.AsType[*client.ProblemError](err)
	if err == nil || (ok && problem.Status == http.StatusUnauthorized) {
		login.observed(ok, "请求 /v1/cluster/members %s", pick(ok, "得到 401", "成功"))
	} else {
		login.skipped(notReached + say(err))
	}

	if d := c.nationalList(lists, get); d != nil {
		c.describe("国家清单的根证书", d.Roots)
		c.ownStatements(d, get)
	}
}

// nationalList returns the list in force if an unbroken succession leads to it from the pin.
func (c *collector) nationalList(p pending, get func(string) ([]byte, error)) (newest *national.Document) {
	var later *national.Document
	for query := ""; later == nil || later.Digest != c.cfg.NationalPinDigest(); query = fmt.Sprint("?sequence=", later.Sequence-1) {
		raw, err := get("/v1/national-list" + query)
		if err != nil {
			p.skipped(say(err))
			return nil
		}

		d, err := national.Read(raw)
		if later == nil {
			newest = d
		} else if err == nil {
			err = later.CheckFollows(d)
		}

		if err == nil && d.Sequence == 1 {
			err = d.CheckPinned(c.cfg.NationalPinDigest())
		}

		later = d
		if err != nil {
			p.observed(false, "%s", say(err))
			return nil
		}
	}

	return pick(p.envelope(newest.Raw, national.PayloadType, newest.Keys, newest.Threshold), newest, nil)
}

func (c *collector) ownStatements(d *national.Document, get func(string) ([]byte, error)) {
	p := c.check("lists/trust", "本省信任清单的 SM2 签名有效", incident)
	own, listed := d.Province(c.cfg.ProvinceCode())
	if !listed {
		p.skipped("国家清单中没有本省")
		return
	}

	if raw, err := get("/v1/trust-lists/" + c.cfg.Province); err != nil {
		p.skipped(say(err))
	} else {
		p.envelope(raw, list.PayloadType, own.ListKeys, own.ListThreshold)
	}

	p = c.check("lists/head", "本省声明的 SM2 签名有效", incident)
	var heads []api.HeadState
	raw, err := get("/v1/heads")
	if err == nil {
		err = json.Unmarshal(raw, &heads)
	}

	if i := slices.IndexFunc(heads, func(h api.HeadState) bool { return h.Province == own.Code }); err != nil || i < 0 {
		p.skipped("节点未返回本省的声明")
	} else {
		p.envelope(heads[i].Envelope, head.PayloadType, own.HeadKeys, 1)
	}
}

func (p pending) envelope(raw []byte, payloadType string, keys []national.Key, threshold int) bool {
	e, err := dsse.Parse(raw, len(raw)) // the client has bounded it
	if err != nil || len(e.Payload) == 0 {
		p.observed(false, "签名信封格式错误")
		return false
	}

	return p.verified(
		fmt.Sprintf("摘要 %s，门限 %d/%d", e.Digest(), threshold, len(keys)),
		e.Payload,
		len(e.Payload)/2,
		func(b []byte) error {
			e.Payload = b
			_, err := e.Verify(payloadType, national.PublicKeys(keys), threshold)
			return err
		},
	)
}
