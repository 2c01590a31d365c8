// Command serve runs the API of the mock of Proxmox VE on loopback addresses, to try `headroom report --proxmox`. It needs no root.
package main

import (
	"flag"
	"fmt"
	"log"
	"strings"

	"headroom/tests/proxmox"
)

func main() {
	var s proxmox.Standalone
	addList := func(list *[]string, name, usage string) {
		flag.Func(name, usage+", separated by commas", func(text string) error {
			*list = strings.Split(text, ",")
			return nil
		})
	}
	dir := flag.String("dir", "bin/mock", "`directory` for the token and the CA")
	flag.IntVar(&s.Nodes, "nodes", 3, "number of nodes")
	flag.IntVar(&s.Guests, "guests", 45, "number of guests")
	flag.IntVar(&s.Version, "version", 9, "8 or 9")
	flag.IntVar(&s.Replicated, "replicated", 0, "number of guests under HA that have a replica on only one node")
	flag.BoolVar(&s.HasLatency, "latency", false, "answer as slowly as a real node")
	flag.BoolVar(&s.HasOverload, "overload", false, "let a VM have slowed the guests of pve1 two days ago")
	flag.BoolVar(&s.HasNoTiedVMs, "untied", false, "tie no VM to its node")
	addList(&s.Without, "without", "`privileges` that the token lacks")
	addList(&s.Offline, "offline", "`nodes` that are offline")
	addList(&s.Unreachable, "unreachable", "`nodes` whose pveproxy is down")
	recorded := flag.String("snapshot", "", "serve the recorded replies in this `file` in place of the mock")
	flag.Parse()
	if s.Nodes < 1 || s.Version != 8 && s.Version != 9 {
		log.Fatal("give at least one node, and version 8 or 9")
	}

	serve := s.Serve
	if *recorded != "" {
		snapshot, err := proxmox.ReadSnapshot(*recorded)
		if err != nil {
			log.Fatal(err)
		}
		serve = snapshot.Serve
	}
	server, err := serve(*dir)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("--proxmox %s --proxmox-ca %s/pve-root-ca.pem --proxmox-token-file %[2]s/token\n", server.URL, *dir)
	select {}
}
