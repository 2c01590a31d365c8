package managers

import (
	"testing"

	"headroom/tests/lab/labtest"
)

func TestMain(m *testing.M) { labtest.Main(m) }

// maxIdleCalls is what agent/managed/README.md promises for a minute.
const maxIdleCalls = 30
