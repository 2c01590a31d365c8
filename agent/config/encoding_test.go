package config

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func TestUTF16IsReadAndEditedIntoUTF8(t *testing.T) {
	encoder := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder()
	document, err := encoder.Bytes([]byte("# Büro\n[migration]\nlease_ttl = \"2m\"\n"))
	if err != nil {
		t.Fatal(err)
	}

	values, err := Flatten("f", document)
	if err != nil || values["migration.lease_ttl"] != "2m" {
		t.Errorf("%v, %v", values, err)
	}

	edited, err := Edit("f", document, nil)
	if err != nil || !strings.HasPrefix(string(edited), "# Büro\n") {
		t.Errorf("%q, %v", edited, err)
	}
}

func TestOtherEncodingIsRefusedWithItsLine(t *testing.T) {
	_, err := Parse("f", []byte("[migration]\n# B\xfcro\n"))
	if err == nil || !strings.Contains(err.Error(), "f: line 2 has another encoding") {
		t.Error(err)
	}
}
