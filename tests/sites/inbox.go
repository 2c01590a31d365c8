package sites

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent"
)

// sendTime is how long the mock webhook takes to accept a message. Other hosts may send the same one meanwhile.
const sendTime = time.Second

// alert is one problem in a message.
type alert struct {
	State, Code, Host, Subject, Sender, Summary string
	At                                          time.Time
}

// message is the body of a webhook's request.
type message struct {
	Problems  []alert
	Text      string
	arrivedAt time.Time
}

// inbox is a mock of a site's webhook, which uses no network. It is safe for concurrent use.
type inbox struct {
	address string

	mu        sync.Mutex
	isBlocked map[string]bool // by host
	messages  []message
}

// inboxRouter passes the requests for an inbox to it, and leaves all others to the default transport.
type inboxRouter struct {
	register sync.Once
	count    atomic.Int64
	inboxes  sync.Map // *inbox by address
}

var router inboxRouter

// RoundTrip implements http.RoundTripper.
func (r *inboxRouter) RoundTrip(request *http.Request) (*http.Response, error) {
	in, exists := r.inboxes.Load(request.URL.Host)
	if !exists {
		return nil, http.ErrSkipAltProtocol
	}
	return in.(*inbox).receiveMessage(request)
}

func (s *Site) openInbox() *inbox {
	router.register.Do(func() { http.DefaultTransport.(*http.Transport).RegisterProtocol("http", &router) })
	in := &inbox{address: fmt.Sprintf("inbox%d.invalid", router.count.Add(1)), isBlocked: map[string]bool{}}
	router.inboxes.Store(in.address, in)
	s.T.Cleanup(func() { router.inboxes.Delete(in.address) })
	return in
}

func (in *inbox) receiveMessage(request *http.Request) (*http.Response, error) {
	defer request.Body.Close()
	in.mu.Lock()
	isBlocked := in.isBlocked[path.Base(request.URL.Path)]
	in.mu.Unlock()
	if isBlocked { // its packets are dropped
		<-request.Context().Done()
		return nil, request.Context().Err()
	}

	time.Sleep(sendTime)
	m := message{arrivedAt: time.Now()}
	if err := json.NewDecoder(request.Body).Decode(&m); err != nil {
		return nil, err
	}

	in.mu.Lock()
	defer in.mu.Unlock()
	in.messages = append(in.messages, m)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

// setAsTarget applies to the host's agents that start from now on.
func (in *inbox) setAsTarget(h *Host) {
	file := filepath.Join(h.site.T.TempDir(), "notify.url")
	if err := os.WriteFile(file, []byte("http://"+in.address+"/"+h.Name), 0o600); err != nil {
		h.site.T.Fatal(err)
	}
	h.EditOptions = func(o *agent.Options) { o.Config.Events.NotifyURLFile = file }
}

func (in *inbox) setBlocked(h *Host, isBlocked bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.isBlocked[h.Name] = isBlocked
}

func (in *inbox) listMessages() []message {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Clone(in.messages)
}
