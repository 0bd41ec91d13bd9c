// Package testbed has the fixtures that the tests of package fleet share with those below package integration: fleets
// in one process, small applications, and [Eventually] for waiting. A fixture that only one package needs stays there.
package testbed
