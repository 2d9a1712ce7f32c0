package main

import (
	"encoding/json"
	"errors"
	"syscall/js"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/pack"
)

// A browserStore is the pack.Store of the page. The global object hutongStore must have get(name)
// and put(name, bytes), which return promises. Names are hexadecimal, and get resolves to undefined
// for an unknown name. Other engine calls can run while a call waits for the store.
type browserStore struct{}

var errStorage = errors.New("the browser's storage failed")

func (browserStore) Get(name trust.Digest) ([]byte, error) {
	content, err := callStore("get", name.String())
	if err != nil || !content.Truthy() {
		return nil, err
	}

	return goBytes(content), nil
}

func (browserStore) Put(name trust.Digest, content []byte) error {
	_, err := callStore("put", name.String(), jsBytes(content))
	return err
}

func callStore(method string, args ...any) (value js.Value, err error) {
	done := make(chan struct{})
	onResolve := js.FuncOf(func(_ js.Value, args []js.Value) any {
		value = args[0]
		close(done)
		return nil
	})

	onReject := js.FuncOf(func(js.Value, []js.Value) any {
		err = errStorage
		close(done)
		return nil
	})

	defer onResolve.Release()
	defer onReject.Release()

	js.Global().Get("hutongStore").Call(method, args...).Call("then", onResolve, onReject)
	<-done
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

type response struct {
	Value  any          `json:"value,omitzero"`
	Code   string       `json:"code,omitzero"` // a refusal code, or "storage", "damaged" or "failed"
	Detail string       `json:"detail,omitzero"`
	Part   trust.Digest `json:"part,omitzero"` // with "damaged", the part that the page must fetch again
}

func newResponse(value any, err error) response {
	if err == nil {
		return response{Value: value}
	}

	resp := response{Code: "failed", Detail: err.Error()}
	if errors.Is(err, errStorage) {
		resp.Code = "storage"
	} else if partErr, ok := errors.AsType[*pack.PartError](err); ok {
		resp.Code = "damaged"
		resp.Part = partErr.Digest
	} else if refusal, ok := trust.AsRefusal(err); ok {
		resp.Code = string(refusal.Code)
	}

	return resp
}

// exportFunc returns a function that takes an object and a callback. The callback gets the JSON
// text of a response.
func exportFunc(f func(js.Value) (any, error)) js.Func {
	return js.FuncOf(func(_ js.Value, args []js.Value) any {
		go func() { // only a separate goroutine may wait for the store
			text, err := json.Marshal(newResponse(f(args[0])))
			if err != nil {
				text = []byte(`{"code":"failed"}`)
			}

			args[1].Invoke(string(text))
		}()

		return nil
	})
}
