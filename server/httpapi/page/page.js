// The page listens to one node, which tells of all. When that node dies, it goes on with another.
// Names, keys and values are users' and become text, never markup.
import { Picture } from './picture.js';
import './keys.js';
import { $, el, number, clock, span, bytes, millis } from './words.js';

const picture = new Picture($('canvas'), $('stage'));
const lanes = new Map(); // node id -> its elements
const trend = { reads: [], writes: [] };
let view = null;
let source = null;
let heard = 0; // when the last view came
let lostAt = 0; // since when the node that serves the page is silent; 0: it isn't
let second = 0;

// ---- the stream

function listen() {
  source?.close();
  source = new EventSource('status/live');
  source.onmessage = (e) => {
    heard = performance.now();
    if (lostAt) {
      lostAt = 0;
      if (view) happened(`${view.from} answers again`);
    }
    show(JSON.parse(e.data));
  };
  source.onerror = lost;
}

// lost asks the node what is the matter, and then the others.
async function lost() {
  source?.close();
  source = null;
  lostAt ||= performance.now();
  const self = await tries('readyz', {});
  if (self) {
    const said = self.ok ? '' : (await self.json().catch(() => ({}))).error;
    if (said) headline('This node is not ready', `${said}.`);
    setTimeout(listen, 500);
    return;
  }
  const name = view ? view.from : 'The node';
  headline(`${name} doesn’t answer`, 'Looking for another node…');
  document.title = `${name} doesn’t answer · raftkv`;
  const next = await another();
  if (next) {
    location.replace(`${location.protocol}//${next.http}/#from=${encodeURIComponent(name)}`);
    return;
  }
  headline(`${name} doesn’t answer`, 'No other node can be reached from here. Retrying.');
  setTimeout(listen, 1000);
}

// another finds a node that answers. Pages may not read what other addresses answer, but learn that they do.
function another() {
  const others = (view?.nodes ?? []).filter((n) => n.name !== view.from && n.http);
  const asked = others.map(async (n) => {
    if (await tries(`${location.protocol}//${n.http}/livez`, { mode: 'no-cors' })) return n;
    throw new Error(n.http);
  });
  return Promise.any(asked).catch(() => null);
}

const tries = (url, options) => fetch(url, { ...options, cache: 'no-store', signal: AbortSignal.timeout(1000) }).catch(() => null);

// A node that hangs keeps its connections open, and says nothing.
setInterval(() => { if (source && heard && performance.now() - heard > 2500) lost(); }, 500);

// Nobody looks at a hidden page: the nodes needn't tell it anything.
document.addEventListener('visibilitychange', () => {
  if (document.hidden) {
    source?.close();
    source = null;
  } else if (!source) {
    heard = 0;
    listen();
  }
});

// ---- what is told

function show(next) {
  const was = view;
  view = next;
  const leader = leaderOf(next);
  compare(was, next);
  tellHeadline(next, leader);
  tellAdvice(next.advice);
  for (const n of next.nodes) tellLane(lanes.get(n.id) ?? addLane(n), n);
  for (const [id, lane] of lanes) {
    if (!next.nodes.some((n) => n.id === id)) {
      lane.li.remove();
      lanes.delete(id);
    }
  }
  picture.take(next, lanes);
  tellFigures(next, leader);
  $('served').textContent = `This page comes from ${next.from}, version ${next.nodes.find((n) => n.name === next.from)?.version.split(' ')[1] ?? ''}.`;
}

// leaderOf is who leads the newest term. One that was cut off may not know of the end of its own yet.
const leaderOf = (v) => v.nodes.filter((n) => !n.silent && n.role === 'leader').sort((a, b) => b.term - a.term)[0];

// Without a current view there is no verdict.
function headline(title, text, verdict) {
  const line = verdict ? `${verdict.state}: ${verdict.text}` : '';
  if ($('verdict').textContent !== line) $('verdict').textContent = line;
  $('verdict').className = verdict?.state ?? '';
  if ($('headline').textContent !== title) $('headline').textContent = title;
  if ($('subline').textContent !== text) $('subline').textContent = text;
}

function tellHeadline(v, leader) {
  const up = v.nodes.filter((n) => !n.silent).length;
  const all = v.nodes.length;
  const answer = up === all ? (all === 1 ? 'Single node: the data is not replicated.' : `All ${all} nodes answer.`) : `${up} of ${all} nodes answer.`;
  if (leader) headline(`${leader.name} leads`, `For ${span(leader.leader_seconds)}, in term ${number(leader.term)}. ${answer}`, v.verdict);
  else headline('No leader', `Writes and reads wait for an election. ${answer}`, v.verdict);
  document.title = `${leader ? `${leader.name} leads` : 'No leader'} · raftkv`;
}

// compare finds what happened between two views.
function compare(was, now) {
  const leader = leaderOf(now);
  const names = new Map(now.nodes.map((n) => [n.id, n.name]));
  if (!was) {
    const from = new URLSearchParams(location.hash.slice(1)).get('from');
    if (from) {
      happened(`${from} stopped answering, so this page comes from ${now.from} now`);
      history.replaceState(null, '', location.pathname);
    }
  }
  elections(now, names);
  const before = was && leaderOf(was);
  if (leader && (!before || before.id !== leader.id || before.term !== leader.term)) {
    const ago = was ? 0 : leader.leader_seconds;
    happened(`${leader.name} leads, in term ${number(leader.term)}`, ago);
  } else if (before && !leader) happened('No leader');
  for (const n of now.nodes) {
    const old = was?.nodes.find((o) => o.id === n.id);
    if (was && !old) happened(`${n.name} joined`);
    if (n.silent && !old?.silent) happened(`${n.name} doesn’t answer`, n.silent);
    if (old?.silent && !n.silent) happened(`${n.name} answers again`);
  }
  for (const o of was?.nodes ?? []) if (!names.has(o.id)) happened(`${o.name} was removed`);
}

// elections tells who asked for votes and who gave one, once a term.
const campaigns = new Set();
function elections(v, names) {
  for (const m of v.messages) {
    const text = m.kind === 'vote' ? `${names.get(m.from)} asks for votes, for term ${number(m.term)}`
      : m.kind === 'granted' ? `${names.get(m.from)} votes for ${names.get(m.to)}` : '';
    const one = `${m.kind} ${m.from} ${m.term}`;
    if (!text || campaigns.has(one)) continue;
    campaigns.add(one);
    happened(text, m.ago / 1000);
  }
}

function happened(text, ago = 0) {
  const at = Date.now() - ago * 1000;
  const list = $('events');
  const li = el('li', {}, el('time', { dateTime: new Date(at).toISOString() }, clock(at)), el('span', {}, text));
  li.at = at;
  const before = [...list.children].find((o) => o.at <= at);
  list.insertBefore(li, before ?? null);
  while (list.children.length > 40) list.lastChild.remove();
  if (ago < 5) $('said').textContent = text;
}

let advised = '';
function tellAdvice(all) {
  const text = JSON.stringify(all.map((a) => [a.level, a.text.replace(/\d+/g, ''), a.command]));
  if (text === advised) return; // a number that changes must not take the focus from a button
  advised = text;
  $('advice').replaceChildren(...all.map((a) => {
    const li = el('li', { className: a.level }, el('p', { className: 'text' }, a.text));
    if (a.command) {
      const copy = el('button', { type: 'button' }, 'Copy');
      copy.setAttribute('aria-label', `Copy ${a.command}`);
      copy.onclick = async () => {
        try {
          await navigator.clipboard.writeText(a.command);
          copy.textContent = 'Copied';
        } catch { // without https there is no clipboard
          getSelection().selectAllChildren(copy.previousSibling);
          copy.textContent = 'Selected';
        }
        setTimeout(() => { copy.textContent = 'Copy'; }, 1500);
      };
      li.append(el('div', { className: 'help' }, el('small', {}, a.where === 'node' ? `On ${a.node || 'the node'}:` : 'Type:'), el('code', {}, a.command), copy));
    }
    return li;
  }));
}

function addLane(n) {
  const lane = {
    li: el('li', { className: 'lane' }), disc: el('div', { className: 'disc' }),
    name: el('h3', {}, n.name), role: el('p', { className: 'role' }), strip: el('div', { className: 'strip' }), facts: el('p', { className: 'facts' }), cells: new Map(),
  };
  lane.li.append(lane.disc, el('div', {}, lane.name, lane.role), el('div', { className: 'log' }, lane.strip, lane.facts));
  lanes.set(n.id, lane);
  const after = view.nodes.slice(view.nodes.findIndex((o) => o.id === n.id) + 1).find((o) => lanes.has(o.id));
  $('lanes').insertBefore(lane.li, after ? lanes.get(after.id).li : null);
  return lane;
}

function roleOf(n) {
  if (n.absence) return n.absence.role === 'waiting' ? 'waiting' : 'another cluster';
  if (n.role === 'refusing') return 'refuses clients';
  if (n.silent) return n.known ? `silent for ${span(n.silent)}` : 'doesn’t answer';
  if (n.role === 'leader') return 'leads';
  if (!n.known) return 'no status yet';
  if (n.role === 'candidate' || n.role === 'pre-candidate') return 'asks for votes';
  if (n.learner) return 'learner, no vote';
  return n.leader ? 'follows' : 'knows no leader';
}

function tellLane(lane, n) {
  const kind = n.silent ? 'silent' : n.role === 'pre-candidate' ? 'candidate' : n.role;
  lane.li.className = `lane ${kind}`;
  lane.role.textContent = roleOf(n);
  const facts = !n.known ? [] : [
    ['entry', number(n.last)],
    ['disk p99', n.disk.count ? `${millis(n.disk.p99)} ms` : '', n.disk.p99 >= 100],
    ['disk free', n.disk_free ? bytes(n.disk_free) : '', n.low || n.full],
    ['memory', n.memory_used ? bytes(n.memory_used) : '', n.memory_limit && n.memory_used > 0.85 * n.memory_limit],
    ['clients', number(n.clients)],
  ];
  for (const [what, value, off] of facts) {
    let cell = lane.cells.get(what);
    if (!cell) {
      cell = { b: el('b') };
      cell.span = el('span', {}, `${what} `, cell.b);
      lane.cells.set(what, cell);
      lane.facts.append(cell.span);
    }
    cell.span.hidden = value === '';
    cell.span.className = off ? 'off' : '';
    if (cell.b.textContent !== value) cell.b.textContent = value;
  }
}

// ---- figures

function tellFigures(v, leader) {
  const live = v.nodes.filter((n) => n.known && !n.silent);
  if (v.nodes.some((n) => n.trend)) {
    for (const [i, key] of ['reads', 'writes'].entries()) {
      const sums = new Array(60).fill(0);
      for (const n of live) (n.trend ?? []).forEach((t, k, all) => { sums[60 - all.length + k] += t[i]; });
      trend[key] = sums;
    }
  }
  const now = Math.floor(performance.now() / 1000);
  const sum = (key) => live.reduce((s, n) => s + n[key], 0);
  if (now === second) return; // once a second: numbers that flicker can't be read
  second = now;
  tellData(v.data, live);
  for (const key of ['reads', 'writes']) {
    trend[key].push(sum(key));
    trend[key] = trend[key].slice(-60);
    $(key).textContent = number(Math.round(sum(key)));
    draw($(`${key}-trend`), trend[key]);
  }
  // Of the node that most requests come to: others may have seen one.
  for (const [key, count] of [['write', 'writes'], ['read', 'reads']]) {
    const busy = live.filter((n) => n[key].p50 > 0).sort((a, b) => b[count] - a[count])[0] ?? leader;
    $(`${key}-half`).textContent = busy?.[key].p50 ? millis(busy[key].p50) : '–';
    $(`${key}-most`).textContent = busy?.[key].p99 ? millis(busy[key].p99) : '–';
  }
}

function tellData(data, nodes) {
  if (!data) return;
  const { backups } = data;
  const set = (id, text) => { if ($(id).textContent !== text) $(id).textContent = text; };
  set('data', bytes(data.bytes));
  set('data-limit', data.limit_bytes ? `${Math.floor(100 * data.bytes / data.limit_bytes)}% of the limit of ${bytes(data.limit_bytes)}` : 'no limit yet');
  set('key-count', number(data.keys));
  const age = backups.age_seconds;
  const [unit, seconds] = [['d', 86400], ['h', 3600], ['min', 60]].find(([, s]) => age >= 2 * s) ?? ['s', 1];
  set('backup', backups.taken ? `${Math.floor(age / seconds)} ${unit} ago` : 'None');
  set('backup-every', backups.every_seconds ? `interval: ${span(backups.every_seconds)}` : 'backup.every is not set');
  const supported = Math.max(...nodes.map((n) => n.data?.max_level ?? 0));
  const mixed = new Set(nodes.map((n) => n.version)).size > 1;
  set('level', String(data.level));
  set('upgrade', supported > data.level ? `upgrade to ${supported} is unfinished` : mixed ? 'nodes run different releases' : 'no upgrade in progress');
}

function draw(svg, values) {
  const top = Math.max(10, ...values) * 1.15;
  const step = 240 / 59;
  const first = 240 - (values.length - 1) * step;
  const line = values.map((y, i) => `${i ? 'L' : 'M'}${(first + i * step).toFixed(1)} ${(47 - 45 * y / top).toFixed(1)}`).join('');
  svg.querySelector('.line').setAttribute('d', line);
  svg.querySelector('.area').setAttribute('d', `${line}L240 48L${first.toFixed(1)} 48Z`);
}

$('pause').onclick = () => {
  const still = picture.pause();
  $('pause').setAttribute('aria-pressed', String(still));
  $('pause').textContent = still ? 'Go on' : 'Pause';
};

listen();
