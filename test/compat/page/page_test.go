// Package page opens the page that a node serves in a real browser, and looks at what people see.
package page

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/redis/go-redis/v9"

	"github.com/raftkv/raftkv/test/compat/cluster"
)

// town is three nodes for one test.
type town struct{ *cluster.Cluster }

var clusters int

func start(t *testing.T, more string) *town {
	t.Helper()
	dir, err := os.MkdirTemp("", "raftkv-page")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	bin, err := cluster.Build(t.Context(), "../../..", dir)
	if err != nil {
		t.Fatal(err)
	}
	clusters++
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, err := cluster.Start(ctx, bin, dir, cluster.Host(20+clusters), cluster.Calm+cluster.Patient+more)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Stop)
	return &town{c}
}

// ask sends a request about a key over HTTP, and forgets the answer: nodes are killed.
func (c *town) ask(ctx context.Context, node int, method, key, value string) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.Nodes[node].HTTP+"/v1/kv/"+key, strings.NewReader(value))
	if err != nil {
		return
	}
	if resp, err := http.DefaultClient.Do(req); err == nil {
		resp.Body.Close()
	}
}

// write keeps the cluster busy until the test ends, over all nodes.
func (c *town) write(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { // ends with the test, which waits for it
		defer close(done)
		for i := 0; ctx.Err() == nil; i++ {
			key := fmt.Sprintf("user:%04d", i%500)
			c.ask(ctx, i%3, http.MethodPut, key, fmt.Sprintf(`{"name": "Ada", "visits": %d}`, i))
			c.ask(ctx, i%3, http.MethodGet, key, "")
			select {
			case <-ctx.Done():
			case <-time.After(10 * time.Millisecond):
			}
		}
	}()
	t.Cleanup(func() { cancel(); <-done })
}

// paleText lists the texts whose contrast to what is behind them is below 4.5 to 1.
const paleText = `(() => {
  const pen = document.createElement('canvas').getContext('2d', { willReadFrequently: true });
  const rgba = (c) => { pen.clearRect(0, 0, 1, 1); pen.fillStyle = c; pen.fillRect(0, 0, 1, 1); return pen.getImageData(0, 0, 1, 1).data; };
  const light = (c) => { const [r, g, b] = [...rgba(c)].map((v) => ((v /= 255) <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4)); return 0.2126 * r + 0.7152 * g + 0.0722 * b; };
  const behind = (e) => { for (; e; e = e.parentElement) { const c = getComputedStyle(e).backgroundColor; if (rgba(c)[3] === 255) return c; } return 'white'; };
  const texts = [...document.querySelectorAll('body *')].filter((e) => e.checkVisibility() && [...e.childNodes].some((n) => n.nodeType === 3 && n.data.trim()));
  if (texts.length < 30) return ['only ' + texts.length + ' texts'];
  return texts.filter((e) => { const a = light(getComputedStyle(e).color), b = light(behind(e)); return (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05) < 4.5; }).map((e) => e.textContent.trim().slice(0, 40));
})()`

// Who looks at the page sees a leader die, the votes for the next one, and the log that goes on. When the
// node dies that the page came from, it goes on with another one.
func TestPageShowsAnElection(t *testing.T) {
	b := browse(t)
	c := start(t, "memory: {maxmemory: 100MiB}\nbackup: {every: 1h, to: "+t.TempDir()+"}\n")
	c.write(t)
	leader, follower, err := c.Leader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	b.do(chromedp.Navigate("http://" + follower.HTTP + "/"))
	headline := func(name string) string {
		return fmt.Sprintf("document.getElementById('headline').textContent === %q", name+" leads")
	}
	b.until("the leader is named", headline(leader.Name))
	b.until("three nodes are shown", "document.querySelectorAll('.lane:not(.silent)').length === 3")
	b.until("the verdict is shown", "document.getElementById('verdict').textContent === 'healthy: survives the loss of 1 node'")
	const last = "Number(document.querySelector('.lane.leader .facts b').textContent.replaceAll(',', ''))"
	was := eval[float64](b, last)
	b.until("the log grows", fmt.Sprintf("%s > %v", last, was+10))
	b.until("rates and latencies are told", "Number(document.getElementById('writes').textContent) > 0 && Number(document.getElementById('write-most').textContent) > 0")
	for id, want := range map[string]string{
		"data": `^[\d.]+ \w+$`, "data-limit": `^0% of the limit of 100 MiB$`, "key-count": `^[1-9]\d*$`, "backup": `^\d+ s ago$`, "upgrade": `^no upgrade`,
	} {
		b.until(id+" is shown", fmt.Sprintf("/%s/.test(document.getElementById(%q).textContent)", want, id))
	}

	for _, scheme := range []string{"light", "dark"} {
		b.media("prefers-color-scheme", scheme)
		if pale := eval[[]string](b, paleText); len(pale) > 0 {
			t.Errorf("hard to read in %s: %q", scheme, pale)
		}
	}
	b.do(chromedp.EmulateViewport(320, 640))
	if wide := eval[int](b, "document.documentElement.scrollWidth"); wide > 320 {
		t.Errorf("on a screen of 320 pixels the page is %d wide", wide)
	}
	b.do(chromedp.EmulateViewport(1280, 900))

	leader.Kill()
	b.until("the next leader is named", fmt.Sprintf("/^n\\d leads$/.test(document.getElementById('headline').textContent) && !(%s)", headline(leader.Name)))
	b.until("the dead node is shown as silent", "document.querySelectorAll('.lane.silent').length === 1")
	b.until("a command helps", fmt.Sprintf("document.getElementById('advice').textContent.includes('%s doesn\\'t answer') && document.querySelector('#advice code').textContent.includes('systemctl')", leader.Name))
	for _, text := range []string{" asks for votes, for term ", " votes for n", leader.Name + " doesn’t answer"} {
		b.until("the event "+text, fmt.Sprintf("document.getElementById('events').textContent.includes(%q)", text))
	}
	if err := c.Start(leader); err != nil {
		t.Fatal(err)
	}
	b.until("all are well again", "document.querySelectorAll('.lane:not(.silent)').length === 3 && !document.querySelector('#advice .bad')")
	b.quiet()

	follower.Kill()
	b.until("the page comes from another node", fmt.Sprintf("location.host !== %q && /^n\\d leads$/.test(document.getElementById('headline').textContent)", follower.HTTP))
	b.until("that is told", fmt.Sprintf("document.getElementById('events').textContent.includes('%s stopped answering')", follower.Name))
	b.quiet("ERR_") // what asked the dead node
}

// Keys and values are text, whatever they look like, and only those see them who may.
func TestPageShowsKeysAsText(t *testing.T) {
	b := browse(t)
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("open sesame\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := start(t, fmt.Sprintf("redis: {password_file: %s}\n", password))
	r := redis.NewClient(&redis.Options{Addr: c.Nodes[0].Client, Password: "open sesame"})
	defer r.Close()
	markup := `<img src=x onerror="document.title='broken'"><b>bold</b>`
	for key, value := range map[string]any{
		"app:" + markup: "<script>document.title='broken'</script>", "app:bytes\xff\x00": []byte{0, 255, 16}, "app:..": "two dots", "app: ü/%2F?#": "odd", "secret": "hidden",
	} {
		if err := r.Set(t.Context(), key, value, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for _, command := range [][]any{
		{"HSET", "app:hash", "b", "<i>1</i>", "a", "2"}, {"RPUSH", "app:list", "x", "\xff"}, {"SET", "app:moved", "in two"}, {"MOVE", "app:moved", 2},
	} {
		if err := r.Do(t.Context(), command...).Err(); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Do(t.Context(), "ACL", "SETUSER", "ada", "on", ">pass word", "~app:*", "+@read", "+select").Err(); err != nil {
		t.Fatal(err)
	}

	b.do(chromedp.Navigate("http://" + c.Nodes[1].HTTP + "/"))
	b.until("the page is there", "/leads$/.test(document.getElementById('headline').textContent)")
	b.do(chromedp.Focus(chromedp.ID("prefix")), chromedp.KeyEvent(kb.Tab), chromedp.KeyEvent(kb.Enter)) // by keyboard
	b.until("a password is asked for", "!document.getElementById('login').hidden")
	signIn := func(user, password string) {
		b.do(chromedp.SetValue(chromedp.ID("user"), user), chromedp.SetValue(chromedp.ID("password"), password), chromedp.KeyEvent(kb.Enter))
	}
	b.do(chromedp.Focus(chromedp.ID("password")))
	signIn("ada", "wrong")
	b.until("a wrong one is refused", "/password/.test(document.getElementById('login-text').textContent) && !document.getElementById('login').hidden && document.getElementById('password').value === ''")
	b.do(chromedp.Focus(chromedp.ID("password")))
	signIn("ada", "pass word")
	b.until("a user who may not see all keys is told so", "document.getElementById('keys-said').classList.contains('wrong')")
	b.do(chromedp.SetValue(chromedp.ID("prefix"), "app:"), chromedp.Focus(chromedp.ID("prefix")), chromedp.KeyEvent(kb.Enter)) // a click can miss: advice moves the page
	b.until("the keys are listed", "document.querySelectorAll('#found button').length === 6")
	for _, tc := range []struct{ key, value string }{
		{"app:" + markup, "<script>document.title='broken'</script>"}, {`app:bytes\xff\x00`, "00 ff 10"}, {"app:..", "two dots"}, {"app: ü/%2F?#", "odd"},
		{"app:hash", "b: <i>1</i>\na: 2"}, {"app:list", `x` + "\n" + `\xff`},
	} {
		b.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf("void [...document.querySelectorAll('#found button')].find((e) => e.textContent === %q)?.click()", tc.key)))
		b.until(tc.key, fmt.Sprintf("document.getElementById('value-key').textContent === %q && document.getElementById('value-text').textContent === %q", tc.key, tc.value))
	}
	if n := eval[int](b, "document.querySelectorAll('#keys img, #keys b, #keys i, #keys script').length"); n != 0 {
		t.Errorf("keys or values became %d elements", n)
	}
	if title := eval[string](b, "document.title"); strings.Contains(title, "broken") {
		t.Error("a key or value ran as a script")
	}
	b.do(chromedp.SetValue(chromedp.ID("db"), "2"), chromedp.Focus(chromedp.ID("db")), chromedp.KeyEvent(kb.Enter))
	b.until("database 2 is listed", "document.getElementById('found').textContent === 'app:moved'")
	b.do(chromedp.Evaluate[chromedp.Void]("void document.querySelector('#found button').click()"))
	b.until("its value is shown", "document.getElementById('value-text').textContent === 'in two'")
	b.quiet("401", "403")
}
