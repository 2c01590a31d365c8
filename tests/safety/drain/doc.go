// Package drain migrates the VMs that common tools create, checks their data, and times drains. README.md says what
// each test judges.
//
// The cases are in shapes.go, kills.go, advice.go and operations.go. play.go plays one, and vm.go has the checks that
// every VM must pass afterwards. The tests run only for a release: see tests/safety/README.md.
package drain
