package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestNonBreakingSpacesAreNamed(t *testing.T) {
	const text = "node:\n  name: n1 # this node\n  data_dir: /data\ncluster:\n  voters:\n" +
		"    - {name: n1, peer: \"h:1\", client: \"h:2\", http: \"h:3\"}\nlog: {level: info}\n"
	load := func(text string) error {
		_, err := Load(Options{File: write(t, text)})
		return err
	}
	for i, c := range text {
		if c != ' ' {
			continue
		}
		pasted := text[:i] + "\u00a0" + text[i+1:]
		line := 1 + strings.Count(text[:i], "\n")
		switch err := load(pasted); {
		case strings.Contains(pasted, "#\u00a0") || strings.Contains(pasted, "this\u00a0"):
			if err != nil {
				t.Errorf("in a comment: %v", err)
			}
		case err == nil || !strings.Contains(err.Error(), fmt.Sprintf(":%d: a non-breaking space", line)) || strings.Contains(err.Error(), "\n"):
			t.Errorf("%q: %v", pasted, err)
		}
	}
	// In a path it is allowed, and not to blame for another fault.
	path := strings.Replace(text, "/data", "/my\u00a0data", 1)
	if err := load(path); err != nil {
		t.Error(err)
	}
	if err := load(path + "lag: {}\n"); err == nil || strings.Contains(err.Error(), "non-breaking") {
		t.Error(err)
	}
}
