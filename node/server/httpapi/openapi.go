package httpapi

import (
	_ "embed"

	"github.com/hutong-project/hutong/node/server/route"
)

// These describe the API in OpenAPI 3.1. TestOpenAPI generates them from the routes of a node, and
// fails if they are out of date.
//
//go:generate go test -run ^TestOpenAPI$ -openapi
var (
	//go:embed openapi.json
	fullDocument []byte
	//go:embed openapi_integrators.json
	integratorsDocument []byte
)

func handleOpenAPI(c *route.Call) error { return c.Write(route.JSONMediaType, integratorsDocument) }

// OpenAPI returns the description of all routes, for tests. The server serves only the part that is
// meant for integrators. The caller must not change the result.
func OpenAPI() []byte { return fullDocument }
