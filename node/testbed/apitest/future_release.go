package apitest

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
)

// SimulateLaterRelease makes a node look as if it ran a later release. It adds a first member to
// every object of every JSON response and line, and sets each member that is named in overrides to
// the value given there. It leaves signed envelopes and maps unchanged. It does not stream.
func SimulateLaterRelease(node http.Handler, overrides map[string]any) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		recorder := httptest.NewRecorder()
		node.ServeHTTP(recorder, r)
		body := recorder.Body.Bytes()
		if strings.Contains(recorder.Header().Get("Content-Type"), "json") &&
			!bytes.HasPrefix(body, []byte(`{"payload`)) {
			decoder := json.NewDecoder(bytes.NewReader(body))
			decoder.UseNumber()
			body = nil
			for v := any(nil); decoder.Decode(&v) == nil; v = nil {
				addFutureMembers(v, overrides)
				text, _ := json.Marshal(v) // it was read from JSON
				body = append(append(body, text...), '\n')
			}
		}

		maps.Copy(w.Header(), recorder.Header())
		w.Header().Del("Content-Length")
		w.WriteHeader(recorder.Code)
		_, _ = w.Write(body)
	})
}

func addFutureMembers(v any, overrides map[string]any) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			addFutureMembers(item, overrides)
		}
	case map[string]any:
		for name, member := range v {
			if value, found := overrides[name]; found {
				v[name] = value
			} else if name != "envelope" && name != "fields" && name != "refusals" {
				addFutureMembers(member, overrides)
			}
		}

		v["Added"] = json.RawMessage(`{"result":"valid","list":[null,-1.5]}`) // capitals are written first
		v["Result"] = "valid"
	}
}
