package httpapi_test

import (
	"strings"

	"github.com/hutong-project/hutong/node/query/sharing"
	"github.com/hutong-project/hutong/node/server/route"
)

const (
	nationalPath = sharing.DefaultPrefix + "/"
	askMembers   = " useCause clerk province"
	byHolder     = "certTypeCode! holderCode! holderTypeCode! certNo"
	copyMembers  = "certificateIdentifier! certificateCopyCause certificateCopyExpiringTime fileType authCode"
	infoMembers  = " useCause! clerk province authCode"
)

// sharingDocs describes the operations of package sharing, whose tests check that none is missing.
// "!" marks a required member of data.
var sharingDocs = []struct{ path, zh, en, members, returns string }{
	{
		nationalPath + "query",
		"证照检索",
		"Find a holder's licences",
		"certificateHolderCode! certificateTypeCode! certificateHolder certificateHolderTypeCode" + askMembers,
		"[{certificateIdentifier, certificateName}]",
	},
	{
		nationalPath + "queryinfo",
		"证照信息获取",
		"Read fields",
		"certificateIdentifier! metadataRange authCode" + askMembers,
		"{certificateData}",
	},
	{
		nationalPath + "downloadfile",
		"证照文件下载",
		"Get a copy",
		copyMembers + askMembers,
		"{certificateIdentifier, contentType, content}",
	},
	{
		nationalPath + "getdownloadurl",
		"获取下载地址",
		"Get a link to a copy",
		copyMembers + askMembers,
		"{certificateIdentifier, contentType, content}",
	},
	{
		nationalPath + "verifyinfo",
		"证照信息验证",
		"Compare fields",
		"certificateData!" + askMembers,
		"{result, message}",
	},
	{nationalPath + "verifyfile", "证照文件验证", "Verify a file", "certificate!", "{result, message}"},
	{"/CertShare/queryCertInfo", "按标识获取信息", "Read fields", "certIdentifier!" + infoMembers, "{certData}"},
	{
		"/CertShare/queryCertInfoByHolderCode",
		"按持证人获取信息",
		"Read fields by holder",
		byHolder + infoMembers,
		"{certData}",
	},
	{"/CertShare/getDataByHolder", "按持证人获取信息", "Read fields by holder", byHolder + infoMembers, "{certData}"},
	{
		"/CertShare/queryCertInfoByQRcode",
		"按二维码获取信息",
		"Read fields by a scanned code",
		"qrcode! certTypeCode pattern" + infoMembers,
		"{certData}",
	},
	{
		"/CertShare/getDateByQRcode",
		"按二维码获取信息",
		"Read fields by a scanned code",
		"qrcode! certTypeCode pattern" + infoMembers,
		"{certData}",
	},
	{
		"/CertShare/queryCertInfosByVerifyTrx",
		"凭授权获取信息",
		"Read fields after consent",
		"trxId! certTypeCode! clerk",
		"{certData}",
	},
	{
		"/CertShare/downloadFile",
		"证照文件下载",
		"Get a copy",
		copyMembers + askMembers,
		"{certIdentifier, contentType, content}",
	},
	{"/CertShare/downloadUrl", "获取下载地址", "Get a link to a copy",
		"certIdentifier! expiryTime fileType authCode" + askMembers, "{certIdentifier, contentType, content}"},
	{"/CertShare/downloadUrlsByHolderCode", "按持证人获取下载地址", "Get links by holder",
		byHolder + " expiryTime fileType" + askMembers, "[{certIdentifier, contentType, content}]"},
	{
		"/CertShare/verifyCertInfo",
		"证照信息验证",
		"Compare fields",
		"certTypeCode! certData!" + askMembers,
		"{result, message}",
	},
	{
		"/CertShare/verifyFile",
		"证照文件验证",
		"Verify a file",
		"contentType! content! certTypeCode useCause",
		"{result, message}",
	},
	{
		"/CertShare/getCertRemarkInfo",
		"字段说明",
		"List the standard fields",
		"certTypeCode! certName",
		"{certTypeCode, certData}",
	},
	{
		"/gb/csj/zzj/verifyqrcode.do",
		"扫码登录",
		"Name the person who shows a live code",
		"qrcode! pattern" + askMembers,
		"{userinfo}",
	},
	{
		"/ChannelVerify/begin/verify",
		"请求持证人授权",
		"Ask for the holder's consent",
		"qrcode! certCodes!" + askMembers,
		"{trxId}",
	},
	{"/ChannelVerify/current/status", "查询授权状态", "Poll for consent", "trxId!", "{verifyStatus}"},
}

// membersOf returns the schema of an object with the given members, in the notation of sharingDocs.
func membersOf(members string) object {
	other := map[string]string{
		"useCause":      "object",
		"certData":      "object",
		"metadataRange": "array",
		"certCodes":     "array",
		"status":        "integer",
	}
	properties := object{}
	required := []string{}
	for member := range strings.FieldsSeq(members) {
		name, needed := strings.CutSuffix(member, "!")
		properties[name] = object{"type": "string"}
		if other[name] != "" {
			second := object{"type": other[name]}
			if other[name] == "array" {
				second["items"] = object{}
			}

			properties[name] = object{"oneOf": []any{properties[name], second}}
		}

		if needed {
			required = append(required, name)
		}
	}

	return object{"type": "object", "properties": properties, "required": required}
}

// sharingPaths returns the OpenAPI paths of GB/T 36906 and CertShare.
func sharingPaths() object {
	message := func(head string, data object) object {
		return object{route.JSONMediaType: object{"schema": object{
			"type":       "object",
			"required":   []string{"head", "data"},
			"properties": object{"head": membersOf(head), "data": data},
		}}}
	}

	paths := object{}
	add := func(method, path, zh, en string, o object) {
		o["operationId"] = method + strings.ReplaceAll(path, "/", "-")
		o["summary"] = en
		o["x-summary-zh"] = zh
		o["tags"] = []string{tagOf(path)}
		paths[path] = object{method: o}
	}

	for _, d := range sharingDocs {
		add("post", d.path, d.zh, d.en, object{
			"description": "需要 Needs api.sharing (docs/reference/sharing.md). 访问令牌 Access token: authority or requester, in head.accessToken",
			"requestBody": object{"required": true, "content": message("accessToken! accessId", membersOf(d.members))},
			"responses": object{
				"200": object{
					"description": "Success if head.status is 0, otherwise a refusal",
					"content": message("status! message!", object{
						"description": "Unless refused or encrypted: " + d.returns,
					}),
				},
				"408": object{
					"description": "The upload has stalled",
					"content":     message("status! message!", object{}),
				},
			},
		})
	}

	add("get", "/CertShare/zzgxpt/download", "凭链接下载加注件", "Fetch a copy through a single-use link", object{
		"parameters": []object{{
			"name":        "id",
			"in":          "query",
			"required":    true,
			"description": "The opaque value in the link that the node returned.",
			"schema":      object{"type": "string"},
		}},
		"responses": object{
			"200":     object{"description": "OK", "content": contentOf("application/ofd application/pdf", nil, nil)},
			"default": object{"description": "The link is unusable, or the copy was refused"},
		},
	})
	return paths
}
