package httpapi

import (
	_ "embed"

	"github.com/hutong-project/hutong/node/server/route"
)

// openAPIDocument describes the API in OpenAPI 3.1. TestOpenAPI generates it from the routes of a
// node and fails if it is out of date.
//
//go:generate go test -run ^TestOpenAPI$ -openapi
//go:embed openapi.json
var openAPIDocument []byte

func handleOpenAPI(c *route.Call) error { return c.Write(route.JSONMediaType, openAPIDocument) }

// OpenAPI returns the description that the server serves. The caller must not change it.
func OpenAPI() []byte { return openAPIDocument }
