// Package historytest has a Store and a Journal that keep everything in memory, for the
// tests of packages that use package history. A Recorder is a Store that keeps its samples.
//
// They fail when they are told to, and start no goroutine, so that they work in
// virtual time. Only tests may import the package.
package historytest
