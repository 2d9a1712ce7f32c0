//go:build integration

package nodetest_test

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestOldClients(t *testing.T) {
	for _, store := range []string{"gbt36906", "certshare"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) { testOldClients(t, ctx, store) })
		})
	}
}

func testOldClients(t *testing.T, ctx context.Context, store string) {
	f := nodetest.StartReady(t, ctx, nodetest.Plan{
		EnableQueries: true,
		Clusters: []nodetest.ClusterPlan{
			{Province: asking, NodeCount: 3},
			{
				Province:     home,
				StoreDialect: store,
				Configure: func(c *config.Config) {
					c.Services.Rights = append(c.Services.Rights, config.QueryPermission{
						Province:   string(asking),
						Authority:  "*",
						Operations: []string{"search", "copy"},
						Law:        "test",
					})
				},
			},
		},
	})

	nodes := f.Nodes()
	v := visit{
		T:         t,
		ctx:       ctx,
		counter:   nodes[0],
		relay:     nodes[1],
		home:      nodes[3],
		requester: f.Requesters[asking],
		store:     f.Stores[home],
	}
	id, original, err := v.store.Issue(name, number)
	v.must(err)

	v.until("the subject key has arrived", func() bool {
		return must(v.counter.Client.Verify(ctx, verdict.Request{Credential: string(original)})).Result == verdict.Valid
	})

	// One set of members serves all operations. call returns the last group of want.
	data := map[string]any{
		"certificateIdentifier": id,
		"certIdentifier":        id,
		"useCause":              purpose,
		"qrcode":                "id=" + id,
		"certCodes":             []string{nodetest.LicenceType},
		"certTypeCode":          nodetest.LicenceType,
		"certificateTypeCode":   nodetest.LicenceType,
		"certificateHolderCode": number,
		"certificateData":       fmt.Sprintf(`{"ZZBS":%q,"CZZT":%q}`, id, clerk),
		"certData":              map[string]string{"holder": name, "holderCode": number},
	}
	call := func(node int, path, want string) string {
		t.Helper()
		got := string(v.http(nodes[node], "POST",
			path, v.requester.Token, string(must(json.Marshal(map[string]any{"data": data})))))
		m := regexp.MustCompile(want).FindStringSubmatch(got)
		if m == nil {
			t.Fatalf("%s = %.600s, want %s", path, got, want)
		}

		return m[len(m)-1]
	}

	const (
		national = "/license/national/"
		content  = `"content":"([^"]+)"`
	)
	judge := func(file []byte, message, result string) {
		t.Helper()
		data["certificate"] = file
		defer delete(data, "certificate")

		strict := must(v.counter.Client.Verify(ctx, verdict.Request{Credential: string(file)}))
		call(0, national+"verifyfile", fmt.Sprintf(`%s \[%s.*"result":"%s"`, message, strict.Result, result))
	}

	call(0, national+"queryinfo", `"status":"1".*code-needed`)
	call(0, national+"verifyinfo", `"result":"6"`)
	data["trxId"] = call(0, "/ChannelVerify/begin/verify", `"trxId":"([^"]+)"`)
	call(1, "/ChannelVerify/current/status", `"verifyStatus":1`)
	_, consent, _ := strings.Cut(data["trxId"].(string), "-")
	v.must(v.home.Client.DecideConsent(ctx, v.store.HoldersToken, consent, api.ConsentDecision{Granted: true}))
	call(2, "/CertShare/queryCertInfosByVerifyTrx", name)
	call(1, "/CertShare/queryCertInfosByVerifyTrx", `"status":100.*code-used`)

	link := must(url.Parse(call(0, "/CertShare/downloadUrl", content))).RequestURI()
	copied := v.http(nodes[1], "GET", link, "", "")
	again := must(f.HTTP.Get(nodes[2].Client.BaseURL() + link))
	v.must(again.Body.Close())
	if again.StatusCode != http.StatusForbidden {
		t.Errorf("the second use of a link = %s", again.Status)
	}

	data["fileType"] = "pdf"
	judge(must(base64.StdEncoding.DecodeString(call(0, "/CertShare/downloadFile", content))), purpose+".*", "0")
	judge(copied, purpose+".*", "0")
	judge(original, "文件验证通过；系统未掌握此文件的有效期截止日期", "0")
	judge(renamed(original), "", "1")
	data["certificate"] = original
	data["certificateHolderName"] = clerk
	call(0, national+"verifyfile", `indeterminate requirement-not-met.*"result":"4"`)
	delete(data, "certificate")
	delete(data, "certificateHolderName")

	call(0, national+"query", "right-needed") // stays in 上海, which has granted no right
	data["province"] = home
	call(0, national+"query", regexp.QuoteMeta(id))
	call(0, "/CertShare/verifyCertInfo", `"result":"0"`)

	v.revoke(id, copied)
	judge(copied, "", "3")
	call(0, "/CertShare/downloadFile", `"status":21`)
}

// renamed forges the holder's name in an OFD file.
func renamed(file []byte) []byte {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, f := range must(zip.NewReader(bytes.NewReader(file), int64(len(file)))).File {
		must(
			must(w.Create(f.Name)).Write(bytes.ReplaceAll(
				must(io.ReadAll(must(f.Open()))),
				[]byte(name),
				[]byte(clerk),
			)),
		)
	}

	must(0, w.Close())
	return out.Bytes()
}
