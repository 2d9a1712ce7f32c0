package main

import (
	"syscall/js"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
)

// main defines the global object hutong. See export for how its functions are called, and store for
// what they need.
func main() {
	var e engine
	js.Global().Set("hutong", map[string]any{
		"receive": export(receive),
		"reopen":  export(e.reopen),
		"stage":   export(e.stage),
		"commit":  export(e.commit),
		"forget":  export(e.forget),
		"summary": export(e.summary),
		"judge":   export(e.judge),
		"sight":   export(sight),
		"show":    export(e.show),
	})
	select {}
}

// An engine holds the pack in use. A new pack is staged until the page has stored it.
type engine struct{ current, staged *pack.Pack }

var errNoPack = trust.Refuse(trust.NotReady, "no offline pack")

// receive stores the parts in {bytes}, a node's answer. It returns the signed manifest, the parts
// that it pins, and how many arrived.
func receive(arg js.Value) (any, error) {
	manifest, pinned, arrived, err := pack.ReadResponse(bytesOf(arg))
	if err != nil {
		return nil, err
	}

	for name, part := range arrived {
		if err := (store{}).Put(name, part); err != nil {
			return nil, err
		}
	}

	return map[string]any{"manifest": manifest, "pinned": pinned, "arrived": len(arrived)}, nil
}

// stage verifies the new manifest in {bytes}, and returns the names in the store that its pack uses.
func (e *engine) stage(arg js.Value) (any, error) {
	e.staged = nil
	v, err := pack.Verify(bytesOf(arg), store{})
	if err == nil && e.current != nil {
		err = v.CheckFollows(e.current)
	}

	if err != nil {
		return nil, err
	}

	e.staged = v
	return v.NamesInUse(), nil
}

// reopen puts the stored manifest in {bytes} to use.
func (e *engine) reopen(arg js.Value) (_ any, err error) {
	e.current, err = pack.Reopen(bytesOf(arg), store{})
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

	return e.verdict(arg, false)
}

// show returns {shown, record} for {bytes, clock, page}. The page must store the record, if there
// is one, before it shows anything.
func (e *engine) show(arg js.Value) (any, error) {
	if e.current == nil {
		return nil, errNoPack
	}

	v, err := e.verdict(arg, true)
	if err != nil {
		return nil, err
	}

	return map[string]any{"shown": disclosure.Show(v, arg.Get("page").Int(), 0), "record": disclosure.NewRecord(v)}, nil
}

func (e *engine) verdict(arg js.Value, disclose bool) (*verdict.Verdict, error) {
	r := verdict.Request{Credential: string(bytesOf(arg)), AcceptStale: true, Disclose: disclose}
	if at := arg.Get("validAt"); at.Truthy() {
		r.ValidAt = trust.Time(at.Int())
	}

	return e.current.Judge(r, clockOf(arg))
}

// sight tells whether the camera's frame in {bytes} shows a code.
func sight(arg js.Value) (any, error) {
	return formats.Detect(bytesOf(arg), budget.New(verdict.MaxWork, nil))
}

func bytesOf(arg js.Value) []byte { return goBytes(arg.Get("bytes")) }

// clockOf reads times in seconds since 1970.
func clockOf(arg js.Value) pack.Clock {
	at := func(name string) trust.Time { return trust.Time(arg.Get("clock").Get(name).Int()) }
	return pack.Clock{Now: at("now"), ReceivedAt: at("received"), HighWaterMark: at("latest")}
}
