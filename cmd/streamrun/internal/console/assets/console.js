// Loads the JSON of the commands and keeps the page current.

import {byId, count, el, empty, notice, show, time} from './dom.js';
import * as panels from './panels.js';
import {Topology} from './topology.js';

const liveEvery = 2000, sagasEvery = 5000, deploymentEvery = 5000; // ms
const listsEvery = 30000; // listing dead letters reads their whole topic
const slowAfter = 5000; // a request for the live figures that takes longer is reported while it continues
const requestTimeout = 70000; // streamrun gives up after a minute, unless it is suspended itself
const historyLength = 60;

const state = {
  live: undefined, history: [], store: undefined, paused: false, allTasks: false, lookups: 0,
  hasOutage: false, // a notice says that the job or streamrun does not answer
  panelErrors: new Map(), // by element ID
};
let job, topology;

class Unreachable extends Error {}

async function api(name, parameters = {}) {
  let response, body;
  try {
    response = await fetch(`api/${name}?${new URLSearchParams(parameters)}`, {signal: AbortSignal.timeout(requestTimeout)});
    body = await response.json();
  } catch {
    throw new Unreachable('streamrun is not responding. Check that it is still running.');
  }
  if (!response.ok) throw new Error(body.error);
  return body;
}

// poll calls refresh repeatedly, and sooner if it returns false. A hidden or paused page sends nothing, so the job stops measuring.
function poll(refresh, every) {
  let due = 0;
  (async function next() {
    if (Date.now() >= due && (!due || !state.paused && !document.hidden)) {
      const wait = await refresh() === false ? liveEvery : every;
      due = Date.now() + wait;
    }
    setTimeout(next, 250);
  })();
}

function showConnection(tone, ...content) {
  byId('connection').className = tone;
  show(byId('connection'), content);
}

function showFailure(title, message) {
  state.hasOutage = true;
  state.panelErrors.clear();
  document.querySelector('main').classList.add('stale');
  showConnection('problem', 'Retrying');
  show(byId('notices'), notice('problem', title, message));
}

function showSlowness() {
  if (state.hasOutage || state.live?.top.unresponsive_instances) return; // the notice already says more
  showFailure('The job does not answer.', 'Its process, the brokers or streamrun may be suspended or overloaded.');
}

function showAnswer() {
  const {live} = state, answers = live?.why?.answers ?? [];
  const selected = Math.max(answers.findIndex(answer => answer.store && answer.store === state.store), 0);
  topology.update(live, selected);
  show(byId('why'), live?.why_error ? notice('waiting', null, live.why_error) : answers.length > 0 && panels.answer(answers[selected]));
}

function showTasks() {
  const {top} = state.live, worst = top.worst_tasks;
  byId('all-tasks').hidden = !worst;
  show(byId('all-tasks'), state.allTasks ? 'Show worst' : 'Show all');
  const total = count(top.tasks.length).textContent;
  show(byId('tasks-count'), worst && (state.allTasks ? `All ${total}` : `${worst.length} of ${total}, worst first`));
  show(byId('tasks'), panels.tasks(top, state.allTasks));
}

async function refreshLive() {
  const slow = setTimeout(showSlowness, slowAfter);
  try {
    state.live = await api('live');
  } catch (error) {
    showFailure('Cannot update.', error.message);
    return;
  } finally {
    clearTimeout(slow);
  }
  const {top, version} = state.live;
  if (version && version !== job.version) { // another release is running
    location.reload();
    return;
  }
  state.history = [...state.history.slice(1 - historyLength), panels.trends(top)];
  document.querySelector('main').classList.remove('stale');
  state.hasOutage = panels.isDown(top);
  if (!state.paused) showConnection(top.health.severity, 'Updated ', time(top.at, 'top.at', 'clock'));
  show(byId('notices'), panels.notices(top));
  showPanelErrors();
  show(byId('stats'), panels.stats(top, state.history));
  for (const id of ['instances', 'errors', 'keys', 'late']) show(byId(id), panels[id](top));
  showTasks();
  showAnswer();
}

// refreshPanel shows a response in one element, or returns false if there is none. An error is held until the next update of the live
// figures, because the notice of an outage replaces the errors that follow from it.
async function refreshPanel(id, name, render) {
  try {
    show(byId(id), render(await api(name)));
    state.panelErrors.delete(id);
  } catch (error) {
    if (error instanceof Unreachable) return false;
    if (!isExplained(id)) state.panelErrors.set(id, error.message);
  }
}

// Only sagas are read from the instances. The errors of the other panels matter while the job is down.
const isExplained = id => state.hasOutage && id === 'sagas';

function showPanelErrors() {
  for (const [id, message] of state.panelErrors) {
    if (!isExplained(id)) show(byId(id), notice('problem', null, message));
  }
  state.panelErrors.clear();
}

const refreshLetters = () => refreshPanel('letters', 'dead-letters', result => {
  if (result.unknown) return empty('The dead-letter topics are unknown');
  show(byId('letters-count'), result.open > 0 && el('span.pill.problem', count(result.open, 'open'), ' open'));
  return panels.letters(result);
});

const refreshSavepoints = () => refreshPanel('savepoints', 'savepoints', panels.savepoints);

const refreshSagas = () => refreshPanel('sagas', 'stuck-sagas', ({sagas, more}) => {
  show(byId('sagas-count'), sagas.length > 0 && el('span.pill.problem', `${sagas.length}${more ? '+' : ''} stuck`));
  return panels.sagas(sagas, more);
});

const refreshDeployment = () => refreshPanel('deployment', 'deployment', ({deployment: d}) => Boolean(d) && !d.complete &&
  notice('waiting', `Deployment ${d.id}`, d.stopped ? `${d.status}. The instances are stopped.` : d.status));

const chosenStore = () => job.stores.find(store => store.name === byId('lookup').elements.store.value);

// clearLookup removes the result, and discards the responses that are still on their way.
function clearLookup() {
  state.lookups++;
  history.replaceState(null, '', location.pathname);
  show(byId('key-why'));
  show(byId('rows'), empty('Read committed state', chosenStore().explained && 'With a key, you also see what its result is waiting for.'));
}

function chooseStore(name) {
  const {elements} = byId('lookup');
  elements.store.value = name;
  const {variables = [], windowed} = chosenStore();
  elements.kept.replaceChildren(...variables.map(variable => el('option', {value: variable}, variable)));
  elements.kept.hidden = !variables.length;
  elements.time.hidden = !windowed;
  clearLookup();
}

// lookUp runs the form's query, and records it in the address, so that it can be bookmarked.
function lookUp() {
  const query = {};
  for (const field of byId('lookup').elements) {
    if (field.name && !field.hidden && field.value !== '') query[field.name] = field.value;
  }
  clearLookup();
  history.replaceState(null, '', `?${new URLSearchParams(query)}`);
  const lookup = state.lookups;
  const load = async (id, name, render) => {
    const content = await api(name, query).then(render, error => notice('problem', null, error.message));
    if (lookup === state.lookups) show(byId(id), content);
  };
  show(byId('rows'), el('p.empty', 'Loading…'));
  load('rows', 'rows', panels.rows);
  if ('key' in query && chosenStore().explained) load('key-why', 'why', report => panels.answer(report.answers[0]));
}

function setUpLookup() {
  const form = byId('lookup'), {elements} = form, asked = new URLSearchParams(location.search);
  if (!job.stores.length) {
    form.hidden = true;
    show(byId('rows'), empty('This job has no state store that can be queried'));
    return;
  }
  show(elements.store, job.stores.map(store => el('option', {value: store.name}, store.name)));
  elements.store.addEventListener('change', () => chooseStore(elements.store.value));
  elements.kept.addEventListener('change', clearLookup);
  form.addEventListener('submit', event => {
    event.preventDefault();
    lookUp();
  });
  const bookmarked = job.stores.find(store => store.name === asked.get('store'));
  chooseStore((bookmarked ?? job.stores[0]).name);
  if (!bookmarked) return;
  for (const name of ['key', 'kept', 'time']) {
    if (asked.has(name)) elements[name].value = asked.get(name);
  }
  state.store = bookmarked.name;
  lookUp();
}

function setUpHeader() {
  const root = document.documentElement;
  // Unlike local storage, a cookie applies to all ports, and the console usually has another one in each run.
  const [, theme] = /\bweir-theme=(light|dark)/.exec(document.cookie) ?? [];
  if (theme) root.dataset.theme = theme;
  byId('theme').addEventListener('click', () => {
    const isDark = root.dataset.theme ? root.dataset.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
    root.dataset.theme = isDark ? 'light' : 'dark';
    document.cookie = `weir-theme=${root.dataset.theme}; max-age=${365 * 24 * 3600}; samesite=strict`;
  });
  byId('pause').addEventListener('click', ({currentTarget: button}) => {
    state.paused = !state.paused;
    button.textContent = state.paused ? 'Resume' : 'Pause';
    showConnection('', state.paused ? 'Paused' : 'Updating');
  });
}

function selectStore(name) {
  state.store = name;
  if (job.stores.some(store => store.name === name) && name !== chosenStore().name) chooseStore(name);
  showAnswer();
}

async function start() {
  try {
    job = await api('job');
  } catch (error) {
    showFailure('Cannot update.', error.message);
    setTimeout(start, liveEvery);
    return;
  }
  document.title = `${job.app} · Weir`;
  show(byId('app'), job.app);
  show(byId('guarantee'), job.guarantee.replaceAll('_', ' '));
  byId('guarantee').hidden = !job.guarantee;
  topology = new Topology(byId('topology'), job.diagram, selectStore);
  setUpLookup();
  poll(refreshLive, liveEvery);
  poll(refreshDeployment, deploymentEvery);
  poll(refreshLetters, listsEvery);
  poll(refreshSavepoints, listsEvery);
  byId('sagas-card').hidden = !job.has_sagas;
  if (job.has_sagas) poll(refreshSagas, sagasEvery);
}

setUpHeader();
byId('all-tasks').addEventListener('click', () => {
  state.allTasks = !state.allTasks;
  showTasks();
});
show(byId('stats'), panels.stats(undefined, []));
start();
