package archtest

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var (
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading     = regexp.MustCompile(`^#{1,6} +(.+)`)
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
)

// prose returns the lines of a Markdown page, with those of fenced code blocks left empty.
func prose(t *testing.T, page string) []string {
	t.Helper()
	all, fenced := lines(t, page), false
	for i, line := range all {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			fenced = !fenced
		}
		if fenced {
			all[i] = ""
		}
	}
	return all
}

// anchors returns the anchors that GitHub gives the headings in these lines.
func anchors(lines []string) map[string]bool {
	found := map[string]bool{}
	for _, line := range lines {
		m := heading.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		first := strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(link.ReplaceAllString(m[1], "")), ""), " ", "-")
		anchor := first
		for n := 1; found[anchor]; n++ {
			anchor = first + "-" + strconv.Itoa(n)
		}
		found[anchor] = true
	}
	return found
}

// Every relative link in a Markdown page leads to a file, and to a heading if it names one.
func TestLinksResolve(t *testing.T) {
	text, headings := map[string][]string{}, map[string]map[string]bool{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "node_modules" || d.Name() == ".git"):
			return filepath.SkipDir
		case !d.IsDir() && strings.HasSuffix(path, ".md"):
			text[path] = prose(t, path)
			headings[path] = anchors(text[path])
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for page, lines := range text {
		for i, line := range lines {
			for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(line, "code"), -1) {
				if strings.Contains(m[1], ":") { // an absolute URL
					continue
				}
				found++
				file, anchor, hasAnchor := strings.Cut(m[1], "#")
				target := page
				if file != "" {
					target = filepath.Join(filepath.Dir(page), file)
				}
				if !exists(target) {
					t.Errorf("%s:%d: there is no %s", page, i+1, file)
				} else if hasAnchor && !headings[target][anchor] {
					t.Errorf("%s:%d: there is no heading for %s", page, i+1, m[1])
				}
			}
		}
	}
	if found < 200 {
		t.Errorf("found only %d links", found)
	}
}

// Each decision has its number in its title, and that title is in the index.
func TestDecisionsAreIndexed(t *testing.T) {
	dir := filepath.Join(root, "docs/decisions")
	index := strings.Join(lines(t, filepath.Join(dir, "README.md")), "\n")
	names, err := filepath.Glob(filepath.Join(dir, "*.md"))
	if err != nil || len(names) < 2 {
		t.Fatalf("no decisions: %v", err)
	}
	for _, path := range names {
		name := filepath.Base(path)
		if name == "README.md" {
			continue
		}
		number, _, _ := strings.Cut(name, "-")
		title, numbered := strings.CutPrefix(lines(t, path)[0], "# "+number+". ")
		if !numbered {
			t.Errorf("%s must begin with %q", name, "# "+number+". ")
		} else if row := "| [" + number + "](" + name + ") | " + title + " |"; !strings.Contains(index, row) {
			t.Errorf("docs/decisions/README.md lacks the row %s", row)
		}
	}
}
