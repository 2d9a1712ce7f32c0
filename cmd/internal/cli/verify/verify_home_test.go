//go:build integration

package verify

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/verdict"
)

func TestThePhotoIsNotPrinted(t *testing.T) {
	answer := query.Answer{
		Outcome: query.Answered,
		Body: []byte(`{"licences":[{"type":"11100000000013127D001","authority":"440100","status":"active",
			"fields":{"address":"某路","holderPhoto":"iVBOR"}}]}`),
	}
	v := verdict.JudgeHomeAnswer(
		nil,
		verdict.Input{Now: 1},
		verdict.HomeAnswer{},
		&query.Query{Home: "440000"},
		&answer,
	)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(v)
	}))
	defer node.Close()

	for _, format := range []string{"--output=table", "--output=json"} {
		var out bytes.Buffer
		args := []string{"verify", format, "--node", node.URL, "-"}
		exit := clitest.Run(Command(), args, strings.NewReader("https://app.example/1"), &out, &out)
		if exit != cli.ExitOK {
			t.Errorf("verify %s: exit code = %d, want 0:\n%s", format, exit, &out)
		}

		if !strings.Contains(out.String(), "某路") {
			t.Errorf("verify %s: the output is missing the address:\n%s", format, &out)
		}

		if strings.Contains(out.String(), "iVBOR") {
			t.Errorf("verify %s: the output contains the photo:\n%s", format, &out)
		}
	}
}
