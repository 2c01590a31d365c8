// Package cephjson makes the output of Ceph's commands valid JSON, both for the agent and for the updates that a
// workstation runs over ssh. Pass that output through [Repair] before decoding it.
package cephjson

import "regexp"

var nonFiniteField = regexp.MustCompile(`([{,]\s*"\w+":\s*)-?(?:inf|nan)\b`)

// Repair replaces inf and nan with null. Ceph 18 prints them for a pool's read balance, for example.
func Repair(text []byte) []byte { return nonFiniteField.ReplaceAll(text, []byte("${1}null")) }
