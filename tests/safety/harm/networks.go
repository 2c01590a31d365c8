package harm

// networks are the situations with a second network. The guest holds its connection through the
// first one, so only a VM that should have stayed shows a fault in these.
var networks = []situation{
	{name: "a second bridge", source: connectedBridge + attachBridge, destination: connectedBridge, undoSource: removeBridge, undoDestination: removeBridge},
	{name: "a libvirt network", source: connectedBridge + bridgedNetwork + attachNetwork, destination: connectedBridge + bridgedNetwork,
		undoSource: removeNetwork + removeBridge, undoDestination: removeNetwork + removeBridge},
	{name: "macvtap on a virtual interface", source: addUplink + "virsh attach-interface $vm direct up-$vm --model virtio --live --config",
		destination: addUplink, undoSource: removeBridge, undoDestination: removeBridge},

	{name: "a network with NAT", obstacle: "ends at this host (it uses NAT)", source: natNetwork + attachNetwork, destination: natNetwork,
		adviceSource: rule(` private-networks="leave">`), undoSource: removeNetwork, undoDestination: removeNetwork},
	{name: "a bridge without an uplink", obstacle: "has no uplink", source: addBridge + attachBridge, destination: connectedBridge,
		adviceSource: addUplink + joinUplink, undoSource: removeBridge, undoDestination: removeBridge},
	{name: "a bridge that the other host lacks", obstacle: "needs network bridge:br-", source: connectedBridge + attachBridge,
		adviceDestination: connectedBridge, undoSource: removeBridge, undoDestination: removeBridge},
	{name: "the bridge is down there", obstacle: "is down", source: connectedBridge + attachBridge, destination: connectedBridge + "ip link set br-$vm down",
		adviceDestination: "ip link set br-$vm up", undoSource: removeBridge, undoDestination: removeBridge},
	{name: "the bridge has no uplink there", obstacle: "has no uplink", source: connectedBridge + attachBridge, destination: addBridge,
		adviceDestination: addUplink + joinUplink, undoSource: removeBridge, undoDestination: removeBridge},
	{name: "the cable is pulled there",
		obstacle: "has no carrier", source: connectedBridge + attachBridge, destination: connectedBridge + "ip link set sw-$vm down",
		adviceDestination: "ip link set sw-$vm up", undoSource: removeBridge, undoDestination: removeBridge},
	{name: "the network of that name has NAT there",
		obstacle: "unlike at the VM's", source: connectedBridge + bridgedNetwork + attachNetwork, destination: natNetwork,
		adviceDestination: removeNetwork + connectedBridge + bridgedNetwork,
		undoSource:        removeNetwork + removeBridge, undoDestination: removeNetwork + removeBridge},
}

// Parts of shell commands. An uplink is one end of a pair of interfaces, and the other end stands
// for the switch.
const (
	addBridge       = "ip link add br-$vm up type bridge; "
	addUplink       = "ip link add up-$vm up type veth peer name sw-$vm; ip link set sw-$vm up; "
	joinUplink      = "ip link set up-$vm master br-$vm; "
	connectedBridge = addBridge + addUplink + joinUplink
	removeBridge    = "ip link del br-$vm || true; ip link del up-$vm || true; "
	attachBridge    = "virsh attach-interface $vm bridge br-$vm --model virtio --live --config"

	createNetwork  = `</network>" > /run/$vm-net.xml; virsh net-create /run/$vm-net.xml; `
	bridgedNetwork = `echo "<network><name>$vm</name><forward mode='bridge'/><bridge name='br-$vm'/>` + createNetwork
	natNetwork     = `mkdir -p /var/lib/libvirt/dnsmasq; echo "<network><name>$vm</name><forward mode='nat'/><bridge name='nat-$vm'/><dns enable='no'/>` +
		`<ip address='10.99.${vm#vm}.1' prefix='24'/>` + createNetwork
	removeNetwork = "virsh net-destroy $vm; "
	attachNetwork = "virsh attach-interface $vm network $vm --model virtio --live --config"
)
