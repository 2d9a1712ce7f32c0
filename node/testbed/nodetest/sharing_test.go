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

// Clients of the GB/T 36906 and CertShare interfaces can query, download and verify a licence in
// another province, with either kind of store.
func TestOldClients(t *testing.T) {
	for _, store := range []string{"gbt36906", "certshare"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
				f := nodetest.StartReady(t, ctx, nodetest.Plan{
					EnableQueries: true,
					Clusters: []nodetest.ClusterPlan{
						{Province: askingProvince, NodeCount: 3},
						{
							Province:     home,
							StoreDialect: store,
							Configure: func(c *config.Config) {
								c.Services.Rights = append(c.Services.Rights, config.QueryPermission{
									Province:   string(askingProvince),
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
					requester: f.Requesters[askingProvince],
					store:     f.Stores[home],
				}
				id, original, err := v.store.Issue(holderName, holderNumber)
				v.must(err)

				v.waitFor("the subject key has arrived", func() bool {
					request := verdict.Request{Credential: string(original)}
					return must(v.counter.Client.Verify(ctx, request)).Result == verdict.Valid
				})

				// One set of members serves all operations. postAndMatch returns the last group of want.
				data := map[string]any{
					"certificateIdentifier": id,
					"certIdentifier":        id,
					"useCause":              purpose,
					"qrcode":                "id=" + id,
					"certCodes":             []string{nodetest.LicenceType},
					"certTypeCode":          nodetest.LicenceType,
					"certificateTypeCode":   nodetest.LicenceType,
					"certificateHolderCode": holderNumber,
					"certificateData":       fmt.Sprintf(`{"ZZBS":%q,"CZZT":%q}`, id, clerk),
					"certData":              map[string]string{"holder": holderName, "holderCode": holderNumber},
				}
				postAndMatch := func(node *nodetest.Node, path, want string) string {
					t.Helper()
					got := string(v.sendHTTP(node, "POST",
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
				assertFileVerdict := func(file []byte, message, result string) {
					t.Helper()
					data["certificate"] = file
					defer delete(data, "certificate")

					strict := must(v.counter.Client.Verify(ctx, verdict.Request{Credential: string(file)}))
					postAndMatch(nodes[0], national+"verifyfile",
						fmt.Sprintf(`%s \[%s.*"result":"%s"`, message, strict.Result, result))
				}

				// The licence's details need the holder's consent, which works once.
				postAndMatch(nodes[0], national+"queryinfo", `"status":"1".*code-needed`)
				postAndMatch(nodes[0], national+"verifyinfo", `"result":"6"`)
				data["trxId"] = postAndMatch(nodes[0], "/ChannelVerify/begin/verify", `"trxId":"([^"]+)"`)
				postAndMatch(nodes[1], "/ChannelVerify/current/status", `"verifyStatus":1`)
				_, consent, _ := strings.Cut(data["trxId"].(string), "-")
				grant := api.ConsentDecision{Granted: true}
				v.must(v.home.Client.DecideConsent(ctx, v.store.HoldersToken, consent, grant))
				postAndMatch(nodes[2], "/CertShare/queryCertInfosByVerifyTrx", holderName)
				postAndMatch(nodes[1], "/CertShare/queryCertInfosByVerifyTrx", `"status":100.*code-used`)

				// A download link works once, at any node.
				link := must(url.Parse(postAndMatch(nodes[0], "/CertShare/downloadUrl", content))).RequestURI()
				copied := v.sendHTTP(nodes[1], "GET", link, "", "")
				again := must(f.HTTP.Get(nodes[2].Client.BaseURL() + link))
				v.must(again.Body.Close())
				if again.StatusCode != http.StatusForbidden {
					t.Errorf("the second use of a link = %s", again.Status)
				}

				// A file gets the result 0 if it is valid, 1 if forged, 3 if revoked, and 4 if undecided.
				data["fileType"] = "pdf"
				downloaded := postAndMatch(nodes[0], "/CertShare/downloadFile", content)
				assertFileVerdict(must(base64.StdEncoding.DecodeString(downloaded)), purpose+".*", "0")
				assertFileVerdict(copied, purpose+".*", "0")
				assertFileVerdict(original, "文件验证通过；系统未掌握此文件的有效期截止日期", "0")
				assertFileVerdict(forgeHolderName(original), "", "1")
				data["certificate"] = original
				data["certificateHolderName"] = clerk
				postAndMatch(nodes[0], national+"verifyfile", `indeterminate requirement-not-met.*"result":"4"`)
				delete(data, "certificate")
				delete(data, "certificateHolderName")

				postAndMatch(nodes[0], national+"query", "right-needed") // stays in 上海, which has granted no right
				data["province"] = home
				postAndMatch(nodes[0], national+"query", regexp.QuoteMeta(id))
				postAndMatch(nodes[0], "/CertShare/verifyCertInfo", `"result":"0"`)

				v.revokeAndWait(id, copied)
				assertFileVerdict(copied, "", "3")
				postAndMatch(nodes[0], "/CertShare/downloadFile", `"status":21`)
			})
		})
	}
}

// forgeHolderName forges the holder's name in an OFD file.
func forgeHolderName(file []byte) []byte {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, f := range must(zip.NewReader(bytes.NewReader(file), int64(len(file)))).File {
		content := bytes.ReplaceAll(must(io.ReadAll(must(f.Open()))), []byte(holderName), []byte(clerk))
		must(must(w.Create(f.Name)).Write(content))
	}

	must(0, w.Close())
	return out.Bytes()
}
