package model_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// writeTimeout exceeds the node's own limit for a write that waits for other provinces.
const writeTimeout = 15 * time.Second

type object = map[string]any

// A request is sent as it is if body is a []byte, and otherwise as JSON.
type request struct {
	route     string // such as "POST /v1/verify"
	token     string
	body      any
	mediaType string
	firstLine bool          // ask for NDJSON, and read only the first line
	key       string        // for idempotency
	within    time.Duration // 0: writeWithin
}

// A response has the status 0 if none arrived.
type response struct {
	status  int
	body    []byte
	problem api.Problem
}

func (r response) ok() bool { return r.status == http.StatusOK }

// isRefused reports whether the request has certainly had no effect.
func (r response) isRefused() bool { return r.status/100 == 4 }

func (r response) String() string {
	if r.ok() {
		return "ok"
	}

	return cmp.Or(string(r.problem.Code), "no-response")
}

// call sends a request to a node. It decodes a good response into out, unless out is nil.
func (w *world) call(n *member, q request, out any) (r response) {
	body, raw := q.body.([]byte)
	if !raw && q.body != nil {
		body = must(json.Marshal(q.body))
	}

	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(q.within, writeTimeout))
	defer cancel()

	method, path, _ := strings.Cut(q.route, " ")
	req := must(http.NewRequestWithContext(ctx, method, "http://"+n.cfg.API.Listen+path, bytes.NewReader(body)))
	req.Header.Set("Content-Type", cmp.Or(q.mediaType, "application/json"))
	if q.token != "" {
		req.Header.Set("Authorization", "Bearer "+q.token)
	}

	if q.firstLine {
		req.Header.Set("Accept", api.NDJSONMediaType)
	}

	if q.key != "" {
		req.Header.Set(api.IdempotencyKeyHeader, q.key)
	}

	resp, err := w.client.RoundTrip(req)
	if err != nil {
		return r
	}
	defer resp.Body.Close()

	if r.body, err = io.ReadAll(resp.Body); err != nil {
		return response{}
	}

	r.status = resp.StatusCode
	if !r.ok() {
		out = &r.problem
	} else if q.firstLine {
		r.body, _, _ = bytes.Cut(r.body, []byte("\n"))
	}

	if out != nil && json.Unmarshal(r.body, out) != nil {
		return response{}
	}

	return r
}

// write is call for an operation. It adds the outcome to the history.
func (w *world) write(n *member, q request, out any) response {
	r := w.call(n, q, out)
	route, _, _ := strings.Cut(q.route, "?")
	if parts := strings.Split(route, "/"); len(parts) > 4 {
		route = strings.Join(append(parts[:3], "{id}", parts[4]), "/")
	}

	w.outcomes.add("writes", route, r.String())
	w.notef("%s at %s: %s %s", q.route, n.name, r, r.problem.Detail)
	return r
}

// acknowledge tells the model that the cluster of n has confirmed the facts that match.
func (w *world) acknowledge(n *member, match func(*model.Fact) bool) {
	for _, f := range filter(w.truth.Facts(), match) {
		w.truth.Acknowledge(f, n.home.name(), int64(now()))
	}

	w.catchUp(n)
}

// catchUp has n serve a linearizable read, after which it knows what its cluster has acknowledged.
func (w *world) catchUp(n *member) bool {
	route := fmt.Sprintf("GET /v1/credentials/status?consistency=linearizable&province=%s&handle=%032d", n.home.Code, 1)
	ok := w.call(n, request{route: route, within: time.Second}, nil).ok()
	if ok {
		w.truth.CatchUp(n.truth)
	}

	return ok
}

func (w *world) stateOf(n *member) (s api.NodeState, ok bool) {
	return s, w.call(n, request{route: "GET /v1/node", within: time.Second}, &s).ok()
}

func provinceIn(s api.NodeState, p *province) api.ProvinceState {
	for _, state := range s.Provinces {
		if state.Province == p.Code {
			return state
		}
	}

	return api.ProvinceState{}
}

// signNational signs the next national list, in which change has edited the entry of p.
func (w *world) signNational(p *province, change func(*national.Province)) {
	w.NextNational(func(l *national.List) {
		l.NextUpdate = l.Issued + year
		for i := range l.Provinces {
			if l.Provinces[i].Code == p.Code {
				change(&l.Provinces[i])
			}
		}
	})
}

// sendNational sends n the national lists that it is missing.
func (w *world) sendNational(n *member) {
	s, ok := w.stateOf(n)
	if !ok {
		return
	}

	missing := w.NationalLists
	if s.National != nil {
		missing = w.NationalLists[s.National.Sequence:]
	}

	for _, d := range missing {
		if !w.write(n, request{route: "POST /v1/national-list", body: d.Raw}, nil).ok() {
			return
		}
	}

	n.home.oldEpoch = false
	w.acknowledge(n, func(f *model.Fact) bool { return f.Kind.Record() == model.NationalList })
}

// announceNationalList sends the latest national list to most clusters. The others have to fetch it.
func (w *world) announceNationalList() {
	for _, p := range w.provinces {
		if nodes := running(p.nodes); len(nodes) > 0 && w.chance("told", 80) {
			w.sendNational(pick(w, "node", nodes))
		}
	}
}

// signList signs the province's next trust list.
func (p *province) signList(change func(*list.List)) {
	l := p.DraftList()
	change(l)
	p.RecordList(must(l.Sign(p.listKey)))
}

func (p *province) list() *list.Document { return p.Lists[len(p.Lists)-1] }

// sendList sends n the latest trust list of its province.
func (w *world) sendList(n *member) {
	p := n.home
	if w.write(n, request{route: "POST /v1/trust-lists", token: p.operatorToken, body: p.list().Raw}, nil).ok() {
		w.acknowledge(n, func(f *model.Fact) bool {
			return f.Province == p.name() && f.Kind.Record() == model.TrustList
		})
	}
}

// publishList signs the next trust list and sends it if a node is running. Otherwise the next heal
// does.
func (w *world) publishList(p *province, change func(*list.List)) {
	p.signList(change)
	if nodes := running(p.nodes); len(nodes) > 0 {
		w.sendList(pick(w, "node", nodes))
	}
}
