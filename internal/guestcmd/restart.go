package guestcmd

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"headroom/internal/shell"
)

// restartFunction does what the manual of Proxmox VE describes under "Recovering/Moving Guests from Failed Nodes".
//
// The cluster file system has one configuration of each guest, renames it atomically, and is read-only without quorum.
// So a guest can be taken only once. .members is the local view of the cluster (cfs_create_memberlist_msg in
// pve-cluster, status.c). A node that has quorum rewrites its lrm_status every few seconds, even without HA.
// A start also applies the pending changes in a configuration, but nothing of its snapshots.
// pvesh passes the start on to the guest's node with ssh, which would read the following lines.
const restartFunction = `restart_guest() { # TYPE VMID NODE CHECKED_VOLUME...
  local members=/etc/pve/.members failed=/etc/pve/nodes/{failed} dir=qemu-server why= volume=
  [ "$1" = qemu ] || dir=lxc
  if [ "$(date +%s)" -gt {until} ]; then why='these commands have expired'
  elif ! grep -qF '"cluster": { "name": "{cluster}",' $members; then why='this is no node of {cluster}'
  elif ! grep -q '"quorate": 1' $members; then why='this node has no quorum'
  elif ! grep -q '"{failed}": {.*"online": 0' $members; then why='{failed} is online'
  elif [ -n "$(find $failed -name lrm_status -newermt @{stated})" ]; then why='{failed} has been online again'
  elif ! grep -q "\"$3\": {.*\"online\": 1" $members; then why="$3 is offline"
  elif [ ! -f "$failed/$dir/$2.conf" ]; then why='it is no longer on {failed}'
  elif grep -q '^lock:' "$failed/$dir/$2.conf"; then why='it is locked'
  elif volume=$(awk '/^\[/ { past = ($0 !~ /^\[(PENDING|pve:pending)\]/) }
      !past && /^(rootfs|(ide|sata|scsi|virtio|efidisk|tpmstate|mp|unused)[0-9]+):/ {
        sub(/^[^:]*: *((file|volume)=)?/, ""); sub(/,.*/, ""); print }' "$failed/$dir/$2.conf" |
      grep -m 1 -vxF "$(printf '%s\n' none "${@:4}")")
    then why="its volume $volume was not checked; if $3 has it, add it to this guest's command, after $3"
  fi
  [ -z "$why" ] || { echo "$2 was not started: $why" >&2; return 1; }
  mv "$failed/$dir/$2.conf" "/etc/pve/nodes/$3/$dir/" && pvesh create "/nodes/$3/$1/$2/status/start" </dev/null
}`

// A guest with another volume is left to the operator.
var plainVolume = regexp.MustCompile(`^[[:print:]]{1,255}$`)

// Restarts are those of the guests of a failed node of Proxmox VE.
type Restarts struct {
	Cluster    string `json:"cluster"`
	FailedNode string `json:"failed_node"`
	// StatedAt is when an operator has called that node powered off. No guest starts after ValidUntil.
	StatedAt   time.Time `json:"stated_at"`
	ValidUntil time.Time `json:"valid_until"`
	// Guests are in the order in which they should start.
	Guests []Restart `json:"guests"`
}

// Restart is the start of one guest on another node.
type Restart struct {
	Guest

	Name string `json:"name"`
	Node string `json:"node"`
	// Volumes are known to exist on Node. The guest does not start if it has any other.
	Volumes []string `json:"volumes,omitempty"`
}

// FormatScript returns the lines of a script for a root shell with bash, on any node that has quorum.
func (r Restarts) FormatScript() ([]string, error) {
	if !plainName.MatchString(r.Cluster) || !plainName.MatchString(r.FailedNode) {
		return nil, fmt.Errorf("the name %.70q or %.70q is not safe in a command", r.Cluster, r.FailedNode)
	}

	values := strings.NewReplacer(
		"{cluster}", r.Cluster,
		"{failed}", r.FailedNode,
		"{stated}", fmt.Sprint(r.StatedAt.Unix()),
		"{until}", fmt.Sprint(r.ValidUntil.Unix()),
	)
	lines := strings.Split(values.Replace(restartFunction), "\n")

	for _, g := range r.Guests {
		call, err := g.formatCall()
		if err != nil {
			return nil, err
		}

		lines = append(lines, call)
	}

	return lines, nil
}

func (g Restart) formatCall() (string, error) {
	kind := map[Tool]string{QM: "qemu", PCT: "lxc"}[g.Tool]
	if kind == "" || g.Validate() != nil || !plainName.MatchString(g.Node) {
		return "", fmt.Errorf("guest %.20q cannot be sent to %.70q", g.Reference, g.Node)
	}

	words := []string{"restart_guest", kind, g.Reference, g.Node}

	for _, volume := range g.Volumes {
		if plainVolume.MatchString(volume) {
			words = append(words, volume)
		}
	}

	call := shell.Join(words...)
	if plainName.MatchString(g.Name) {
		call += " # " + g.Name
	}

	return call, nil
}
