package pack

import (
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

var ReadListPart = readListPart

// ReadLayers returns a function that looks a credential up in these parts.
func ReadLayers(parts ...[]byte) (func(authority string, s trust.Subject) bool, error) {
	layers := make([]parsedLayer, len(parts))
	for i, part := range parts {
		var err error
		if layers[i], err = readLayer(part); err != nil {
			return nil, err
		}
	}

	return func(authority string, s trust.Subject) bool {
		return mayContain(layers, setKey{authority, statuslog.KindCredential}, s)
	}, nil
}
