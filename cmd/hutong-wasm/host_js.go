package main

import (
	"encoding/json"
	"errors"
	"syscall/js"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
)

// A store is the pack.Store of the page. The global object hutongStore must have get(name) and
// put(name, bytes), which return promises. Names are hexadecimal, and get resolves to undefined for
// an unknown one. Other calls of the engine run while one waits for the store.
type store struct{}

var errStorage = errors.New("the browser's storage failed")

func (store) Get(name trust.Digest) ([]byte, error) {
	content, err := askStore("get", name.String())
	if err != nil || !content.Truthy() {
		return nil, err
	}

	return goBytes(content), nil
}

func (store) Put(name trust.Digest, content []byte) error {
	_, err := askStore("put", name.String(), jsBytes(content))
	return err
}

func askStore(method string, args ...any) (value js.Value, err error) {
	settled := make(chan struct{})
	resolved := js.FuncOf(func(_ js.Value, args []js.Value) any {
		value = args[0]
		close(settled)
		return nil
	})

	rejected := js.FuncOf(func(js.Value, []js.Value) any {
		err = errStorage
		close(settled)
		return nil
	})

	defer resolved.Release()
	defer rejected.Release()

	js.Global().Get("hutongStore").Call(method, args...).Call("then", resolved, rejected)
	<-settled
	return value, err
}

func goBytes(array js.Value) []byte {
	b := make([]byte, array.Length())
	js.CopyBytesToGo(b, array)
	return b
}

func jsBytes(b []byte) js.Value {
	array := js.Global().Get("Uint8Array").New(len(b))
	js.CopyBytesToJS(array, b)
	return array
}

type answer struct {
	Value  any          `json:"value,omitzero"`
	Code   string       `json:"code,omitzero"` // of a refusal, or storage, damaged or failed
	Detail string       `json:"detail,omitzero"`
	Part   trust.Digest `json:"part,omitzero"` // with damaged: the page must fetch it again
}

func answerOf(value any, err error) answer {
	if err == nil {
		return answer{Value: value}
	}

	a := answer{Code: "failed", Detail: err.Error()}
	if errors.Is(err, errStorage) {
		a.Code = "storage"
	} else if bad, ok := errors.AsType[*pack.PartError](err); ok {
		a.Code = "damaged"
		a.Part = bad.Digest
	} else if refusal, ok := trust.AsRefusal(err); ok {
		a.Code = string(refusal.Code)
	}

	return a
}

// export returns a function that takes an object and a callback. The callback gets the JSON text of
// an answer.
func export(f func(js.Value) (any, error)) js.Func {
	return js.FuncOf(func(_ js.Value, args []js.Value) any {
		go func() { // only a goroutine of its own may wait for the store
			text, err := json.Marshal(answerOf(f(args[0])))
			if err != nil {
				text = []byte(`{"code":"failed"}`)
			}

			args[1].Invoke(string(text))
		}()

		return nil
	})
}
