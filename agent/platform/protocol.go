package platform

// StorageProtocol is how a host reaches a shared storage over IP. The zero value means that it does not, or that it is unknown.
type StorageProtocol string

// The protocols.
const (
	ProtocolCeph    StorageProtocol = "ceph"
	ProtocolNFS     StorageProtocol = "nfs"
	ProtocolSMB     StorageProtocol = "smb"
	ProtocolGluster StorageProtocol = "gluster"
	ProtocolBlock   StorageProtocol = "block" // iSCSI, NVMe over TCP, or NBD
)
