package proxmox

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Snapshot has the recorded replies of a real cluster by path, without the parameters since and limit.
type Snapshot struct {
	Time    int64
	Replies map[string]recordedReply
}

type recordedReply struct {
	Status int
	Body   json.RawMessage
}

// ReadSnapshot reads NAME.json, and NAME.statistics.json.gz if that exists.
func ReadSnapshot(file string) (s Snapshot, _ error) {
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		return s, err
	}

	packed, err := os.ReadFile(strings.TrimSuffix(file, ".json") + ".statistics.json.gz")
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	statistics, errHeader := gzip.NewReader(bytes.NewReader(packed))
	if err := errors.Join(err, errHeader); err != nil {
		return s, err
	}
	err = json.NewDecoder(statistics).Decode(&s)
	return s, err
}

var recordedTime = regexp.MustCompile(`"(time|starttime|endtime|timestamp|last_update|next-run)": ?\d+`)

// recordedAddress is that of a node, to which an assessment would connect.
var recordedAddress = regexp.MustCompile(`"ip":\s*"[^"]*"`)

// Serve is as Standalone.Serve. It moves the recorded times to the present, by whole rows of the statistics.
func (s Snapshot) Serve(dir string) (*httptest.Server, error) {
	shift := int64(time.Since(time.Unix(s.Time, 0)).Truncate(30 * time.Minute).Seconds())
	shiftTime := func(field []byte) []byte {
		key, value, _ := strings.Cut(string(field), ":")
		seconds, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64) // it has only digits
		return fmt.Appendf(nil, "%s:%d", key, seconds+shift)
	}

	answer := func(w http.ResponseWriter, r *http.Request) {
		reply := s.findReply(strings.TrimPrefix(r.URL.Path, "/api2/json"), r.URL.Query())
		w.WriteHeader(reply.Status)
		body := recordedAddress.ReplaceAll(reply.Body, []byte(`"ip":""`))
		_, _ = w.Write(recordedTime.ReplaceAllFunc(body, shiftTime)) // the client may be gone
	}
	return serveWithFiles(dir, nodeServer{http.HandlerFunc(answer), issueCertificate(1)})
}

// findReply takes a node's tasks from the cluster's list, and answers for missing statistics as for a missing file.
func (s Snapshot) findReply(path string, query url.Values) recordedReply {
	query.Del("since")
	query.Del("limit")
	reply, isRecorded := s.Replies[strings.TrimSuffix(path+"?"+query.Encode(), "?")]

	switch {
	case isRecorded:
		return reply
	case path == "/pools":
		return s.inferPools()
	case strings.HasSuffix(path, "/rrddata"):
		return recordedReply{Status: http.StatusInternalServerError}
	case !strings.HasSuffix(path, "/tasks") || query.Get("source") != "all":
		return recordedReply{Status: http.StatusNotImplemented, Body: fmt.Appendf(nil, `{"message":%q}`, path+" was not recorded")}
	}

	var all struct{ Data []object }
	_ = json.Unmarshal(s.Replies["/cluster/tasks"].Body, &all) // otherwise there are none
	tasks := slices.DeleteFunc(all.Data, func(task object) bool {
		return path != fmt.Sprint("/nodes/", task["node"], "/tasks") || task["type"] != query.Get("typefilter")
	})
	body, _ := json.Marshal(object{"data": tasks}) // it was JSON
	return recordedReply{Status: http.StatusOK, Body: body}
}

// inferPools lists those of the recorded guests, without comments. Older recordings lack that reply.
func (s Snapshot) inferPools() recordedReply {
	var resources struct{ Data []struct{ Pool string } }

	_ = json.Unmarshal(s.Replies["/cluster/resources?type=vm"].Body, &resources) // otherwise there are none

	pools := []object{}
	isListed := map[string]bool{"": true}

	for _, r := range resources.Data {
		if !isListed[r.Pool] {
			pools = append(pools, object{"poolid": r.Pool})
		}

		isListed[r.Pool] = true
	}

	body, _ := json.Marshal(object{"data": pools}) // it has only texts

	return recordedReply{Status: http.StatusOK, Body: body}
}
