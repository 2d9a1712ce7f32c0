package main

import (
	"encoding/json"
	"syscall/js"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
)

// main defines the global object hutong. Each of its functions takes one object and returns the JSON text of an answer.
func main() {
	var e engine
	js.Global().Set("hutong", map[string]any{
		"stage": export(e.stage), "commit": export(e.commit), "forget": export(e.forget),
		"summary": export(e.summary), "judge": export(e.judge), "sight": export(sight), "show": export(e.show),
	})
	select {}
}

// An engine holds the pack in use. A new pack is staged until the page has stored it.
type engine struct{ current, staged *pack.Verified }

var errNoPack = trust.Refuse(trust.NotReady, "no offline pack")

// stage verifies the pack in {bytes}.
func (e *engine) stage(arg js.Value) (any, error) {
	e.staged = nil
	v, err := pack.Verify(bytesOf(arg))
	if err == nil && e.current != nil {
		err = v.CheckFollows(e.current)
	}
	if err == nil {
		e.staged = v
	}
	return nil, err
}

func (e *engine) commit(js.Value) (any, error) {
	if e.staged == nil {
		return nil, errNoPack
	}
	*e = engine{current: e.staged}
	return nil, nil
}

func (e *engine) forget(js.Value) (any, error) {
	*e = engine{}
	return nil, nil
}

// summary describes the pack at {clock}.
func (e *engine) summary(arg js.Value) (any, error) {
	if e.current == nil {
		return nil, errNoPack
	}
	return e.current.Summary(clockOf(arg)), nil
}

// judge returns the verdict on {bytes, clock, validAt}. The last is optional.
func (e *engine) judge(arg js.Value) (any, error) {
	if e.current == nil {
		return nil, errNoPack
	}
	return e.verdict(arg, false), nil
}

// show returns {shown, record} for {bytes, clock, page}. The page must store the record, if there is one, before it shows anything.
func (e *engine) show(arg js.Value) (any, error) {
	if e.current == nil {
		return nil, errNoPack
	}
	v := e.verdict(arg, true)
	return map[string]any{"shown": disclosure.Show(v, arg.Get("page").Int()), "record": disclosure.RecordOf(v)}, nil
}

func (e *engine) verdict(arg js.Value, disclose bool) *verdict.Verdict {
	r := verdict.Request{Credential: string(bytesOf(arg)), AcceptStale: true, Disclose: disclose}
	if at := arg.Get("validAt"); at.Truthy() {
		r.ValidAt = trust.Time(at.Int())
	}
	return e.current.Judge(r, clockOf(arg))
}

// sight tells whether the camera's frame in {bytes} shows a code.
func sight(arg js.Value) (any, error) {
	return formats.Sight(bytesOf(arg), budget.New(verdict.MaxWork, nil))
}

func bytesOf(arg js.Value) []byte {
	b := make([]byte, arg.Get("bytes").Length())
	js.CopyBytesToGo(b, arg.Get("bytes"))
	return b
}

// clockOf reads times in seconds since 1970.
func clockOf(arg js.Value) pack.Clock {
	at := func(name string) trust.Time { return trust.Time(arg.Get("clock").Get(name).Int()) }
	return pack.Clock{Now: at("now"), Received: at("received"), Latest: at("latest")}
}

type answer struct {
	Value  any    `json:"value,omitzero"`
	Code   string `json:"code,omitzero"` // of a refusal, or "failed"
	Detail string `json:"detail,omitzero"`
}

func export(f func(js.Value) (any, error)) js.Func {
	return js.FuncOf(func(_ js.Value, args []js.Value) any {
		value, err := f(args[0])
		a := answer{Value: value}
		if err != nil {
			a = answer{Code: "failed", Detail: err.Error()}
			if refusal, ok := trust.AsRefusal(err); ok {
				a.Code = string(refusal.Code)
			}
		}
		text, err := json.Marshal(a)
		if err != nil {
			return `{"code":"failed"}`
		}
		return string(text)
	})
}
