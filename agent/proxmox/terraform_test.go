package proxmox

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/internal/rulekind"
)

func formatTask(kind, vmid, user string, ended int) string {
	return fmt.Sprintf(`{"upid":"UPID:a:1:1:%X:%s:%s:%s:","type":%[2]q,"id":%[3]q,"status":"OK","endtime":%[1]d}`, ended, kind, vmid, user)
}

func TestSignsOfTerraform(t *testing.T) {
	const (
		providerDisk = "s:vm-100-disk-0,aio=io_uring,backup=1,cache=none,discard=ignore,iothread=0,replicate=1,size=1G"
		tunedDisk    = "s:vm-100-disk-0,aio=native,backup=0,cache=none,discard=on,iothread=1,replicate=0,size=1G"
		telmate      = `{"description":"Managed by Terraform.\n"}`
		switches     = `"acpi":1,"template":0,"protection":0,"tablet":1`
		console      = `"cmode":"tty","console":1,"cpulimit":"0","protection":0,"tty":2`
	)
	created := formatTask("qmcreate", "100", "terraform@pve!provider", 1000)
	cloned := formatTask("qmclone", "900", "terraform@pve", 1000)

	for name, c := range map[string]struct {
		tags, config, tasks, log string
		want                     platform.TerraformSign
	}{
		"tag":                     {tags: "terraform;ubuntu", want: platform.TerraformTag},
		"tag and a mode":          {tags: "headroom.mode.auto;terraform", want: platform.TerraformTag},
		"tag and consent":         {tags: "terraform;" + api.Consent},
		"rule about a runner":     {tags: "headroom.anti-affinity.terraform-runner"},
		"notes":                   {config: `{"description":"Managed by Terraform"}`, want: platform.TerraformNotes},
		"switches":                {config: "{" + switches + "}", want: platform.TerraformDefaults},
		"switches of the web UI":  {config: `{"acpi":1,"protection":1,"tablet":0}`},
		"disk":                    {config: `{"scsi0":"` + providerDisk + `"}`, want: platform.TerraformDefaults},
		"disk of the web UI":      {config: `{"scsi0":"` + tunedDisk + `"}`},
		"container":               {config: `{"template":0,` + console + `}`, want: platform.TerraformDefaults},
		"clone of a container":    {config: "{" + console + "}", want: platform.TerraformDefaults},
		"container of the web UI": {config: `{"cmode":"shell","console":0,"cpulimit":"2","protection":1,"tty":4}`},
		"container of a script":   {config: `{"cmode":"tty","tty":2,"onboot":1,"protection":0}`},
		"user":                    {tasks: created, want: platform.TerraformUser},
		"token":                   {tasks: formatTask("qmstart", "100", "root@pam!OpenTofu", 1000), want: platform.TerraformUser},
		"tag tofu":                {tags: "tofu", want: platform.TerraformTag},
		"notes about Tofu":        {config: `{"description":"Managed by Tofu"}`, want: platform.TerraformNotes},
		"user tofu":               {tasks: formatTask("qmrestore", "100", "ci-tofu@pve", 1000), want: platform.TerraformUser},
		"start under HA":          {tasks: formatTask("hastart", "100", "tofu@pve", 1000), want: platform.TerraformUser},
		"tofu within a name":      {tasks: formatTask("qmcreate", "100", "christofuchs@pve", 1000)},
		"backup":                  {tasks: formatTask("vzdump", "100", "terraform@pve", 1000)},
		"snapshot":                {tasks: formatTask("qmsnapshot", "100", "terraform@pve", 1000)},
		"console":                 {tasks: formatTask("vncproxy", "100", "terraform@pve", 1000)},
		"another user":            {tasks: formatTask("qmcreate", "100", "root@pam", 1000)},
		"another guest":           {tasks: formatTask("qmcreate", "101", "terraform@pve", 1000)},
		"vmid of a deleted guest": {tasks: formatTask("qmdestroy", "100", "root@pam", 2000) + "," + created},
		"vmid of an older guest":  {tasks: created, config: `{"meta":"ctime=2000"}`},
		"clone":                   {tasks: cloned, log: "creating a clone of VM 900 with ID 100", want: platform.TerraformUser},
		"another clone":           {tasks: cloned, log: "creating a clone of VM 900 with ID 101"},
		"source of a clone":       {tasks: formatTask("qmclone", "100", "terraform@pve", 1000), log: "creating a clone of VM 100 with ID 101"},
		"Telmate":                 {config: telmate, tasks: created},
		"Telmate's note, and bpg": {config: strings.Replace(telmate, "{", "{"+switches+",", 1), want: platform.TerraformDefaults},
	} {
		dom := readFirst(t, newNode(t, answers{
			"qemu":   `[{"vmid":100,"pid":7,"tags":"` + c.tags + `"}]`,
			"config": c.config,
			"tasks":  "[" + c.tasks + "]",
			"log":    `[{"t":"` + c.log + `"}]`,
		}))

		if got := dom.Terraform.FindHoldingSign(); got != c.want || dom.NameJob() != "" {
			t.Errorf("%s: held for %q, want %q; job %q", name, got, c.want, dom.NameJob())
		}
	}
}

func TestConsentIsNoRule(t *testing.T) {
	if written := readTags(api.Consent); len(written) > 0 {
		t.Errorf("the tag is read as %v", written)
	}
}

func TestGuestWaitsWhileItsTasksCannotBeRead(t *testing.T) {
	m := newNode(t, answers{"tasks": `"no list"`})
	_, _ = m.Domains(t.Context())
	list, _ := m.list.Last()

	err := m.readDetails(t.Context(), "a", &list.running[0])
	if d := m.detailsOf(list.running[0].id); err == nil || d.problem == "" {
		t.Errorf("%v; the details have the problem %q", err, d.problem)
	}
}

// Telmate's provider allows only these characters. Release 0.9.0 reads the word after the prefix as the kind of a rule.
func TestTagsOfTheGuideSuitEveryProvider(t *testing.T) {
	guide, err := os.ReadFile("../../docs/guide/terraform.md")
	if err != nil {
		t.Fatal(err)
	}

	lines := regexp.MustCompile(`(?m)^ +tags += (.*)`).FindAllStringSubmatch(string(guide), -1)
	for _, line := range lines {
		tags := strings.NewReplacer("[", "", "]", "", `"`, "").Replace(line[1])
		dom := readFirst(t, newNode(t, answers{"qemu": `[{"vmid":100,"pid":7,"tags":"` + tags + `"}]`}))

		isValid := regexp.MustCompile(`^[\w.;, -]+$`).MatchString(tags) && slices.IsSorted(splitTags(tags))
		isGroup := len(dom.Metadata.AntiAffinity) == 1 && strings.HasPrefix(dom.Metadata.AntiAffinity[0], "group:")
		if !isValid || !isGroup || !dom.Terraform.HasConsent || !dom.IsMigratable() {
			t.Errorf("%s: %+v, %+v", tags, dom.Metadata, dom.Terraform)
		}
	}
	if len(lines) == 0 {
		t.Error("the guide has no tags")
	}

	kind, _, _ := strings.Cut(strings.TrimPrefix(formatTag(api.Rule{Kind: "host", Value: "zone:a"}), tagPrefix), ".")
	if rulekind.Find(kind).Name != "" {
		t.Errorf("release 0.9.0 would take the label for a name of the kind %s", kind)
	}
}

func TestRuleOfTerraformsGuestGoesIntoItsResource(t *testing.T) {
	for tags, isTerraform := range map[string]bool{"terraform": true, api.Consent + ";terraform": true, "prod": false} {
		m, dom := readTagged(t, tags)
		changed := dom.Metadata.Clone()
		changed.Mode = "advise"

		advice := fmt.Sprint(m.StoreRules(t.Context(), &dom, &changed))
		namesResource := strings.Contains(advice, "Terraform resource")
		if namesResource != isTerraform || strings.Contains(advice, "qm set") == isTerraform || !strings.Contains(advice, "headroom.mode.advise") {
			t.Errorf("%s: %s", tags, advice)
		}
	}
}

func TestMisspeltConsentIsCorrected(t *testing.T) {
	_, dom := readTagged(t, "headroom.may-migrate")
	if !strings.Contains(dom.Metadata.RulesProblem, api.Consent) {
		t.Errorf("the problem is %q", dom.Metadata.RulesProblem)
	}
}
