package series

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Resource is what values are about.
type Resource int

// The resources.
const (
	AnyResource Resource = iota
	CPU                  // its use, and no other figure about it
	Memory
	Disk
	Network
)

// resources has the words by which names show their resource.
var resources = [...]struct {
	name  string
	words []string
}{
	CPU:     {"CPU", []string{"cpu", "cpus", "vcpu", "cores", "demand", "processor", "prozessor"}},
	Memory:  {"memory", []string{"mem", "memory", "ram", "rss", "swap", "memused", "memfree", "maxmem", "speicher", "arbeitsspeicher"}},
	Disk:    {"disk", []string{"disk", "diskio", "diskread", "diskwrite", "maxdisk", "datastore", "iops", "filesystem", "vfs", "block"}},
	Network: {"network", []string{"net", "network", "netin", "netout", "rx", "tx", "traffic", "packets", "interface"}},
}

// Words in the names of columns and metrics.
var (
	// measures say what a column measures, and so name no VM. qualifiers may stand beside them.
	measures = []string{"cpu", "cores", "demand", "usage", "used", "utilization", "utilisation", "util", "load", "auslastung",
		"mem", "memory", "ram", "rss", "net", "network", "netin", "netout", "rx", "tx", "disk", "diskread", "diskwrite", "read", "write", "value"}
	qualifiers = slices.Concat(sizeWords, waitWords, shareWords, userWords, meanWords, []string{"idle", "system", "sys", "time", "active",
		"busy", "free", "available", "percent", "percentage", "pct", "total", "max", "maximum", "min", "minimum", "in", "out",
		"perc", "bytes", "packets", "sec", "kb", "mb", "gb", "mhz"})

	sizeWords  = []string{"capacity", "provisioned", "allocated", "limit", "count", "number", "num", "reservation", "quota", "cpus", "sockets"}
	waitWords  = []string{"iowait", "wait", "steal", "ready", "readiness", "costop", "latency", "throttled", "pressure"}
	shareWords = []string{"nice", "irq", "softirq", "soft", "interrupt", "privileged"}
	userWords  = []string{"user", "usr"}
	modeWords  = slices.Concat(waitWords, shareWords, userWords, []string{"idle", "system", "sys"})
	meanWords  = []string{"avg", "average", "mean"}
	otherWords = []string{"temperature", "temp", "frequency", "freq", "power", "watts", "credit", "uptime", "switches"}
)

var (
	camelCase = regexp.MustCompile(`(\pL\p{Ll})(\p{Lu})|(\p{Lu}\p{Lu})(\p{Lu}\p{Ll})`)
	wordRuns  = regexp.MustCompile(`[\pL\d]+`)
	// formula matches names that are computed from what they mention, such as "100 - idle".
	formula = regexp.MustCompile(`(?i)\d\s*-|!=|!~|\b(non|not|without)[\W_]?idle|rate\(`)
)

// splitWords returns the words of a name in lower case, also those of "CPUUtilization".
func splitWords(name string) []string {
	words := wordRuns.FindAllString(strings.ToLower(camelCase.ReplaceAllString(name, "$1$3 $2$4")), -1)
	if i := slices.Index(words, "idl"); i >= 0 {
		words[i] = "idle"
	}
	return words
}

func hasAny(words []string, wanted ...string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return slices.Contains(wanted, w) })
}

func hasOnly(words []string, lists ...[]string) bool {
	return !slices.ContainsFunc(words, func(w string) bool {
		return !slices.ContainsFunc(lists, func(list []string) bool { return slices.Contains(list, w) })
	})
}

// isMeasure reports whether a name says only what is measured, as "CPU user time" and "%idle" do.
func isMeasure(name string) bool {
	words := splitWords(name)
	return len(words) > 0 && hasOnly(words, measures, qualifiers) && (hasAny(words, measures...) || strings.HasPrefix(name, "%"))
}

// meaning is what the name of a column or a metric says of its values. Earlier ones are preferred.
type meaning int

const (
	meansWanted   meaning = iota
	meansIdle             // the rest is CPU usage
	meansUserTime         // CPU usage without that of the kernel
	meansNothing          // the name does not say
	meansOther
)

// quantity is a name with its meaning.
type quantity struct {
	name    string
	meaning meaning
	what    string // for meansOther: what it is instead
	// isRelative is true if the name suggests a percentage or a fraction.
	isRelative bool
}

// newQuantity describes the values of a column or metric by its name.
func newQuantity(name string, wanted Resource) quantity {
	q := judgeName(name, wanted)
	q.isRelative = isRelativeName(name)
	return q
}

// judgeName says what a name means to somebody who wants a resource, or the CPU if any will do.
func judgeName(name string, wanted Resource) quantity {
	words := splitWords(name)
	if hasAny(words, slices.Concat(resources[Memory].words, resources[Disk].words, resources[Network].words)...) {
		words = slices.DeleteFunc(words, func(w string) bool { return w == "demand" }) // implies the CPU only on its own
	}
	wanted = max(wanted, CPU)
	if !hasAny(words, resources[wanted].words...) {
		for _, other := range resources {
			if hasAny(words, other.words...) {
				return quantity{name: name, meaning: meansOther, what: "a " + other.name + " metric"}
			}
		}
	}
	if wanted == CPU {
		if m, what := judgeCPUName(name, words); m != meansNothing {
			return quantity{name: name, meaning: m, what: what}
		}
	}
	if hasAny(words, resources[wanted].words...) {
		return quantity{name: name, meaning: meansWanted}
	}
	return quantity{name: name, meaning: meansNothing}
}

// judgeCPUName finds the figures about CPUs that are not their use.
func judgeCPUName(name string, words []string) (m meaning, what string) {
	// Zabbix and Beats begin all keys with "system", and an item's name may precede its key.
	if strings.Contains(name, " system.cpu.") {
		words = splitWords(strings.Replace(name, " system.cpu.", " cpu.", 1))
	}
	isKernel := len(words) > 0 && hasAny(words[min(1, len(words)-1):], "system", "sys")
	switch {
	case len(words) == 0 || formula.MatchString(name):
	case hasAny(words, "seconds") && hasAny(words, "total"):
		return meansOther, "a counter without rate()"
	case hasAny(words, "idle") && strings.Contains(name, "="): // a label stays through any formula
		return meansOther, "idle time, or derived from it"
	case hasAny(words, "idle"):
		return meansIdle, ""
	case hasAny(words, sizeWords...):
		return meansOther, "a size"
	case hasAny(words, waitWords...):
		return meansOther, "time spent waiting"
	case hasAny(words, otherWords...):
		return meansOther, "an unrelated metric"
	case hasAny(words, userWords...) && isKernel:
	case hasAny(words, userWords...):
		return meansUserTime, ""
	case hasAny(words, shareWords...), isKernel:
		return meansOther, "a minor component of CPU time"
	}
	return meansNothing, ""
}

// describeWanted returns what a user asks for with a resource.
func (r Resource) describeWanted() string {
	if r <= CPU {
		return "CPU usage"
	}
	return "a " + resources[r].name + " metric"
}

func (q quantity) errUnwanted(wanted Resource) error {
	return noValuesError{fmt.Errorf("%.80q is %s, but %s is required: export that instead, or force a choice with --column",
		q.name, q.what, wanted.describeWanted())}
}

// noValuesError says that a table has no column that is known to have the wanted values.
type noValuesError struct{ error }

// percentNames end the names of metrics that their programs give in percent: Telegraf, CloudWatch, Azure and Zabbix.
var percentNames = []string{"usage_active", "usage_idle", "usage_user", "CPUUtilization", "Percentage CPU", "system.cpu.util"}

func isInPercent(name string) bool {
	return slices.ContainsFunc(percentNames, func(end string) bool { return strings.HasSuffix(name, end) })
}
