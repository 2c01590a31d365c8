package proxmox

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
)

// schema has the parameters of the real API's methods, by patterns such as "GET /version".
type schema map[string]struct {
	Parameters struct{ Properties map[string]parameter }
}

type parameter struct {
	Type     string
	Optional json.Number
	Enum     []string
}

// beyondSchema are the methods that the driver uses and that an extract of the API may lack. They take
// no parameter.
var beyondSchema = []string{"GET /nodes/{node}/config",
	"GET /cluster/replication", "GET /storage", "GET /nodes/{node}/capabilities/qemu/migration",
	"GET /nodes/{node}/capabilities/qemu/machines"}

// knownParameters has methods that may be missing in an extract too. Their parameters are then checked against this list.
var knownParameters = map[string][]string{
	"GET /cluster/ceph/status":                    {},
	"GET /cluster/ceph/metadata":                  {},
	"GET /nodes/{node}/ceph/pool":                 {},
	"GET /nodes/{node}/ceph/crush":                {},
	"GET /nodes/{node}/ceph/cmd-safety":           {"service", "id", "action"},
	"GET /cluster/jobs/schedule-analyze":          {"schedule", "starttime", "iterations"},
	"GET /cluster/backup":                         {},
	"GET /cluster/backup/{id}/included_volumes":   {},
	"GET /cluster/ha/status/manager_status":       {},
	"GET /nodes/{node}/replication":               {"guest"},
	"GET /nodes/{node}/rrddata":                   {"timeframe", "cf"},
	"GET /access/users/{userid}":                  {},
	"GET /access/acl":                             {},
	"GET /cluster/tasks":                          {},
	"GET /nodes/{node}/lxc/{vmid}/rrddata":        {"timeframe", "cf"},
	"GET /nodes/{node}/lxc/{vmid}/snapshot":       {},
	"GET /cluster/config/nodes":                   {},
	"GET /cluster/config/qdevice":                 {},
	"GET /nodes/{node}/storage":                   {"storage", "content"},
	"GET /nodes/{node}/disks/lvmthin":             {},
	"GET /nodes/{node}/lxc/{vmid}/config":         {"current"},
	"GET /nodes/{node}/lxc/{vmid}/status/current": {},
	"GET /nodes/{node}/lxc/{vmid}/migrate":        {},
	"POST /nodes/{node}/lxc/{vmid}/migrate":       {"target", "restart"},
}

func readSchema(file string) (schema, error) {
	if file == "" {
		return nil, nil
	}
	var s schema
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		return nil, fmt.Errorf("read the schema of the API: %w", err)
	}
	return s, nil
}

// check returns why the real API would refuse the form of a request. Without a schema it knows only the methods.
func (s schema) check(pattern string, r *http.Request) error {
	m, ok := s[pattern]
	if names, isListed := knownParameters[pattern]; isListed && !ok {
		for name := range r.Form {
			if !slices.Contains(names, name) {
				return fmt.Errorf("there is no parameter %s", name)
			}
		}
		return nil
	}
	switch {
	case pattern == "/" || !ok && s != nil && (!slices.Contains(beyondSchema, pattern) || len(r.Form) > 0):
		return errors.New("there is no such method")
	case !ok:
		return nil
	}
	var errs []error
	for name := range r.Form {
		if _, ok := m.Parameters.Properties[name]; !ok {
			errs = append(errs, fmt.Errorf("there is no parameter %s", name))
		}
	}
	for name, p := range m.Parameters.Properties {
		value := cmp.Or(r.PathValue(name), r.Form.Get(name))
		_, errNumber := strconv.Atoi(value)
		switch {
		case value == "" && p.Optional == "1":
		case value == "", p.Enum != nil && !slices.Contains(p.Enum, value), p.Type == "integer" && errNumber != nil,
			p.Type == "boolean" && value != "0" && value != "1":
			errs = append(errs, fmt.Errorf("%s may not be %q", name, value))
		}
	}
	return errors.Join(errs...)
}
