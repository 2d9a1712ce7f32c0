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
	"github.com/hutong-project/hutong/trust/progress"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const apiTimeout = 2 * time.Minute // for all requests together, unless a download makes progress

// checkLogin checks how people log in, and counts the access entries in force. The report omits
// their names.
func (c *collector) checkLogin() {
	apiCfg := c.cfg.API
	c.newCheck("login/shown", "已登记的人员用证书登录成功", "").recordManual("请持证人演示 hutong status members --login FILE，并出示私钥的保管方式")
	if apiCfg.OIDC != nil {
		c.newCheck("login/oidc", "没有使用其他算法的登录途径",
			"从 settings.yaml 删除 api.oidc，再运行 hutong province publish").recordSetting(false, "已设置 api.oidc，其通道和令牌不使用 SM2")
	}

	check := c.newCheck("login/certificates-only", "人员只能用 SM2 证书登录",
		"运行 hutong province access add --certificate，在 settings.yaml 中设置 api.machineTokensOnly: true，再运行 hutong province publish")
	principals := c.settingsStore.Current().Access
	var certCount, machineTokenCount int
	for _, principal := range principals {
		if certificate := principal.EnrolledCertificate(); certificate != nil {
			certCount++
			c.report.Certificates = append(c.report.Certificates, describeCertWithoutNames("登录证书", certificate))
		} else if principal.Machine {
			machineTokenCount++
		}
	}

	check.recordSetting(apiCfg.MachineTokensOnly, "设置 api.machineTokensOnly 为 %t。证书 %d 张，机器令牌 %d 个，人员令牌 %d 个",
		apiCfg.MachineTokensOnly, certCount, machineTokenCount, len(principals)-certCount-machineTokenCount)
}

// connectToNode connects to the node with the node's own certificates, so that no profile or
// environment variable can redirect the checks to a different node.
func (c *collector) connectToNode() (*client.Client, error) {
	apiListener := listenersOf(c.cfg)[0]
	if apiListener.tlcp == nil {
		return doctor.NewNodeClient(c.cfg, "", connect.Config{})
	}

	config, err := c.clientConfigFor(apiListener)
	if err != nil {
		return nil, err
	}

	return connect.NewTLCPClient("https://"+apiListener.address, config)
}

// checkAPI runs the checks that need the running node's HTTP interface.
func (c *collector) checkAPI(ctx context.Context) {
	ctx, _, cancel := progress.WithTimeout(ctx, apiTimeout)
	defer cancel()

	c.newCheck("batches/signer", "状态变更由签发机关自己签名", "").recordManual("请抽查已签名的批次。" +
		ifElse(c.cfg.Keys.OperatorFile != "", "本节点持有代签密钥 operator-N.pem，可代机关签名；代签不能证明机关本身的行为", "本节点不能代签"))
	loginCheck := c.newCheck("login/anonymous", "管理接口拒绝未登录的请求", remedyIncident)
	listCheck := c.newCheck("lists/national", "国家清单的 SM2 签名可追溯到 nationalPin", remedyIncident)
	nodeClient, err := c.connectToNode()
	if err != nil {
		loginCheck.recordSkipped(errorInChinese(err))
		listCheck.recordSkipped(errorInChinese(err))
		return
	}
	defer nodeClient.Close()

	get := func(path string) ([]byte, error) {
		return client.RetryWhileBusy(ctx, func() ([]byte, error) { return nodeClient.FetchRaw(ctx, path) })
	}

	_, err = get("/v1/cluster/members")
	problem, isProblem := errors.AsType[*client.ProblemError](err)
	if err == nil || (isProblem && problem.Status == http.StatusUnauthorized) {
		loginCheck.recordObservation(isProblem, "请求 /v1/cluster/members %s", ifElse(isProblem, "得到 401", "成功"))
	} else {
		loginCheck.recordSkipped(unreachablePrefix + errorInChinese(err))
	}

	if nationalList := c.checkNationalList(listCheck, get); nationalList != nil {
		c.addCertificates("国家清单的根证书", nationalList.Roots)
		c.checkTrustListAndHead(nationalList, get)
	}
}

// checkNationalList checks that an unbroken chain of national lists leads from the pin to the list
// in force. If so, it returns that list.
func (c *collector) checkNationalList(
	check pendingCheck,
	get func(string) ([]byte, error),
) (newestList *national.Document) {
	var successor *national.Document
	hasReachedPin := func() bool { return successor != nil && successor.Digest == c.cfg.NationalPinDigest() }
	for query := ""; !hasReachedPin(); query = fmt.Sprint("?sequence=", successor.Sequence-1) {
		raw, err := get("/v1/national-list" + query)
		if err != nil {
			check.recordSkipped(errorInChinese(err))
			return nil
		}

		doc, err := national.Read(raw)
		if successor == nil {
			newestList = doc
		} else if err == nil {
			err = successor.CheckFollows(doc)
		}

		if err == nil && doc.Sequence == 1 {
			err = doc.CheckPinned(c.cfg.NationalPinDigest())
		}

		successor = doc
		if err != nil {
			check.recordObservation(false, "%s", errorInChinese(err))
			return nil
		}
	}

	return ifElse(
		check.verifyEnvelope(newestList.Raw, national.PayloadType, newestList.Keys, newestList.Threshold),
		newestList,
		nil,
	)
}

func (c *collector) checkTrustListAndHead(nationalList *national.Document, get func(string) ([]byte, error)) {
	check := c.newCheck("lists/trust", "本省信任清单的 SM2 签名有效", remedyIncident)
	localEntry, isListed := nationalList.Province(c.cfg.ProvinceCode())
	if !isListed {
		check.recordSkipped("国家清单中没有本省")
		return
	}

	if raw, err := get("/v1/trust-lists/" + c.cfg.Province); err != nil {
		check.recordSkipped(errorInChinese(err))
	} else {
		check.verifyEnvelope(raw, list.PayloadType, localEntry.ListKeys, localEntry.ListThreshold)
	}

	check = c.newCheck("lists/head", "本省状态公告的 SM2 签名有效", remedyIncident)
	var heads []api.HeadState
	raw, err := get("/v1/heads")
	if err == nil {
		err = json.Unmarshal(raw, &heads)
	}

	isLocalHead := func(h api.HeadState) bool { return h.Province == localEntry.Code }
	if i := slices.IndexFunc(heads, isLocalHead); err != nil || i < 0 {
		check.recordSkipped("节点未返回本省的状态公告")
	} else {
		check.verifyEnvelope(heads[i].Envelope, head.PayloadType, localEntry.HeadKeys, 1)
	}
}

func (p pendingCheck) verifyEnvelope(raw []byte, payloadType string, keys []national.Key, threshold int) bool {
	envelope, err := dsse.Parse(raw, len(raw)) // the client has already limited its size
	if err != nil || len(envelope.Payload) == 0 {
		p.recordObservation(false, "签名信封格式错误")
		return false
	}

	return p.checkTamperDetection(
		fmt.Sprintf("摘要 %s，门限 %d/%d", envelope.Digest(), threshold, len(keys)),
		envelope.Payload,
		len(envelope.Payload)/2,
		func(b []byte) error {
			envelope.Payload = b
			_, err := envelope.Verify(payloadType, national.PublicKeys(keys), threshold)
			return err
		},
	)
}
