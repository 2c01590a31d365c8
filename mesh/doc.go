// Package mesh connects the hosts of a cluster. It tells which hosts are members,
// spreads hints about free capacity, and carries requests between two hosts.
//
// # Entry points
//
// [Start] joins the cluster and returns a [Mesh]. Then:
//
//   - [Mesh.Members], [Mesh.Stable] and [Mesh.Subscribe] tell who is a member.
//   - [Mesh.PublishDigest] gossips this host's free slots and pressure. The
//     peers' digests are part of [Mesh.Members].
//   - [Mesh.Announce] gossips a short message for people and their scripts.
//   - [Mesh.SetTags] sets facts about this host that seldom change.
//   - [Mesh.Call] sends a request to one peer, and [Mesh.Handle] answers one.
//   - [Mesh.OpenStream] and [Mesh.HandleStream] do the same for a connection that stays
//     open, such as that of a migration.
//   - [CreateCA], [IssueHost] and [CreateKey] make certificates and the gossip key.
//   - [Trust] says whom the hosts trust. An [OperatorClient] changes it in a running cluster.
//   - [IssueOperator] makes the credentials of a person. With them an [OperatorDialer] reaches
//     what each host has set with [Mesh.HandleOperators], at the port of the RPC.
//
// # Gossip and RPC
//
// Gossip (Serf) reaches every host, but it is only a hint. The whole cluster can
// send a few events per second. Events may arrive late, twice, out of order or not
// at all, and anybody who has the gossip key can forge them. So a digest is small
// and expires by itself, and no gossiped message authorises an action. Text from
// gossip is stripped of control characters, because people read it on terminals.
//
// Everything that matters goes over the RPC: HTTP over TLS, where both hosts prove
// their identity with a certificate of the cluster's CA.
//
// Round-trip times between hosts are estimates. They need minutes to settle and
// are off by about 50 us, so they can tell sites apart but not hosts in one rack.
//
// # Goroutines
//
// Close stops all goroutines and waits for them. One receives Serf's events, one
// sets tags, one joins, one keeps the gossip key, one compares whom the hosts trust, and the RPC
// server has one for each request and stream.
// Handlers must return when their context ends or their stream is closed. Network dials
// inside Serf may outlive Close by gossipTCPTimeout.
//
// # Imports
//
// The package carries bytes and does not know what they mean. It must not import
// bpf, predict, planner or agent. Its exported API contains no type of Serf or
// memberlist.
package mesh
