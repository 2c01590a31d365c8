package incus

import (
	"encoding/json"
	"testing"
)

func TestVoterStaysOn(t *testing.T) {
	for roles, stays := range map[string]bool{`["database-leader","database"]`: true, `["database"]`: true, `["database-standby"]`: false, `[]`: false} {
		var m member
		if err := json.Unmarshal([]byte(`{"status":"Online","roles":`+roles+`}`), &m); err != nil || (m.whyStaysOn() != "") != stays {
			t.Errorf("%s: %q, %v", roles, m.whyStaysOn(), err)
		}
	}
}
