package browsertest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"
)

type object = map[string]any

// A bidiConn is a WebDriver BiDi connection (https://www.w3.org/TR/webdriver-bidi/). It is safe for
// concurrent use.
type bidiConn struct {
	conn         net.Conn
	writeMu      sync.Mutex
	lastID       atomic.Int64
	pendingCalls sync.Map // maps a command ID to the chan bidiMessage for its response
	listeners    sync.Map // maps a window ID to the func(bidiEvent) for its events
}

type bidiMessage struct {
	ID             int64
	Error, Message string
	Result         json.RawMessage
	Params         bidiEvent
}

// A bidiEvent has the fields of log.entryAdded and network.beforeRequestSent.
type bidiEvent struct {
	Source            struct{ Context string }
	Type, Level, Text string

	Context   string
	IsBlocked bool
	Request   struct{ Request, URL string }
}

// dialBidi connects, and reads messages until the browser exits.
func dialBidi(ctx context.Context, address string) (*bidiConn, error) {
	conn, _, _, err := ws.Dial(ctx, address)
	if err != nil {
		return nil, err
	}

	b := &bidiConn{conn: conn}
	go b.readLoop()
	return b, nil
}

func (b *bidiConn) readLoop() {
	defer b.conn.Close()
	for {
		text, err := wsutil.ReadServerText(b.conn)
		var m bidiMessage
		if err != nil || json.Unmarshal(text, &m) != nil {
			return // later calls fail
		}

		if responseCh, ok := b.pendingCalls.Load(m.ID); ok {
			responseCh.(chan bidiMessage) <- m
		} else if listener, ok := b.listeners.Load(cmp.Or(m.Params.Context, m.Params.Source.Context)); ok {
			listener.(func(bidiEvent))(m.Params)
		}
	}
}

// call sends a command and decodes its response into result, which may be nil.
func (b *bidiConn) call(ctx context.Context, method string, params object, result any) error {
	id := b.lastID.Add(1)
	responseCh := make(chan bidiMessage, 1)
	b.pendingCalls.Store(id, responseCh)
	defer b.pendingCalls.Delete(id)

	text, err := json.Marshal(object{"id": id, "method": method, "params": params})
	if err != nil {
		return err
	}

	b.writeMu.Lock()
	err = wsutil.WriteClientText(b.conn, text)
	b.writeMu.Unlock()
	if err != nil {
		return err
	}

	select {
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", method, ctx.Err())
	case m := <-responseCh:
		if m.Error != "" {
			return fmt.Errorf("%s: %s: %s", method, m.Error, m.Message)
		}

		if result == nil {
			return nil
		}

		return json.Unmarshal(m.Result, result)
	}
}

// remoteValueToJSON turns a decoded script.RemoteValue into what JSON.stringify would give for it.
func remoteValueToJSON(remote any) any {
	value, ok := remote.(object)
	if !ok {
		return remote // the key of a property
	}

	items, _ := value["value"].([]any)
	switch value["type"] {
	case "array":
		for i, item := range items {
			items[i] = remoteValueToJSON(item)
		}

		return items
	case "object":
		properties := object{}
		for _, item := range items {
			pair := item.([]any)
			properties[fmt.Sprint(pair[0])] = remoteValueToJSON(pair[1])
		}

		return properties
	case "string", "number", "boolean":
		return value["value"]
	}

	return nil
}
