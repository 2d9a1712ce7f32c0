package httpapi

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/sharing"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/verdict"
)

func withSharing(c *Config) {
	c.Sharing = sharing.New(sharing.Config{Authenticate: func(token string) (sharing.Client, bool) { return sharing.Client{}, token == "T0" }})
}

func TestVerifyFileGivesTheSameVerdict(t *testing.T) {
	w := open(t)
	f := w.frontWith(t, withSharing)
	good, _ := issue(t, w.own)
	for file, results := range map[string]string{
		good: "00", "<html>": "24", string(ofdtest.Document().With("large.bin", noise(100<<10)).Zip(t)): "24",
	} {
		var v verdict.Verdict
		read(t, f.send(request{method: http.MethodPost, path: verify, kind: formats.OFDType, body: file}), &v)
		want := []string{string(v.Result)}
		for _, r := range v.Reasons {
			want = append(want, string(r.Code))
		}
		body := fmt.Sprintf(`{"data":{"certificate":%q,"content":%[1]q,"contentType":"base64"}}`, base64.StdEncoding.EncodeToString([]byte(file)))
		for i, path := range []string{"/license/national/verifyfile", "/CertShare/verifyFile"} {
			got := f.send(request{method: http.MethodPost, path: path, token: "T0", body: body}).Body.String()
			if !strings.Contains(got, fmt.Sprintf(`%v","result":"%c"`, want, results[i])) {
				t.Errorf("%s: %s, want %v and result %c", path, got, want, results[i])
			}
		}
	}
}

func TestSharingRefusesInItsDialect(t *testing.T) {
	f := open(t).frontWith(t, func(c *Config) {
		withSharing(c)
		c.Gate = gate(t, []string{"0.0.0.0/0", "::/0"}, 0.001, 3)
	})
	for _, c := range []struct {
		operation string
		padding   int
		status    string
	}{{"query", 64 << 10, "4"}, {"verifyfile", 12<<20 - 2, "1"}, {"verifyfile", 12 << 20, "4"}, {"query", 0, "16"}} {
		w := f.send(request{method: http.MethodPost, path: "/license/national/" + c.operation, body: "{}" + strings.Repeat(" ", c.padding)})
		if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `"status":"`+c.status+`"`) {
			t.Errorf("%+v: %d %s", c, w.Code, w.Body)
		}
	}
}
