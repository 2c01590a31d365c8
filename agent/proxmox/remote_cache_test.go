package proxmox

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

func FuzzCachedRows(f *testing.F) {
	rows := []row{{Time: 60}, {Time: 120}}
	for field, value := range reflect.ValueOf(&rows[1]).Elem().Fields() {
		if field.Name != "Time" {
			value.Set(reflect.ValueOf(new(0.1 * number(field.Index[0]-1))))
		}
	}

	if diff := cmp.Diff(rows, unpackRows(packRows(rows))); diff != "" {
		f.Fatal(diff)
	}

	f.Add(packRows(rows))
	f.Add(cacheEncoder().EncodeAll([]byte("no rows"), nil))
	f.Fuzz(func(_ *testing.T, packed []byte) { newSeries(time.Unix(3600, 0), row.findBusy, unpackRows(packed)) })
}

func TestRowsExpireWithTheirStep(t *testing.T) {
	filled := []row{{Time: 1800}, {Time: 3600, CPU: new(number(1))}}
	blank := []row{{Time: 1800}, {Time: 3600}}

	for name, test := range map[string]struct {
		rows      []row
		now, want int64
	}{
		"recent":             {filled, 3610, 5400},
		"may yet be filled":  {blank, 3610, 3610},
		"stays blank":        {blank, 4000, 5400},
		"the clock is slow":  {filled, 100, 1900},
		"the clock is ahead": {filled, 9000, 5400},
		"no rows":            {nil, 100, 100},
	} {
		if got := findExpiry(test.rows, time.Unix(test.now, 0)).Unix(); got != test.want {
			t.Errorf("%s: %d, want %d", name, got, test.want)
		}
	}
}

func TestCacheRemovesOnlyItsExpiredFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, now := filepath.Join(t.TempDir(), "cache"), number(time.Now().Unix())
		request := statisticsRequest{subject: "/nodes/a", query: monthOfMeans}
		openRowCache(dir, "token").store(request, []row{{Time: now - 60}, {Time: now, CPU: new(number(1))}})

		other := filepath.Join(dir, "notes")
		_ = os.WriteFile(other, nil, 0o600)
		_ = os.Chtimes(other, time.Time{}, time.Now())

		if openRowCache(dir, "token").load(request) == nil || openRowCache(dir, "other token").load(request) != nil {
			t.Error("the rows are not kept for one token alone")
		}

		time.Sleep(time.Minute)
		openRowCache(dir, "other token")

		if left, _ := filepath.Glob(dir + "/*"); !cmp.Equal(left, []string{other}) {
			t.Error(left)
		}
	})
}
