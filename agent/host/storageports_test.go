package host

import (
	"fmt"
	"testing"
)

// socketTable has a connection to a Ceph monitor, one that is being opened, one from an NFS client, and one to NFS over IPv6.
const socketTable = `  sl  local_address rem_address   st tx_queue rx_queue
   0: C80200C0:B2A4 CA0200C0:0CE4 01 00000000:00000000 00:00000000 00000000 0 0 4711
   1: C80200C0:B2A6 CA0200C0:0CBC 02 00000000:00000000 00:00000000 00000000 0 0 4711
   2: C80200C0:0801 CA0200C0:02F1 01 00000000:00000000 00:00000000 00000000 0 0 4711
   3: B80D0120000000000000000001000000:02F2 B80D0120000000000000000002000000:0801 01 00000000:00000000 00:00000000 00000000 0 0 4711
`

func TestOnlyOpenClientConnectionsShowStorage(t *testing.T) {
	clients := fixture{"proc/net/tcp": socketTable}.reader(t, "").findStorageClients()
	if got, want := fmt.Sprint(clients), "map[192.0.2.200:[ceph] 2001:db8::1:[nfs]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
