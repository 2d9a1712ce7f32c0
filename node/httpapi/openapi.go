package httpapi

import _ "embed"

// openAPIDocument describes the API in OpenAPI 3.1. TestOpenAPI generates it from the handlers' types and fails if it is out of date.
//
//go:generate go test -run ^TestOpenAPI$ -openapi
//go:embed openapi.json
var openAPIDocument []byte

func serveOpenAPI(c *call) error { return c.write(jsonType, openAPIDocument) }
