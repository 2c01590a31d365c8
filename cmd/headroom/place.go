package main

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/fileio"
	"headroom/internal/names"
	"headroom/planner"
)

// placeCmd says where new VMs should start.
type placeCmd struct {
	*env
	request        api.PlaceRequest
	memory         *memoryFlag
	size, xml      string
	rules          []*ruleFlag
	reserve, quiet bool
	printsMap      bool
	lasts          time.Duration
	source         agentlessFlags
}

// ruleFlag is a flag that gives rules of one kind and level.
type ruleFlag struct {
	name, kind, level, usage string
	values                   []string
}

const placeLong = `Recommend the host on which a new VM adds the least risk of contention, with the reason and
the alternatives. All hosts are queried. Describe the VM by its size, its XML, or a similar
running VM. Without --like it is expected to behave like the cluster's other VMs of its
size.

With --reserve the host holds the slot until a VM of that name starts there, or the
reservation expires. Several VMs are named NAME-1, NAME-2 and so on, and get all their slots
or none. If the VM is already running, reserved or defined on a host, the result is that
host, so that a script cannot define it twice.

With --xml each host also checks the VM's CPU model and disks. A host with a planned drain
is the last choice. Load alone never excludes a host, but the output warns of an overload.
So it may recommend a host on which ` + "`headroom slots`" + ` shows no free slot.

Rules given as flags apply to this placement only. To keep them, put them into the VM's XML,
or use ` + "`headroom rules add`" + ` once it runs. The exit code is 5 if a VM cannot be placed.`

func (c *placeCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "place [NAME]", Short: "Recommend a host for a new VM, and optionally reserve capacity there", Long: placeLong + agentlessHelp,
		Example: "  headroom place --vcpus 4 --memory 8G\n  headroom place web --like web1 --count 3 --anti-affinity group:web\n" +
			"  headroom place web --count 3 --vcpus 4 --memory 8G --map\n" +
			"  host=$(headroom place --xml db3.xml --reserve --all-hosts -q) &&\n    virsh -c \"qemu+ssh://$host/system\" create db3.xml",
		RunE: c.run,
	}
	f := cmd.Flags()
	f.IntVar(&c.request.VCPUs, "vcpus", 0, "`number` of virtual CPUs")
	f.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(map[string]string{"cpus": "vcpus", "cores": "vcpus", "ram": "memory"}[name], name))
	})
	c.memory = addMemoryFlag(f, &c.request.MemoryMiB)
	cmd.Args = c.memory.allowUnit(cli.RangeArgs(0, 1))
	f.StringVar(&c.size, "size", "", "size `class` of the VM, such as medium")
	f.StringVar(&c.xml, "xml", "", "`file` with the domain's XML, for its name, size, processor, disks, networks and rules; - is the standard input")
	f.StringVar(&c.request.Like, "like", "", "running `VM` with the same size, networks, pools and demand")
	f.IntVar(&c.request.Count, "count", 1, "`number` of such VMs")
	f.BoolVar(&c.reserve, "reserve", false, "reserve the slot on the chosen host")
	cli.AddDuration(f, &c.lasts, "for", 15*time.Minute, "how long the slot is held, an hour at most")
	f.BoolVar(&c.request.AllHosts, "all-hosts", false, "fail unless all hosts answer: an unreachable one may have the VM already")
	f.BoolVarP(&c.quiet, "quiet", "q", false, "print only the host, one line for each VM")
	f.BoolVar(&c.printsMap, "map", false, "print only a JSON object with the host of each VM, for Terraform's external data source")
	c.source.addFlags(cmd)
	c.rules = []*ruleFlag{
		{name: "affinity", kind: "affinity", level: "must", usage: "start with these `VMs`"},
		{name: "anti-affinity", kind: "anti-affinity", level: "must", usage: "keep apart from these `VMs`, or those of group:LABEL or zones:LABEL"},
		{name: "host", kind: "host", level: "must", usage: "start on one of these `hosts`, or in zone:NAME"},
		{name: "not-host", kind: "host", level: "must-not", usage: "start on none of these `hosts`"},
	}
	for _, r := range c.rules {
		f.StringSliceVar(&r.values, r.name, nil, r.usage)
	}
	return cmd
}

func (c *placeCmd) run(cmd *cobra.Command, args []string) error {
	args, err := c.memory.takeUnit(args)
	if err != nil {
		return err
	}
	if len(args) > 0 {
		c.request.Name = args[0]
	}
	if err := c.completeRequest(cmd); err != nil {
		return err
	}
	p, err := c.findPlacements(cmd)
	if err != nil {
		return err
	}
	if c.printsMap || c.quiet && !c.json {
		return c.printHosts(&p)
	}
	return c.printResult(p, func(w *tabwriter.Writer) { writePlacements(w, &p) })
}

func (c *placeCmd) findPlacements(cmd *cobra.Command) (api.Placements, error) {
	if !isAgentless(cmd) {
		c.request.Like = c.respellVMID(c.request.Like)
		c.request.Rules = c.respellRules(c.request.Rules)
		return c.useClient().Place(cmd.Context(), c.request)
	}

	result, err := c.source.assessCluster(cmd, api.AssessRequest{Place: &c.request})
	if err != nil {
		return api.Placements{}, err
	}
	return result.Placements, nil
}

func (c *placeCmd) completeRequest(cmd *cobra.Command) (err error) {
	r := &c.request
	switch {
	case r.Count < 1:
		return fmt.Errorf("%w: --count must be 1 or more", cli.ErrUsage)
	case cmd.Flags().Changed("for") && (!c.reserve || c.lasts == 0):
		return fmt.Errorf("%w: --for needs --reserve, and a positive duration", cli.ErrUsage)
	case c.printsMap && c.quiet:
		return fmt.Errorf("%w: choose --map or --quiet", cli.ErrUsage)
	case c.printsMap && r.Name == "":
		return fmt.Errorf("%w: --map needs the VM's name as an argument", cli.ErrUsage)
	case isAgentless(cmd) && c.reserve:
		return errAgentlessReserve
	case isAgentless(cmd) && c.xml != "":
		return errAgentlessXML
	case c.reserve:
		r.ReserveS = c.lasts.Seconds()
	}
	for _, flag := range c.rules {
		for _, value := range flag.values {
			r.Rules = append(r.Rules, api.Rule{Kind: flag.kind, Value: value, Level: flag.level})
		}
	}
	if c.xml != "" {
		if r.XML, err = readDomainXML(c.xml, cmd.InOrStdin()); err != nil {
			return err
		}
	}
	if c.size == "" {
		return nil
	}
	slots, err := c.listSizes(cmd)
	if err != nil {
		return err
	}
	var known []string
	for _, s := range slots {
		if known = append(known, s.Class); strings.EqualFold(s.Class, c.size) {
			r.VCPUs, r.MemoryMiB = cmp.Or(r.VCPUs, int(math.Ceil(s.VCPU))), cmp.Or(r.MemoryMiB, s.MemoryMiB)
			return nil
		}
	}
	return fmt.Errorf("%w: there is no size %.40q%s", cli.ErrUsage, c.size, names.Advise(c.size, known))
}

// listSizes returns the default size classes if there is no agent to ask.
func (c *placeCmd) listSizes(cmd *cobra.Command) ([]api.Slot, error) {
	if !isAgentless(cmd) {
		return c.useClient().Slots(cmd.Context())
	}

	var sizes []api.Slot
	for _, class := range planner.DefaultSlotClasses() {
		sizes = append(sizes, api.Slot{Class: class.Name, VCPU: float64(class.VCPU), MemoryMiB: float64(class.Memory)})
	}
	return sizes, nil
}

// maxDomainXML leaves room for its escapes in a request.
const maxDomainXML = 40 << 10

func readDomainXML(file string, in io.Reader) (string, error) {
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", fmt.Errorf("read the XML: %w", err)
		}
		defer f.Close()
		in = f
	}
	text, err := io.ReadAll(io.LimitReader(in, maxDomainXML+1))
	if err != nil {
		return "", fmt.Errorf("read the XML: %w", err)
	}
	if len(text) == 0 || len(text) > maxDomainXML {
		return "", fmt.Errorf("%w: the XML is empty or longer than %d KiB: give --vcpus and --memory instead", cli.ErrUsage, maxDomainXML>>10)
	}

	text, err = fileio.DecodeText(text)
	if err != nil {
		return "", fmt.Errorf("read the XML: %w", err)
	}
	return string(text), nil
}

// plainHost is a name that cannot change the meaning of a URI or a command line. A host chooses its own.
var plainHost = regexp.MustCompile(`^\w[\w.-]*$`)

func (c *placeCmd) printHosts(p *api.Placements) error {
	cli.WriteGaps(c.errOut, describeUnreachable(p.Silent))
	writeNotes(c.errOut, p.Notes)

	var lines string
	hostsByVM := map[string]string{}
	for _, vm := range p.VMs {
		if !plainHost.MatchString(vm.Best.Host) {
			return fmt.Errorf("the best host has the name %q, which is not safe in a script: change its mesh.name, or use --not-host", vm.Best.Host)
		}
		if vm.Best.Lacks != "" {
			cli.WriteRow(c.errOut, vm.Best.Host+" will be short of "+vm.Best.Lacks+".")
		}
		lines += vm.Best.Host + "\n"
		hostsByVM[vm.Name] = vm.Best.Host
	}

	if c.printsMap {
		return cli.WriteJSON(c.out, hostsByVM)
	}
	_, err := io.WriteString(c.out, lines)
	return err
}

func writePlacements(w io.Writer, p *api.Placements) {
	for i, vm := range p.VMs {
		name := cmp.Or(vm.Name, "the VM")
		if vm.Name == "" && len(p.VMs) > 1 {
			name = "VM " + itoa(i+1)
		}
		cli.WriteRow(w, "Start "+name+" on "+vm.Best.Host+": "+vm.Best.Reason+".")
		if vm.HeldUntil != nil {
			cli.WriteRow(w, "  Its slot is held until "+display.Time(*vm.HeldUntil)+".")
		}
		if len(p.VMs) > 1 {
			continue
		}
		for _, other := range vm.RunnersUp {
			cli.WriteRow(w, "  or "+other.Host+":", other.Reason)
		}
		for _, other := range vm.Refused {
			cli.WriteRow(w, "  not "+other.Host+":", other.Reason)
		}
	}
	size := fmt.Sprintf("This is for %d vCPU and %s of memory.", p.VCPUs, describeSize(p.MemoryMiB))
	if p.Examples > 0 {
		size += fmt.Sprintf(" Its demand was estimated from %d of the cluster's VMs.", p.Examples)
	}
	cli.WriteRow(w, size)
	writeNotes(w, p.Notes)
	cli.WriteGaps(w, describeUnreachable(p.Silent))
}

func writeNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		cli.WriteRow(w, note)
	}
}

func describeUnreachable(unreachable []api.SilentHost) (gaps display.Gaps) {
	for _, h := range unreachable {
		gaps = append(gaps, "No data from "+h.Host+": "+h.Problem+".")
	}

	return gaps
}
