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

// main defines the global object hutong. See exportFunc for how its functions are called, and
// browserStore for what they need.
func main() {
	var e engine
	js.Global().Set("hutong", map[string]any{
		"receive": exportFunc(receiveParts),
		"reopen":  exportFunc(e.reopenPack),
		"stage":   exportFunc(e.stagePack),
		"commit":  exportFunc(e.commitPack),
		"forget":  exportFunc(e.forgetPack),
		"summary": exportFunc(e.packSummary),
		"judge":   exportFunc(e.judge),
		"sight":   exportFunc(detectBarcode),
		"show":    exportFunc(e.discloseCredential),
	})
	select {}
}

// An engine holds the pack in use. A new pack is staged until the page has stored it.
type engine struct{ currentPack, stagedPack *pack.Pack }

var errNoPack = trust.Refuse(trust.NotReady, "no offline pack")

// receiveParts stores the parts in {bytes}, a node's response. It returns the signed manifest, the
// parts that it pins, and how many arrived.
func receiveParts(arg js.Value) (any, error) {
	manifest, pinnedParts, receivedParts, err := pack.ReadResponse(bytesArg(arg))
	if err != nil {
		return nil, err
	}

	for name, part := range receivedParts {
		if err := (browserStore{}).Put(name, part); err != nil {
			return nil, err
		}
	}

	return map[string]any{"manifest": manifest, "pinned": pinnedParts, "arrived": len(receivedParts)}, nil
}

// stagePack verifies the new manifest in {bytes}, and returns the names in the store that its pack
// uses.
func (e *engine) stagePack(arg js.Value) (any, error) {
	e.stagedPack = nil
	verifiedPack, err := pack.Verify(bytesArg(arg), browserStore{})
	if err == nil && e.currentPack != nil {
		err = verifiedPack.CheckFollows(e.currentPack)
	}

	if err != nil {
		return nil, err
	}

	e.stagedPack = verifiedPack
	return verifiedPack.NamesInUse(), nil
}

// reopenPack makes the pack whose stored manifest is in {bytes} the current pack.
func (e *engine) reopenPack(arg js.Value) (_ any, err error) {
	e.currentPack, err = pack.Reopen(bytesArg(arg), browserStore{})
	return nil, err
}

func (e *engine) commitPack(js.Value) (any, error) {
	if e.stagedPack == nil {
		return nil, errNoPack
	}

	*e = engine{currentPack: e.stagedPack}
	return nil, nil
}

func (e *engine) forgetPack(js.Value) (any, error) {
	*e = engine{}
	return nil, nil
}

// packSummary describes the pack at {clock}.
func (e *engine) packSummary(arg js.Value) (any, error) {
	if e.currentPack == nil {
		return nil, errNoPack
	}

	return e.currentPack.Summary(clockArg(arg)), nil
}

// judge returns the verdict on {bytes, clock, validAt}. validAt is optional.
func (e *engine) judge(arg js.Value) (any, error) {
	if e.currentPack == nil {
		return nil, errNoPack
	}

	return e.judgeCredential(arg, false)
}

// discloseCredential returns {shown, record} for {bytes, clock, page}. The page must store the
// record, if there is one, before it shows anything.
func (e *engine) discloseCredential(arg js.Value) (any, error) {
	if e.currentPack == nil {
		return nil, errNoPack
	}

	v, err := e.judgeCredential(arg, true)
	if err != nil {
		return nil, err
	}

	return map[string]any{"shown": disclosure.Show(v, arg.Get("page").Int(), 0), "record": disclosure.NewRecord(v)}, nil
}

func (e *engine) judgeCredential(arg js.Value, disclose bool) (*verdict.Verdict, error) {
	r := verdict.Request{Credential: string(bytesArg(arg)), AcceptStale: true, Disclose: disclose}
	if validAt := arg.Get("validAt"); validAt.Truthy() {
		r.ValidAt = trust.Time(validAt.Int())
	}

	return e.currentPack.Judge(r, clockArg(arg))
}

// detectBarcode reports whether the camera's frame in {bytes} shows a code.
func detectBarcode(arg js.Value) (any, error) {
	return formats.DetectQRCodes(bytesArg(arg), budget.New(verdict.MaxWork, nil))
}

func bytesArg(arg js.Value) []byte { return goBytes(arg.Get("bytes")) }

// clockArg reads times in seconds since 1970.
func clockArg(arg js.Value) pack.Clock {
	readTime := func(name string) trust.Time { return trust.Time(arg.Get("clock").Get(name).Int()) }
	return pack.Clock{Now: readTime("now"), ReceivedAt: readTime("received"), HighWaterMark: readTime("latest")}
}
