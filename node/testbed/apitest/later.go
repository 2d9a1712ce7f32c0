package apitest

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
)

// Later makes a node look like one of a later release. It adds a first member to every object of
// every JSON response and line, and gives the members that values names those values. It leaves
// signed envelopes and maps as they are. It does not stream.
func Later(node http.Handler, values map[string]any) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got := httptest.NewRecorder()
		node.ServeHTTP(got, r)
		body := got.Body.Bytes()
		if strings.Contains(got.Header().Get("Content-Type"), "json") && !bytes.HasPrefix(body, []byte(`{"payload`)) {
			in := json.NewDecoder(bytes.NewReader(body))
			in.UseNumber()
			body = nil
			for v := any(nil); in.Decode(&v) == nil; v = nil {
				alter(v, values)
				text, _ := json.Marshal(v) // it was read from JSON
				body = append(append(body, text...), '\n')
			}
		}

		maps.Copy(w.Header(), got.Header())
		w.Header().Del("Content-Length")
		w.WriteHeader(got.Code)
		_, _ = w.Write(body)
	})
}

func alter(v any, values map[string]any) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			alter(item, values)
		}
	case map[string]any:
		for name, member := range v {
			if value, found := values[name]; found {
				v[name] = value
			} else if name != "envelope" && name != "fields" && name != "refusals" {
				alter(member, values)
			}
		}

		v["Added"] = json.RawMessage(`{"result":"valid","list":[null,-1.5]}`) // capitals are written first
		v["Result"] = "valid"
	}
}
