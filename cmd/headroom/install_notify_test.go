package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headroom/agent/config"
)

func TestSetNotifyURLKeepsOtherSettings(t *testing.T) {
	const url = "https://example.org/s3cr3t\n"
	path := filepath.Join(t.TempDir(), "headroom.toml")
	if err := os.WriteFile(path, []byte("[events]\nnotify_severity = \"info\"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := setNotifyURL(path, strings.NewReader(url)); err != nil {
		t.Fatal(err)
	}
	if setNotifyURL(path, strings.NewReader("")) == nil {
		t.Error("an empty URL is accepted")
	}

	cfg, err := config.Load(path)
	if err != nil || cfg.Events.NotifySeverity != "info" {
		t.Fatalf("the settings are %+v, %v", cfg.Events, err)
	}
	content, err := os.ReadFile(cfg.Events.NotifyURLFile)
	if string(content) != url {
		t.Errorf("the file has %q, %v", content, err)
	}
	info, err := os.Stat(cfg.Events.NotifyURLFile)
	if err != nil || info.Mode() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
}
