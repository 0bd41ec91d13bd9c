// Package structure holds the test that keeps the arrows between the packages as
// imports.txt lists them, and the one that finds a test for each row of HAZARDS.md. It has no code.
package structure
