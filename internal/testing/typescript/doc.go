// Package typescript tests the HTTP API with the tools of another language. Redocly lints the OpenAPI description of a node,
// openapi-typescript generates a client from it, and a program that the TypeScript compiler has checked calls a fleet.
//
// The test needs Node.js 20.19 or newer, and installs the npm packages of testdata/package-lock.json in a temporary folder:
//
//	go test -tags npm ./internal/testing/typescript
package typescript
