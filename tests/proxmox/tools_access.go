package proxmox

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"uuid"
)

const (
	rootUser = "root@pam"
	// rootTicket is the header with which pvesh asks the API.
	rootTicket = "PVEAuthCookie=root"
)

// access is what pveum has stored. It knows one user besides root, and ignores the paths of permissions.
type access struct {
	user   string // empty: there is none
	roles  map[string][]string
	grants []grant
	tokens map[string]apiToken // by their names, without the user's
	// tokenPolicy is the datacenter's option.
	tokenPolicy string
}

// grant is an entry of the access control list, in the form of pveum.
type grant struct {
	Path    string `json:"path"`
	Grantee string `json:"ugid"`
	Role    string `json:"roleid"`
}

type apiToken struct {
	Name        string `json:"tokenid"`
	Expire      int64  `json:"expire"`
	IsSeparated int    `json:"privsep"`
	secret      string
}

func newAccess() *access {
	return &access{roles: map[string][]string{}, tokens: map[string]apiToken{}}
}

// accessTools are those of pveum, which here always prints JSON.
var accessTools = []tool{
	{"pveum role list", 0, onAccess((*access).listRoles)},
	{"pveum role add", 1, onAccess((*access).addRole)},
	{"pveum role modify", 1, onAccess((*access).modifyRole)},
	{"pveum role delete", 1, onAccess((*access).deleteRole)},
	{"pveum user list", 0, onAccess((*access).listUsers)},
	{"pveum user add", 1, onAccess((*access).addUser)},
	{"pveum user delete", 1, onAccess((*access).deleteUser)},
	{"pveum user token list", 1, onAccess((*access).listTokens)},
	{"pveum user token add", 2, onAccess((*access).addToken)},
	{"pveum user token remove", 2, onAccess((*access).removeToken)},
	{"pveum acl list", 0, onAccess((*access).listGrants)},
	{"pveum acl modify", 1, onAccess((*access).addGrant)},
	{"pvesh set /cluster/options", 0, onAccess((*access).setTokenPolicy)},
}

func onAccess(change func(*access, toolCall) (string, error)) func(*Nodes, toolCall) (string, error) {
	return newLockedTool(func(c *Cluster, call toolCall) (string, error) { return change(c.access, call) })
}

func formatJSON[T any](value T) (string, error) {
	text, err := json.Marshal(value)
	return string(text), err
}

// identifyCaller returns who has sent a header, with their privileges. These are nil for an unknown token.
func (a *access) identifyCaller(header string) (user string, rights []string) {
	if header == rootTicket {
		return rootUser, append(slices.Clone(auditorRights), "VM.Migrate")
	}

	for _, t := range a.tokens {
		id := a.user + "!" + t.Name
		if header != "PVEAPIToken="+id+"="+t.secret {
			continue
		}

		isWithheld := func(right string) bool { return t.IsSeparated == 1 && !slices.Contains(a.listRights(id), right) }

		return id, slices.DeleteFunc(a.listRights(a.user), isWithheld)
	}

	return "", nil
}

func (a *access) listRights(grantee string) []string {
	rights := []string{}

	for _, g := range a.grants {
		if g.Grantee == grantee {
			rights = append(rights, a.roles[g.Role]...)
		}
	}

	return rights
}

func (a *access) listRoles(toolCall) (string, error) {
	list := []object{}
	for _, name := range slices.Sorted(maps.Keys(a.roles)) {
		list = append(list, object{"roleid": name, "privs": strings.Join(a.roles[name], ","), "special": 0})
	}

	return formatJSON(list)
}

func (a *access) addRole(call toolCall) (string, error) {
	name := call.arguments[0]
	if a.roles[name] != nil {
		return "", fmt.Errorf("create role failed: role '%s' already exists", name)
	}

	a.roles[name] = strings.Split(call.options["privs"], ",")

	return "", nil
}

func (a *access) modifyRole(call toolCall) (string, error) {
	name := call.arguments[0]
	if a.roles[name] == nil {
		return "", fmt.Errorf("update role failed: role '%s' does not exist", name)
	}

	rights := strings.Split(call.options["privs"], ",")
	if call.options["append"] == "1" {
		rights = append(rights, a.roles[name]...)
	}

	a.roles[name] = slices.Compact(slices.Sorted(slices.Values(rights)))

	return "", nil
}

func (a *access) deleteRole(call toolCall) (string, error) {
	delete(a.roles, call.arguments[0])
	a.grants = slices.DeleteFunc(a.grants, func(g grant) bool { return g.Role == call.arguments[0] })

	return "", nil
}

func (a *access) listUsers(toolCall) (string, error) {
	list := []object{{"userid": rootUser, "enable": 1}}
	if a.user != "" {
		list = append(list, object{"userid": a.user, "enable": 1})
	}

	return formatJSON(list)
}

func (a *access) addUser(call toolCall) (string, error) {
	if a.user != "" {
		return "", fmt.Errorf("create user failed: user '%s' already exists", a.user)
	}

	a.user = call.arguments[0]

	return "", nil
}

func (a *access) deleteUser(toolCall) (string, error) {
	a.user = ""
	a.grants = nil
	clear(a.tokens)

	return "", nil
}

func (a *access) listTokens(toolCall) (string, error) {
	return formatJSON(slices.AppendSeq([]apiToken{}, maps.Values(a.tokens)))
}

func (a *access) addToken(call toolCall) (string, error) {
	expire, err := strconv.ParseInt(cmp.Or(call.options["expire"], "0"), 10, 64)
	t := apiToken{
		Name:        call.arguments[1],
		Expire:      expire,
		IsSeparated: toNumber(call.options["privsep"] != "0"),
		secret:      uuid.New().String(),
	}

	switch _, exists := a.tokens[t.Name]; {
	case err != nil:
		return "", err
	case exists:
		return "", errors.New("400 Parameter verification failed.\ntokenid: Token already exists")
	case t.Expire == 0 && strings.Contains(a.tokenPolicy, "max-lifetime="):
		return "", errors.New("400 Parameter verification failed.\nexpire: the token policy demands one")
	case t.IsSeparated == 0 && strings.Contains(a.tokenPolicy, "require-privilege-separation=1"):
		return "", errors.New("400 Parameter verification failed.\nprivsep: the token policy demands it")
	}

	a.tokens[t.Name] = t

	return formatJSON(object{"full-tokenid": a.user + "!" + t.Name, "value": t.secret})
}

func (a *access) removeToken(call toolCall) (string, error) {
	delete(a.tokens, call.arguments[1])

	id := a.user + "!" + call.arguments[1]
	a.grants = slices.DeleteFunc(a.grants, func(g grant) bool { return g.Grantee == id })

	return "", nil
}

func (a *access) listGrants(toolCall) (string, error) {
	return formatJSON(append([]grant{}, a.grants...))
}

func (a *access) addGrant(call toolCall) (string, error) {
	added := grant{
		Path:    call.arguments[0],
		Grantee: cmp.Or(call.options["users"], call.options["tokens"]),
		Role:    call.options["roles"],
	}
	if a.roles[added.Role] == nil {
		return "", fmt.Errorf("ACL update failed: role '%s' does not exist", added.Role)
	}

	if !slices.Contains(a.grants, added) {
		a.grants = append(a.grants, added)
	}

	return "", nil
}

// setTokenPolicy also serves --delete token-policy.
func (a *access) setTokenPolicy(call toolCall) (string, error) {
	a.tokenPolicy = call.options["token-policy"]
	return "", nil
}

// formatOptions returns the text of datacenter.cfg.
func (a *access) formatOptions() string {
	if a.tokenPolicy == "" {
		return ""
	}

	return "token-policy: " + a.tokenPolicy + "\n"
}
