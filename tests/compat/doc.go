// Package compat holds headroom to what its last release promised: programs that were written
// against it keep working, and what it stored opens whole. docs/reference/compatibility.md says
// what that covers.
//
// The folder testdata has what the release offered and what it wrote. The tests fail if something
// of that is gone or means something else. Additions need no change here. At a release,
// `make promises` writes the folder anew.
//
// The commands and flags are checked in cmd/headroom, because no package can import a program.
package compat
