//go:build integration

package upstream

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/node/query/sharing"
	"github.com/hutong-project/hutong/node/query/sharing/dialect"
	"github.com/hutong-project/hutong/trust/query"
)

// A byteComparingStore has one licence with this name, and compares bytes.
type byteComparingStore string

func (name byteComparingStore) Ask(_ context.Context, q query.Query) query.Answer {
	if q.Holder.Name == "" || q.Holder.Name == string(name) {
		return query.Answer{
			Outcome: query.Answered,
			Status:  "active",
			Match:   query.Same,
			Fields:  map[string]string{dialect.FieldIdentifier: "ID", dialect.FieldHolderName: string(name)},
		}
	}

	return query.Answer{Outcome: query.Answered, Match: query.Different}
}

// The store compares names byte by byte. The client corrects its result: \ue863 and \u4dae are two
// encodings of one character, and a masked or unreadable name proves no match.
func TestStoreThatComparesBytes(t *testing.T) {
	for _, c := range []struct{ stored, stated, want string }{
		{"刘\ue863", "刘\u4dae", "answered same active"},
		{"刘?", "刘\u4dae", "answered cannot-tell"},
		{"刘\u4dae", "刘?", "answered cannot-tell"},
		{"刘?", "刘?", "answered cannot-tell"},
		{"刘*", "刘*", "answered cannot-tell"},
		{"·", "·", "answered cannot-tell"},
		{"刘*", "李伟", "answered different"},
		{"刘\u4dae", "刘龑", "answered different"},
	} {
		s := newClientForStore(t, "gbt36906", sharing.New(sharing.Config{
			Sender:       byteComparingStore(c.stored),
			Authenticate: func(string) (sharing.Client, bool) { return sharing.Client{}, true },
		}).ServeHTTP)
		q := newQuery(query.OpCompare)
		q.Holder.Name = c.stated
		q.Fields[dialect.FieldHolderName] = c.stated
		if got := summarize(s.Ask(t.Context(), q)); got != c.want {
			t.Errorf("comparison of %+q with %+q = %q, want %q", c.stated, c.stored, got, c.want)
		}
	}
}

// The store sends the name 郑伟 in GBK. The client decodes it if the Content-Type header or the
// setting says so, and the setting takes precedence.
func TestCharsetOfAStore(t *testing.T) {
	for _, c := range []struct{ header, setting, want string }{
		{header: "GBK", want: "郑伟"},
		{header: "UTF-8", setting: "gbk", want: "郑伟"},
		{want: ""},
	} {
		s := newClientForStore(t, "certshare", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json;charset="+c.header)
			fmt.Fprint(w, `{"head":{"status":0},"data":{"certData":{"zzbs":"ID","czzt":"`+"\xd6\xa3\xce\xb0"+`"}}}`)
		})

		s.cfg.Charset = c.setting
		if got := s.Ask(t.Context(), newQuery(query.OpInfo)).Fields[dialect.FieldHolderName]; got != c.want {
			t.Errorf("header %q, setting %q: the name is %q, want %q", c.header, c.setting, got, c.want)
		}
	}
}
