// Loads the JSON of the commands and keeps the page current.

import {byId, count, el, empty, notice, show, time} from './dom.js';
import * as panels from './panels.js';
import {Topology} from './topology.js';

const liveEvery = 2000, sagasEvery = 5000, deploymentEvery = 5000; // ms
const listsEvery = 30000; // listing dead letters reads their whole topic
const historyLength = 60;

const state = {live: undefined, history: [], store: undefined, paused: false, allTasks: false, lookups: 0};
let job, topology;

async function api(name, parameters = {}) {
  let response;
  try {
    response = await fetch(`api/${name}?${new URLSearchParams(parameters)}`);
  } catch {
    throw new Error('streamrun is not responding. Check that it is still running.');
  }
  const body = await response.json();
  if (!response.ok) throw new Error(body.error);
  return body;
}

// poll calls refresh repeatedly. A hidden or paused page sends nothing, so the job stops measuring.
function poll(refresh, every) {
  let due = 0;
  (async function next() {
    if (Date.now() >= due && (!due || !state.paused && !document.hidden)) {
      await refresh();
      due = Date.now() + every;
    }
    setTimeout(next, 250);
  })();
}

function showConnection(tone, ...content) {
  byId('connection').className = tone;
  show(byId('connection'), content);
}

function showFailure(error) {
  document.querySelector('main').classList.add('stale');
  showConnection('problem', 'Retrying');
  show(byId('notices'), notice('problem', 'Cannot update.', error.message));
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
  try {
    state.live = await api('live');
  } catch (error) {
    showFailure(error);
    return;
  }
  const {top, version} = state.live;
  if (version && version !== job.version) { // another release is running
    location.reload();
    return;
  }
  state.history = [...state.history.slice(1 - historyLength), panels.trends(top)];
  document.querySelector('main').classList.remove('stale');
  if (!state.paused) showConnection('ok', 'Updated ', time(top.at, 'top.at', 'clock'));
  show(byId('notices'), top.warnings.map(warning => notice('waiting', null, warning)));
  show(byId('stats'), panels.stats(top, state.history));
  for (const id of ['instances', 'errors', 'keys', 'late']) show(byId(id), panels[id](top));
  showTasks();
  showAnswer();
}

// load shows a response, or its error, in one element. isCurrent lets a newer request supersede it.
async function load(id, request, render, isCurrent = () => true) {
  const content = await request.then(render, error => notice('problem', null, error.message));
  if (isCurrent()) show(byId(id), content);
}

const refreshLists = () => Promise.all([
  load('letters', api('dead-letters'), result => {
    if (result.unknown) return empty('The dead-letter topics are unknown');
    show(byId('letters-count'), result.open > 0 && el('span.pill.problem', count(result.open, 'open'), ' open'));
    return panels.letters(result);
  }),
  load('savepoints', api('savepoints'), panels.savepoints),
]);

const refreshSagas = () => load('sagas', api('stuck-sagas'), ({sagas, more}) => {
  show(byId('sagas-count'), sagas.length > 0 && el('span.pill.problem', `${sagas.length}${more ? '+' : ''} stuck`));
  return panels.sagas(sagas, more);
});

const refreshDeployment = () => load('deployment', api('deployment'), ({deployment: d}) => Boolean(d) && !d.complete &&
  notice('waiting', `Deployment ${d.id}`, d.stopped ? `${d.status}. The instances are stopped.` : d.status));

function adaptForm() {
  const {elements} = byId('lookup'), store = job.stores.find(s => s.name === elements.store.value);
  elements.kept.hidden = store?.kind !== 'processor';
  elements.time.hidden = !store?.windowed;
  return store;
}

// lookUp runs the form's query, and records it in the address, so that it can be bookmarked.
function lookUp() {
  const store = adaptForm();
  if (!store) return;
  const query = {};
  for (const field of byId('lookup').elements) {
    if (field.name && !field.hidden && field.value !== '') query[field.name] = field.value;
  }
  history.replaceState(null, '', `?${new URLSearchParams(query)}`);
  const lookup = ++state.lookups, isCurrent = () => lookup === state.lookups;
  byId('key-why').replaceChildren();
  byId('rows').replaceChildren(el('p.empty', 'Loading…'));
  load('rows', api('rows', query), panels.rows, isCurrent);
  if ('key' in query && store.kind !== 'global-table') {
    load('key-why', api('why', query), report => panels.answer(report.answers[0]), isCurrent);
  }
}

function setUpLookup() {
  const form = byId('lookup'), asked = new URLSearchParams(location.search);
  if (!job.stores.length) {
    form.hidden = true;
    show(byId('rows'), empty('This job has no state stores'));
    return;
  }
  show(form.elements.store, job.stores.map(store => el('option', store.name)));
  form.elements.store.addEventListener('change', adaptForm);
  form.addEventListener('submit', event => {
    event.preventDefault();
    lookUp();
  });
  adaptForm();
  show(byId('rows'), empty('Read committed state', 'With a key, you also see what its result is waiting for.'));
  if (job.stores.some(store => store.name === asked.get('store'))) {
    for (const name of ['store', 'key', 'kept', 'time']) form.elements[name].value = asked.get(name) ?? '';
    state.store = asked.get('store');
    lookUp();
  }
}

function setUpHeader() {
  const root = document.documentElement;
  byId('theme').addEventListener('click', () => {
    const isDark = root.dataset.theme ? root.dataset.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
    root.dataset.theme = isDark ? 'light' : 'dark';
  });
  byId('pause').addEventListener('click', ({currentTarget: button}) => {
    state.paused = !state.paused;
    button.textContent = state.paused ? 'Resume' : 'Pause';
    showConnection('', state.paused ? 'Paused' : 'Updating');
  });
}

function selectStore(name) {
  state.store = name;
  byId('lookup').elements.store.value = name;
  adaptForm();
  showAnswer();
}

async function start() {
  try {
    job = await api('job');
  } catch (error) {
    showFailure(error);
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
  poll(refreshLists, listsEvery);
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
