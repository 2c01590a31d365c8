package proxmox

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"headroom/tests/lab"
)

// toolCall is a command line of one of Proxmox VE's tools, such as `qm set 100 --tags web`.
type toolCall struct {
	node string
	// arguments follow the words that name the command.
	arguments []string
	options   map[string]string
}

// tool answers a command with its output.
type tool struct {
	name      string
	arguments int
	run       func(*Nodes, toolCall) (string, error)
}

// newLockedTool makes a tool of a change to the cluster.
func newLockedTool(change func(*Cluster, toolCall) (string, error)) func(*Nodes, toolCall) (string, error) {
	return func(n *Nodes, call toolCall) (string, error) {
		n.cluster.mu.Lock()
		defer n.cluster.mu.Unlock()

		return change(n.cluster, call)
	}
}

func listTools() []tool {
	own := []tool{
		{"mock-reboot", 0, (*Nodes).rebootNode},
		{"pvesh get", 1, (*Nodes).getPath},
		{"pvecm status", 0, newLockedTool((*Cluster).showVotes)},
		{"pvecm expected", 1, newLockedTool((*Cluster).expectVotes)},
	}

	return slices.Concat(own, guestTools, listHATools(), accessTools)
}

// serveTools answers the script mock-tool of nodes_setup.sh.
func (n *Nodes) serveTools(host *lab.Host) error {
	listener, err := host.Listen("127.0.0.1:8007")
	if err != nil {
		return err
	}

	answer := func(w http.ResponseWriter, r *http.Request) {
		output, err := n.runTool(host.Name(), r.Body)
		if err := errors.Join(err, n.syncFiles()); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}

		_, _ = io.WriteString(w, output) // the node may have lost its power
	}

	n.cluster.newServer(listener, http.HandlerFunc(answer)).Start()

	return nil
}

func (n *Nodes) runTool(node string, commandLine io.Reader) (string, error) {
	text, err := io.ReadAll(commandLine)
	if err := errors.Join(err, n.syncFiles()); err != nil {
		return "", err
	}

	words, options := splitOptions(strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00"))

	for _, t := range listTools() {
		if arguments, isMatch := matchCommand(words, t.name, t.arguments); isMatch {
			return t.run(n, toolCall{node: node, arguments: arguments, options: options})
		}
	}

	return "", fmt.Errorf("the mock does not know the command %q", words)
}

// matchCommand returns the arguments if the words are a command's name and that many more.
func matchCommand(words []string, name string, count int) (arguments []string, isMatch bool) {
	nameWords := strings.Fields(name)
	if len(words) != len(nameWords)+count || !slices.Equal(words[:len(nameWords)], nameWords) {
		return nil, false
	}

	return words[len(nameWords):], true
}

// splitOptions takes an option without a value for a switch that is on.
func splitOptions(args []string) (words []string, options map[string]string) {
	options = map[string]string{}

	for len(args) > 0 {
		name, isOption := strings.CutPrefix(args[0], "--")
		args = args[1:]

		switch {
		case !isOption:
			words = append(words, name)
		case len(args) == 0 || strings.HasPrefix(args[0], "--"):
			options[name] = "1"
		default:
			options[name] = args[0]
			args = args[1:]
		}
	}

	return words, options
}

// getPath asks the API as root, and prints JSON.
func (n *Nodes) getPath(call toolCall) (string, error) {
	query := url.Values{}
	for name, value := range call.options {
		query.Set(name, value)
	}

	query.Del("output-format")

	request := httptest.NewRequest(http.MethodGet, "/api2/json"+call.arguments[0]+"?"+query.Encode(), nil)
	request.Header.Set("Authorization", rootTicket)

	recorder := httptest.NewRecorder()
	n.cluster.newHandler(call.node).ServeHTTP(recorder, request)

	var reply struct {
		Data    json.RawMessage
		Message string
	}
	if err := json.Unmarshal(recorder.Body.Bytes(), &reply); err != nil {
		return "", err
	}

	if recorder.Code != http.StatusOK {
		return "", errors.New(reply.Message)
	}

	return string(reply.Data), nil
}

func (c *Cluster) showVotes(call toolCall) (string, error) {
	const format = "Quorate:          %s\n\nExpected votes:   %d\nTotal votes:      %d"

	quorate := "No"
	if c.isQuorate(call.node) {
		quorate = "Yes"
	}

	return fmt.Sprintf(format, quorate, c.countExpectedVotes(), c.countOnline()), nil
}

// expectVotes follows votequorum, which refuses fewer votes than it sees.
func (c *Cluster) expectVotes(call toolCall) (string, error) {
	votes, err := strconv.Atoi(call.arguments[0])
	if err != nil || votes < c.countOnline() {
		return "", errors.New("unable to set expected votes: CS_ERR_INVALID_PARAM")
	}

	c.expectedVotes = votes

	return "", nil
}
