//go:build replies

package proxmox

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"headroom/agent/acceptance"
)

// recordedGuest is one guest in one recorded reply.
type recordedGuest struct {
	source              string
	vmid, tags          word
	config, tasks       string
	isTerraform         bool
	hasNoSignInTheReply bool
}

// terraformReplies has the true origin of the guests that are Terraform's: by file for a configuration, and by name for a list.
var (
	terraformConfigs = map[string]word{
		"config-terraform": "103", "config-terraform-bare": "200", "config-terraform-clone": "203", "config-terraform-minimal-clone": "202",
	}
	terraformNames = regexp.MustCompile(`^(terraform|gitlab|runner)$`)
	guestConfig    = regexp.MustCompile(`/(?:qemu|lxc)/(\d+)/config`)
	guestList      = regexp.MustCompile(`^/(cluster/resources|nodes/[^/]+/(qemu|lxc))(\?|$)`)
)

// listListedGuests returns nothing for a reply that is no list of guests.
func listListedGuests(source, data, tasks string) (guests []recordedGuest) {
	var list []resource
	_ = json.Unmarshal([]byte(data), &list)

	for _, r := range list {
		if r.VMID == "" {
			continue
		}
		g := recordedGuest{source: source, vmid: r.VMID, tags: r.Tags, tasks: tasks, isTerraform: terraformNames.MatchString(string(r.Name))}
		g.hasNoSignInTheReply = r.Tags == "" && !strings.Contains(tasks, fmt.Sprintf(`:%s:terraform@`, r.VMID))
		guests = append(guests, g)
	}
	return guests
}

func newConfiguredGuest(source string, vmid word, data, tasks string) recordedGuest {
	var config map[string]word
	_ = json.Unmarshal([]byte(data), &config) // a refusal has none
	return recordedGuest{source: source, vmid: vmid, tags: config["tags"], config: data, tasks: tasks}
}

// listSnapshotGuests returns nothing for a file that is no snapshot of a cluster.
func listSnapshotGuests(name string, text []byte) (guests []recordedGuest) {
	var snapshot struct {
		Replies map[string]struct{ Body json.RawMessage }
	}
	_ = json.Unmarshal(text, &snapshot)
	tasks := dataOf(snapshot.Replies["/cluster/tasks"].Body)

	for path, reply := range snapshot.Replies {
		if match := guestConfig.FindStringSubmatch(path); match != nil {
			guests = append(guests, newConfiguredGuest(name+path, word(match[1]), dataOf(reply.Body), tasks))
		} else if guestList.MatchString(path) {
			guests = append(guests, listListedGuests(name+path, dataOf(reply.Body), tasks)...)
		}
	}
	return guests
}

// joinTasks returns all recorded tasks of a trial as one list.
func joinTasks(t *testing.T, directory string) string {
	files, _ := filepath.Glob(directory + "/*tasks*.json") // the pattern is valid
	all := []json.RawMessage{}

	for _, file := range files {
		var tasks []json.RawMessage
		_ = json.Unmarshal([]byte(dataOf(readReply(t, file))), &tasks) // a refusal has none
		all = append(all, tasks...)
	}

	text, _ := json.Marshal(all) // it was JSON
	return string(text)
}

func readReply(t *testing.T, file string) []byte {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func listRecordedGuests(t *testing.T) (guests []recordedGuest) {
	files, _ := filepath.Glob(os.Getenv("HEADROOM_REPLIES") + "*/*.json") // the pattern is valid

	for _, file := range files {
		name, text := strings.TrimSuffix(filepath.Base(file), ".json"), readReply(t, file)
		tasks := joinTasks(t, filepath.Dir(file))

		if !strings.HasPrefix(name, "config-") {
			guests = append(guests, listListedGuests(name, dataOf(text), tasks)...)
			guests = append(guests, listSnapshotGuests(name, text)...)
			continue
		}

		if name == "config-hand-clone-of-terraform-template" { // only its task could release it, which is not recorded
			continue
		}

		vmid, isTerraform := terraformConfigs[name]
		if !isTerraform {
			vmid = "100"
		}
		g := newConfiguredGuest(name, vmid, dataOf(text), tasks)
		g.isTerraform = isTerraform
		g.hasNoSignInTheReply = name == "config-terraform-minimal-clone" // it was never started, and the log of its clone is not recorded
		guests = append(guests, g)
	}
	return guests
}

func TestRealGuestsAreHeldIfTheyAreTerraforms(t *testing.T) {
	var signed, unsigned, others, missed, needless int

	for _, g := range listRecordedGuests(t) {
		list := fmt.Sprintf(`[{"vmid":%q,"pid":7,"tags":%q}]`, g.vmid, g.tags)
		dom := readFirst(t, newNode(t, answers{"qemu": list, "config": g.config, "tasks": g.tasks}))
		hold := acceptance.HoldForTerraform(&dom, nil)
		isHeld := hold.Text != ""

		switch {
		case !g.isTerraform:
			others++
		case g.hasNoSignInTheReply:
			unsigned++
		default:
			signed++
		}

		if isHeld && !g.isTerraform {
			needless++
			t.Errorf("%s: guest %s is held: %s", g.source, g.vmid, hold.Text)
		}
		if !isHeld && g.isTerraform && !g.hasNoSignInTheReply {
			missed++
			t.Errorf("%s: guest %s is not held", g.source, g.vmid)
		}
	}

	t.Logf("Terraform's with a sign: %d, not held: %d; without a sign: %d; other guests: %d, held: %d", signed, missed, unsigned, others, needless)
	if signed == 0 || others == 0 {
		t.Fatal("set HEADROOM_REPLIES to the directory of the first recorded replies")
	}
}
