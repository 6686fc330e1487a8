package config

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"
)

// Helm must refuse a key under config that no node would start with: an upgrade restarts no pod, so it would go unnoticed.
func TestChartSchemaHasEveryKey(t *testing.T) {
	const path, generated = "../deploy/helm/values.schema.json", `  "definitions": {` + "\n"
	have, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	head, _, ok := bytes.Cut(have, []byte(generated))
	if !ok {
		t.Fatalf("%s has no line %q", path, generated)
	}
	want := fmt.Appendf(nil, "%s%s    \"config\": %s\n  }\n}\n", head, generated, sectionSchema("", "    "))
	if !json.Valid(want) {
		t.Fatalf("not JSON:\n%s", want)
	}
	if *update {
		golden(t, path, want)
	} else if !bytes.Equal(have, want) {
		t.Errorf("%s does not match the configuration keys; regenerate it: go test ./config -update", path)
	}
}

// sectionSchema returns the JSON schema of the keys under a prefix, one key per line.
func sectionSchema(prefix, indent string) string {
	var lines []string
	for _, name := range namesUnder(prefix) {
		var value string
		if f, ok := lookup(prefix + name); ok {
			value = keySchema(f)
		} else {
			value = sectionSchema(prefix+name+".", indent+"  ")
		}
		lines = append(lines, fmt.Sprintf("%s  %q: %s", indent, name, value))
	}
	return fmt.Sprintf(`{"type": ["object", "null"], "additionalProperties": false, "properties": {`+"\n%s\n%s}}", strings.Join(lines, ",\n"), indent)
}

// keySchema accepts everything that a node does. It leaves the ranges of sizes and durations to the node.
func keySchema(f field) string {
	types, rest := `"string"`, ""
	switch {
	case f.isList():
		types = `"array"`
	case f.typ == reflect.TypeFor[bool]():
		types = `"boolean"`
	case f.typ == reflect.TypeFor[int]():
		if types = `"integer"`; f.min != "" {
			rest = fmt.Sprintf(`, "minimum": %d, "maximum": %d`, f.number(f.min), f.number(f.max))
		}
	case f.typ == reflect.TypeFor[Bytes]():
		types, rest = `"string", "integer"`, `, "pattern": "^[0-9._]+ *([KkMmGgTt][Ii])?[Bb]?$"`
	case f.typ == reflect.TypeFor[time.Duration]():
		types, rest = `"string", "integer"`, `, "minimum": 0, "maximum": 0, "pattern": "^(0|([0-9._]+ *(?i:ns|us|µs|ms|s|m|h) *)+)$"`
	case f.one != nil:
		rest = fmt.Sprintf(`, "pattern": "^(?i:%s)$"`, strings.Join(f.one, "|"))
	}
	if f.def == "" && !f.required {
		types += `, "null"`
		if f.one != nil {
			rest = strings.Replace(rest, ")$", ")?$", 1)
		}
	}
	return fmt.Sprintf(`{"type": [%s]%s}`, types, rest)
}
