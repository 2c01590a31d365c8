// Package hygiene contains tests that read the source code of the module. They check which
// package may import which, that libraries stay inside the packages that wrap them, that
// every package has a comment, that functions and files are short, and that the docs are
// consistent.
//
// imports_test.go has all rules about imports. A rule fails if a path that it names matches nothing, so add a new
// table of paths to listNamedPlaces.
package hygiene
