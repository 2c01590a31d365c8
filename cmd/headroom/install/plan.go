package install

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

const (
	// GossipPort is the port of a new member.
	GossipPort = 7946
	// maxClockSkew is what the inviter allows.
	maxClockSkew     = 5 * time.Minute
	machineIDLength  = 32
	maxNamedPackages = 5
	// cloneRemedy includes D-Bus's copy, from which systemd would restore the old ID.
	cloneRemedy = "on the clone, run `rm -f /etc/machine-id /var/lib/dbus/machine-id; systemd-machine-id-setup` and reboot"
)

// Step is a change to a host.
type Step string

// The steps, in their order.
const (
	StepInstall Step = "install"
	StepUpgrade Step = "upgrade"
	StepToken   Step = "token"
	StepRole    Step = "role"
	StepJoin    Step = "join"
	StepNotify  Step = "notify"
	// StepUnmarked gives the statement that guests without a sign of Terraform may migrate.
	StepUnmarked Step = "unmarked"
)

// HostPlan is what one host lacks.
type HostPlan struct {
	Target  string         `json:"target"`
	Name    string         `json:"name"`
	Address netip.AddrPort `json:"address"`
	Steps   []Step         `json:"steps"`
	host    Host
	deb     Package
}

// Plan is what all hosts lack.
type Plan struct {
	Hosts   []HostPlan `json:"hosts"`
	cluster Cluster
}

// HasStep reports whether any host needs one of the steps.
func (p Plan) HasStep(steps ...Step) bool {
	return slices.ContainsFunc(steps, func(s Step) bool { return p.countHosts(s) > 0 })
}

func (p Plan) countHosts(step Step) (n int) {
	for _, h := range p.Hosts {
		if slices.Contains(h.Steps, step) {
			n++
		}
	}
	return n
}

// MakePlan returns the plan, or the obstacles of all hosts. If network is valid, each agent gets an address in it.
func MakePlan(cluster Cluster, hosts []Host, packages map[string]Package, network netip.Prefix) (Plan, error) {
	plan := Plan{cluster: cluster}
	var obstacles []error
	for _, h := range hosts {
		next, err := planHost(cluster, h, packages, network)
		if err == nil {
			err = plan.checkConflicts(next)
		}
		if err != nil {
			obstacles = append(obstacles, fmt.Errorf("%s: %w", h.session.target, err))
			continue
		}
		plan.Hosts = append(plan.Hosts, next)
	}
	return plan, errors.Join(obstacles...)
}

func planHost(cluster Cluster, h Host, packages map[string]Package, network netip.Prefix) (HostPlan, error) {
	if err := checkHost(cluster, h, packages); err != nil {
		return HostPlan{}, err
	}
	configured, _ := netip.ParseAddrPort(h.settings.Mesh.Bind) // a new host has none
	address, err := chooseAddress(cluster, h, configured.Addr(), network)
	if err != nil {
		return HostPlan{}, err
	}
	p := HostPlan{Target: h.session.target, Name: h.name, Steps: []Step{}, host: h, deb: packages[h.architecture]}
	p.Address = netip.AddrPortFrom(address, cmp.Or(configured.Port(), GossipPort))
	switch {
	case h.version == "":
		p.Steps = append(p.Steps, StepInstall)
	case !h.isCurrent:
		p.Steps = append(p.Steps, StepUpgrade)
	}
	if h.lacksToken {
		p.Steps = append(p.Steps, StepToken)
	} else if h.lacksPools {
		p.Steps = append(p.Steps, StepRole)
	}
	if p.Address != configured || !h.isGossiping {
		if err := cluster.checkIdentity(h); err != nil {
			return HostPlan{}, err
		}
		p.Steps = append(p.Steps, StepJoin)
	}
	if cluster.notify.isDueOn(h) {
		p.Steps = append(p.Steps, StepNotify)
	}
	return p, nil
}

func checkHost(cluster Cluster, h Host, packages map[string]Package) error {
	_, hasPackage := packages[h.architecture]
	switch {
	case h.usesRPM:
		return errors.New("it uses RPM packages: run `make rpm`, and `dnf install` dist/headroom.rpm there; a new host also needs `headroom invite`")
	case h.architecture == "":
		return errors.New("it lacks apt or systemd: install the archive of `make release` there by hand; a new host also needs `headroom invite`")
	case h.architecture != "amd64" && h.architecture != "arm64":
		return fmt.Errorf("its architecture is %s, but headroom needs amd64 or arm64", h.architecture)
	case !hasPackage:
		return fmt.Errorf("there is no package for its architecture: run `make deb ARCH=%s`, or name one with --package", h.architecture)
	case len(h.id) != machineIDLength:
		return errors.New("it has no machine ID: run `systemd-machine-id-setup` there")
	case h.clockSkew > maxClockSkew:
		return fmt.Errorf("its clock and this machine's differ by %v: set the wrong one, for example with `timedatectl set-ntp true`",
			h.clockSkew.Round(time.Second))
	case len(h.unconfigured) > 0 && !h.isCurrent && !h.isDpkgLocked:
		return fmt.Errorf("apt would also configure unfinished packages, such as %s: run `dpkg --configure -a` there first",
			strings.Join(h.unconfigured[:min(len(h.unconfigured), maxNamedPackages)], ", "))
	case h.isMember():
		return cluster.checkMember(h)
	case !h.settings.onlyAdvises():
		return fmt.Errorf("it would join in mode %s: set agent.mode to \"advise\" there first", h.settings.Agent.Mode)
	}
	return nil
}

// chooseAddress prefers a member's present address, then the subnet of the other members, and then the address that ssh has reached.
func chooseAddress(cluster Cluster, h Host, configured netip.Addr, network netip.Prefix) (netip.Addr, error) {
	candidates := slices.DeleteFunc(slices.Clone(h.addresses), func(a netip.Addr) bool { return network.IsValid() && !network.Contains(a) })
	shared := cluster.listSharedAddresses(h)
	switch {
	case configured.IsUnspecified(), slices.Contains(candidates, configured):
		return configured, nil
	case !network.IsValid() && len(shared) > 0 && !slices.Contains(shared, h.session.serverAddress):
		return shared[0], nil
	case slices.Contains(candidates, h.session.serverAddress):
		return h.session.serverAddress, nil
	case len(candidates) == 1, len(candidates) > 1 && network.IsValid():
		return h.choosePrimary(candidates), nil
	case network.IsValid():
		return netip.Addr{}, fmt.Errorf("none of its addresses %v is in %v: correct --network", h.addresses, network)
	}
	return netip.Addr{}, fmt.Errorf("it has the addresses %v: choose the agents' network with --network", h.addresses)
}

// choosePrimary prefers the first address with a subnet. One without is usually a floating address, such as keepalived's.
func (h Host) choosePrimary(candidates []netip.Addr) netip.Addr {
	for _, subnet := range h.subnets {
		if !subnet.IsSingleIP() && slices.Contains(candidates, subnet.Addr()) {
			return subnet.Addr()
		}
	}
	return candidates[0]
}

// checkConflicts compares a host with those that are planned already.
func (p Plan) checkConflicts(h HostPlan) error {
	for _, other := range p.Hosts {
		switch {
		case other.host.id == h.host.id && slices.Equal(other.host.addresses, h.host.addresses):
			return fmt.Errorf("it is the same host as %s: name it once", other.Target)
		case other.host.id == h.host.id:
			return fmt.Errorf("it has the machine ID of %s: %s", other.Target, cloneRemedy)
		case other.Name == h.Name:
			return fmt.Errorf("it has the name %s, as %s has: give each host its own", h.Name, other.Target)
		case h.Address.Addr().IsUnspecified() || other.Address.Addr().IsUnspecified(): // mesh.advertise has the address
		case other.Address == h.Address, other.Address.Addr().Is4() != h.Address.Addr().Is4():
			return fmt.Errorf("from %v it cannot reach %s at %v: choose a common network with --network", h.Address.Addr(), other.Target, other.Address.Addr())
		}
	}
	return nil
}
