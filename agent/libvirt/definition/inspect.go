package definition

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/safety"
)

// Kind is a kind of claim. The words travel between hosts.
type Kind string

// Kinds of claims, with what their value is.
const (
	Emulator      Kind = "emulator"       // path of QEMU
	Firmware      Kind = "firmware"       // path of a file that is only read, and stays root's
	Input         Kind = "input"          // path of another file or socket that must exist
	Output        Kind = "output"         // path of a file or socket that is made
	Device        Kind = "device"         // path of a device that any VM may use
	Variables     Kind = "variables"      // path of UEFI variables in libvirt's folder, named after another VM
	Log           Kind = "log"            // path of a port's log in libvirt's folder, which could be a file of another VM
	Disk          Kind = "disk"           // path or name of a disk, which is proven by its identity
	Secret        Kind = "secret"         // UUID of one of libvirt's secrets, or "TYPE USAGE"
	Address       Kind = "address"        // "HOST:PORT" on which a console listens; port 0 is any
	Network       Kind = "network"        // name of the network of libvirt on which a console listens
	Filter        Kind = "filter"         // name of a network filter
	ContextID     Kind = "context-id"     // number by which the host reaches the guest's vsock
	SecurityModel Kind = "security-model" // such as "apparmor"

	// Reenlightenment has no value. The VM offers that feature of Hyper-V without a fixed TSC frequency.
	Reenlightenment Kind = "reenlightenment"
)

// Claim is something of its host that a definition names.
type Claim struct {
	Kind  Kind
	Value string
	Place string // in the definition
}

// Findings are what the definition of a VM means for its migration.
type Findings struct {
	// Text is the definition alone.
	Text   string
	Claims []Claim
	// Blocker says why the VM cannot move; "" if it can.
	Blocker string
	// LiveBlocker says why it cannot migrate while it runs; "" if it can.
	LiveBlocker string
	// Doubts need the acceptance of the destination's operator.
	Doubts []Doubt
}

// MaxClaims bounds the claims of a definition.
const MaxClaims = 512

// Inspect returns the findings of each definition in a text: the definition itself, or a cookie
// of a migration, which has none or one.
func Inspect(text string) ([]Findings, error) {
	root, err := parseTree(text)
	if err != nil {
		return nil, err
	}
	var all []Findings
	err = inspectCookie(root, &all)
	return all, err
}

// inspectCookie looks for definitions. What is around them are figures and names that libvirt
// passes on to itself, and that differ with each version. None of them is a path.
func inspectCookie(n *node, all *[]Findings) error {
	if n.name == "domain" {
		w := inspection{Findings: Findings{Text: n.source}, domain: n}
		if name := n.child("name"); name != nil {
			w.vmName = string(name.text)
		}
		w.visit(n, &domain)
		*all = append(*all, w.Findings)
		return nil
	}
	// The state of sanlock's leases names their files, but libvirt takes these from the
	// definition. The subject of a certificate is shown to the viewer of a console.
	isFree := n.name == "leases" && n.parent.name == "lockstate" || n.name == "cert" && n.parent.name == "graphics"
	hasSlash := slices.Contains(n.text, '/')
	for _, a := range n.attributes {
		hasSlash = hasSlash || strings.Contains(a.Value, "/") || a.Name.Local == "xmlns"
	}
	if hasSlash && !isFree || strings.Contains(n.name, ":") {
		return fmt.Errorf("its description has a path or a name space in <%s>, outside of the VM's definition", n.place())
	}
	for _, child := range n.children {
		if err := inspectCookie(child, all); err != nil {
			return err
		}
	}
	return nil
}

// inspection is the walk through one definition.
type inspection struct {
	Findings
	domain *node
	vmName string
}

func (w *inspection) visit(n *node, e *element) {
	if e.check != nil {
		e.check(w, n)
	}
	if e.opaque {
		return
	}
	seen := map[string]bool{}
	for _, a := range n.attributes {
		switch name := a.Name.Local; {
		case a.Name.Space == "xmlns": // elements with such a prefix go to inspectExtension
		case a.Name.Space != "" || name == "xmlns" || seen[name]: // libvirt might read another value than this package
			w.block(fmt.Sprintf("its element <%s> has a name space, or an attribute twice", n.place()))
		default:
			seen[name] = true
			w.visitValue(n, e, name, a.Value)
		}
	}
	w.visitValue(n, e, text, string(n.text))
	for _, child := range n.children {
		switch known := e.findChild(child.name); {
		case known != nil:
			w.visit(child, known)
		case strings.Contains(child.name, ":"):
			inspectExtension(w, child)
		default:
			description := fmt.Sprintf("it has the element <%s>, which headroom does not know", child.place())
			w.addDoubt(safety.UnknownSetting, description, child.canonicalText())
		}
	}
}

// visitValue looks at an attribute or at the text of an element. libvirt also accepts relative
// paths, so a value with a slash counts as one unless the table knows better.
func (w *inspection) visitValue(n *node, e *element, name, value string) {
	switch rule := e.values[name]; {
	case strings.TrimSpace(value) == "":
	case rule != nil:
		rule(w, n, value)
	case strings.Contains(value, "/"):
		w.needTrust(safety.HostFile, fmt.Sprintf("<%s> has a slash in its %.40s, which may name a file of its host", n.place(), name), value)
	}
}

func (w *inspection) block(why string) {
	if w.Blocker == "" {
		w.Blocker = why
	}
}

func (w *inspection) blockLive(why string) { w.LiveBlocker = cmp.Or(w.LiveBlocker, why) }

func (w *inspection) claim(kind Kind, value string, n *node) {
	claim := Claim{Kind: kind, Value: value, Place: n.place()}
	if kind.IsHostFile() && len(claim.Place) == maxPlace { // a destination derives the element from it
		claim.Place = n.findElement()
	}

	switch {
	case slices.ContainsFunc(w.Claims, claim.Repeats):
	case len(w.Claims) == MaxClaims:
		w.block(fmt.Sprintf("it names more than %d things of its host", MaxClaims))
	default:
		w.Claims = append(w.Claims, claim)
	}
}
