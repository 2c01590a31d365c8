package hygiene

import (
	"go/types"
	"path/filepath"
	"slices"
	"testing"
)

var keepersOfFiles = places{"agent", "mesh", "cmd/headroom/join.go", "cmd/headroom/hostfiles.go"}

// plainWriters are the files that may write or rename a file without package fileio.
var plainWriters = map[string]string{
	"internal/fileio/durable.go":      "it is the one that syncs",
	"agent/libvirt/tunnel/arrival.go": "its notes are in /run, and are about VMs that a power failure ends",
	"agent/history/retain.go":         "it sets a damaged database aside, and would do so again",
	"agent/proxmox/remote_cache.go":   "its files have checksums, and a damaged one is fetched again",
}

// TestKeptFilesAreSynced: what the agent and the cluster's tools keep is written by one function.
func TestKeptFilesAreSynced(t *testing.T) {
	for _, p := range loadPackages(t) {
		dir := dirOf(p)
		for name, used := range p.TypesInfo.Uses {
			f, ok := used.(*types.Func)
			if !ok || !slices.Contains([]string{"os.WriteFile", "os.Rename", "os.Create"}, f.FullName()) {
				continue
			}
			file := dir + "/" + filepath.Base(fset.Position(name.Pos()).Filename)
			if keepersOfFiles.contains(file) && plainWriters[file] == "" {
				t.Errorf("%s calls %s: use package internal/fileio", fset.Position(name.Pos()), f.FullName())
			}
		}
	}
}
