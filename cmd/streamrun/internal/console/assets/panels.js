// Each function renders the JSON of one command.

import {bytes, count, delay, duration, el, empty, notice, percent, plural, rate, share, svg, table, text, time} from './dom.js';

// sparkline leaves a gap where a value is unknown.
function sparkline(values) {
  if (values.length < 3 || !values.some(value => value > 0)) return null;
  const highest = Math.max(...values.map(value => value ?? 0)), runs = [[]];
  values.forEach((value, i) => {
    if (value == null) runs.push([]);
    else runs.at(-1).push([i / (values.length - 1) * 100, 30 - Math.max(value, 0) / highest * 30]);
  });
  return svg('svg', {viewBox: '0 0 100 30', preserveAspectRatio: 'none', 'aria-hidden': true},
    runs.filter(run => run.length > 1).map(run => [
      svg('polygon', {points: `${run[0][0]},30 ${run.join(' ')} ${run.at(-1)[0]},30`}), svg('polyline', {points: run.join(' ')}),
    ]));
}

// trends selects the figures of top that have a sparkline.
export const trends = top => ({
  input: top.records_per_second, output: top.output_records_per_second, lag: top.lag, delay: top.watermark_delay_seconds,
  state: top.state_size?.disk_bytes,
});

const recently = 600; // seconds for which a crash colors the summary
const exitedBadly = ({restarts}) => ['failed', 'crashed'].includes(restarts?.last_exit);

const isUnresponsive = top => top?.unresponsive_instances?.length > 0;

// isDown reports whether no instance runs, or none answers.
export const isDown = top => top.instance_statuses.length === (top.unresponsive_instances?.length ?? 0);

// notices begins with the verdict. While instances are down, it holds the warnings, because they only list the consequences.
export function notices(top) {
  const {severity, cause, text: verdict, remedy} = top.health, title = cause === 'healthy' ? 'Healthy.' : verdict;
  const message = cause === 'healthy' ? verdict : remedy;
  if (!isDown(top) && !isUnresponsive(top)) {
    return [notice(severity, title, message), top.warnings.map(warning => notice('waiting', null, warning))];
  }
  const details = top.warnings.length > 0 && el('details', el('summary', 'Details'), top.warnings.map(warning => el('p', warning)));
  return notice(severity, title, message, details);
}

// stats takes the latest result of top, which may be undefined, and the trends of the earlier ones.
export function stats(top, history) {
  const stat = (title, figure, caption, {tone = 'ok', trend} = {}) => el(`div.stat.${tone}`,
    el('h2', title), el('div.figure', top ? figure : count(null)), el('p', top ? caption : 'measuring'),
    trend && sparkline(history.map(earlier => earlier[trend])));
  const instances = top?.instances.length, allRun = top?.running_tasks === top?.tasks.length;
  const tasksTone = isUnresponsive(top) ? 'problem' : allRun ? 'ok' : instances ? 'waiting' : 'problem';
  const crashed = top?.instance_statuses.some(status => exitedBadly(status) && status.uptime_seconds < recently);
  return [
    stat('Input', rate(top?.records_per_second, 'top.records_per_second'), 'records per second', {trend: 'input'}),
    stat('Output', rate(top?.output_records_per_second, 'top.output_records_per_second'), 'records per second', {trend: 'output'}),
    stat('Lag', count(top?.lag, 'top.lag'), 'offsets not yet committed', {trend: 'lag'}),
    stat('Watermark delay', delay(top?.watermark_delay_seconds, 'top.watermark_delay_seconds'),
      top?.watermark ? ['slowest task at ', time(top.watermark, 'top.watermark')] : 'a task has no event time yet', {trend: 'delay'}),
    stat('Tasks', [count(top?.running_tasks, 'top.running_tasks'), el('span.muted', ' / ', count(top?.tasks.length).textContent)],
      instances ? `${isUnresponsive(top) ? 'assigned to' : 'running on'} ${instances} ${plural(instances, 'instance')}` :
        'no instance is running',
      {tone: tasksTone}),
    stat('State on disk', bytes(top?.state_size?.disk_bytes, 'top.state_size.disk_bytes'),
      top?.state_size ? [bytes(top.state_size.cache_bytes, 'top.state_size.cache_bytes'), ' in memory'] : 'not reported for every store',
      {trend: 'state'}),
    stat('Restarts', count(top?.restarts_total, 'top.restarts_total'),
      crashed ? 'an instance failed recently' : 'of the current instances', {tone: crashed ? 'problem' : 'ok'}),
    stat('Failed records', count(top?.failed_total, 'top.failed_total'), 'skipped or dead-lettered',
      {tone: top?.failed_total ? 'waiting' : 'ok'}),
    stat('Late records', count(top?.late_total, 'top.late_total'), 'since the instances started'),
  ];
}

// sentence keeps the times in a text from breaking at their hyphens.
const sentence = words => words.split(/(\d{4}-\d\d-\d\dT[\d:.]+Z)/).map((part, i) => i % 2 ? el('time', part) : part);

export function answer(a) {
  const label = cause => cause[0].toUpperCase() + cause.slice(1).replaceAll('_', ' ');
  return el('div.answer',
    el('p.summary', sentence(a.summary)),
    a.findings.map(f => [el(`span.pill.${f.severity}`, label(f.cause)),
      el('div', el('p', sentence(f.text)), el('p.muted', sentence(f.remedy)))]),
    a.notes?.map(note => el('p.note', note)));
}

const maxListed = 10;
const briefList = names => names.slice(0, maxListed).join(', ') + (names.length > maxListed ? ', …' : '');

const stateTones = {running: 'ok', assigned: 'ok', restoring: 'waiting'};

// tasks lists only the worst of many tasks, unless all is set.
export function tasks(top, all) {
  if (!top.tasks.length) return empty('No tasks yet', 'They appear when the input topics exist.');
  const several = top.instances.length > 1, stateful = top.stores.length > 0;
  const columns = [
    'Task', several && 'Instance', 'Reads', '>Records/s', 'Share', '>Busy', '>Lag', stateful && '>On disk', stateful && '>In memory',
    '>Watermark', '>Delay',
  ].filter(Boolean);
  const listed = all || !top.worst_tasks ? [...top.tasks.keys()] : top.worst_tasks;
  return table(columns, listed.map(i => {
    const task = top.tasks[i], field = `top.tasks.${i}`, tone = stateTones[task.state] ?? 'problem';
    const inputs = task.inputs.map(input => input.topic + (input.idle ? ' (idle)' : '') +
      (input.watermark_moved_by ? `, watermark set by offset ${input.watermark_moved_by.offset}` : ''));
    return [
      el(`span.state.${tone}`, {title: task.reason ?? task.state}, task.task, tone !== 'ok' && [' ', el('span.pill', task.state)],
        task.awaits && [' ', el('span.pill', {title: `Writes ${task.awaits.topic}`}, `awaits ${task.awaits.task}`)]),
      several && el('span.clip.muted', {title: task.instance}, task.instance ?? '–'),
      el('span.clip.muted', {title: inputs.join('\n')}, task.inputs.map(input => shortTopic(top, input.topic)).join(', ')),
      rate(task.records_per_second, `${field}.records_per_second`),
      share(task.share, `${field}.share`, task.skewed ? 'waiting' : 'ok'),
      percent(task.busy, `${field}.busy`),
      count(task.lag, `${field}.lag`),
      stateful && bytes(task.state_size?.disk_bytes, `${field}.state_size.disk_bytes`),
      stateful && bytes(task.state_size?.cache_bytes, `${field}.state_size.cache_bytes`),
      time(task.watermark, `${field}.watermark`),
      delay(task.watermark_delay_seconds, `${field}.watermark_delay_seconds`),
    ].filter(Boolean);
  }));
}

function shortTopic(top, topic) {
  const prefix = `${top.app}-`, suffix = '-repartition';
  return topic.startsWith(prefix) && topic.endsWith(suffix) ? topic.slice(prefix.length, -suffix.length) : topic;
}

const unmeasured = top =>
  empty('Not measured', !isDown(top) && ['This needs access to the query ports (', el('code', '--queries'), ').']);

const unreported = top => !isUnresponsive(top) && top.instance_statuses.some(status => !status.started_at) &&
  el('p.more', 'Not every instance reports its status. That needs a reachable query port on each.');

export function instances(top) {
  if (!top.instance_statuses.length) return empty('No instance is running', 'If one keeps exiting, its log has the cause.');
  const columns = ['Instance', '>Uptime', '>Restarts', 'Last exit', '>Worker restarts', '>Aborts', '>Failed', '>Output/s'];
  return [
    table(columns, top.instance_statuses.map((status, i) => {
      const field = `top.instance_statuses.${i}`, {restarts} = status;
      return [
        el('span.clip', {title: status.instance}, status.instance),
        el('span', {title: status.started_at}, duration(status.uptime_seconds, `${field}.uptime_seconds`)),
        el('span', {title: restarts && `since ${restarts.since}`}, count(restarts?.count, `${field}.restarts.count`)),
        restarts?.last_exit && el(exitedBadly(status) ? 'span.pill.problem' : 'span.pill', restarts.last_exit),
        count(status.worker_restarts, `${field}.worker_restarts`),
        count(status.aborts, `${field}.aborts`),
        count(status.failed_total, `${field}.failed_total`),
        rate(status.output_records_per_second, `${field}.output_records_per_second`),
      ];
    })),
    unreported(top),
  ];
}

// errors lists the tasks that are failing now, then the causes of restarts, failed records and logged errors.
export function errors(top) {
  const item = (tone, label, title, end, detail) => el('li',
    el('div.row', el(`span.pill.${tone}`, label), el('span.wrap', title), el('span.end.muted', end)),
    detail && el('p.text.muted', detail));
  const failing = top.tasks.filter(task => ['failing', 'blocked'].includes(task.state)), unlisted = failing.slice(maxListed);
  const items = [
    failing.slice(0, maxListed).map(task => item('problem', task.state, `Task ${task.task}`, 'now', task.reason)),
    unlisted.length ? item('problem', `${unlisted.length} more`, briefList(unlisted.map(task => task.task)), 'now') : [],
    top.instance_statuses.filter(exitedBadly).map(({instance, started_at, restarts}) =>
      item('problem', restarts.last_exit, instance, ['restarted ', time(started_at)],
        restarts.last_exit === 'crashed' ? 'The process was killed or panicked, or its disk failed.' : restarts.last_error)),
    top.failed_records.map((failed, i) =>
      item('waiting', failed.reason.replaceAll('_', ' '), `in ${failed.operator || 'a hidden store'}`,
        [count(failed.count, `top.failed_records.${i}.count`), ' ', plural(failed.count, 'record')])),
    top.errors.map((error, i) =>
      item('waiting', [count(error.count, `top.errors.${i}.count`), '×'], [error.message, el('span.muted', ` on ${error.instance}`)],
        time(error.at, `top.errors.${i}.at`), error.error)),
  ].flat();
  if (items.length) return [el('ul.list', items), unreported(top)];
  if (top.failed_total == null) return empty('Unknown', 'This needs the status of every instance.');
  return empty('No errors', 'Failing tasks, crashes, failed records and logged errors appear here.');
}

export function keys(top) {
  if (top.records_per_second == null) return unmeasured(top);
  if (!top.top_keys.length) return empty('No frequent keys', 'A key appears here while it has at least 1% of its topic.');
  return table(['Key', 'Topic', '>Records/s', 'Share'], top.top_keys.map((key, i) => [
    [key.null ? el('span.muted', 'no key') : text(key.key), key.hot && [' ', el('span.pill.waiting', 'hot')]],
    el('span.clip.muted', {title: `${key.topic}, ${plural(key.tasks.length, 'task')} ${briefList(key.tasks)}`}, shortTopic(top, key.topic)),
    rate(key.records_per_second, `top.top_keys.${i}.records_per_second`),
    share(key.share, `top.top_keys.${i}.share`, key.hot ? 'waiting' : 'ok'),
  ]));
}

export function late(top) {
  const counts = top.operators.flatMap((operator, i) => operator.late ? el('li',
    count(operator.late, `top.operators.${i}.late`), ` late for ${operator.name}`,
    operator.late_records && `: ${operator.late_records}`) : []);
  if (!counts.length && !top.late.length) {
    if (top.late_total == null) return isUnresponsive(top) ? empty('Unknown') : unmeasured(top);
    return top.late_total ? empty('Late only for hidden stores') :
      empty('No late records since the instances started', 'A record that arrives after its window has closed appears here.');
  }
  return el('ul.list', counts, top.late.map((record, i) => el('li',
    el('div.row', record.key != null && text(record.key), el('span.muted.cut', `late for ${record.operator}`),
      el('span.end.muted', record.topic ? `${shortTopic(top, record.topic)} ${record.partition}:${record.offset}` : `task ${record.task}`)),
    el('p.muted', 'Event time ', time(record.time, `top.late.${i}.time`), ', watermark ', time(record.watermark, `top.late.${i}.watermark`)))));
}

export function rows(result) {
  if (result.columns) return viewRows(result);
  if (!result.rows.length) return empty('No rows', 'The store has no such key, or its windows have closed.');
  const windowed = result.rows.some(row => row.start);
  return [
    table(['Key', windowed && 'From', windowed && 'To', 'Value'].filter(Boolean), result.rows.map((row, i) => [
      text(row.key), windowed && time(row.start, `rows.${i}.start`), windowed && time(row.end, `rows.${i}.end`),
      row.error ? el('span.muted', row.error) : text(row.value),
    ].filter(Boolean))),
    result.more && moreRows(result),
  ];
}

const moreRows = result => el('p.more', `The first ${result.rows.length} rows. Enter a key, or use streamrun get for more.`);

// viewRows does not use table, because a column name is the user's text, and may begin with '>'.
function viewRows(result) {
  const cells = row => row.cells?.map(cell => el('td', cell == null ? el('span.muted', 'NULL') : text(cell))) ??
    el('td.muted', {colspan: result.columns.length}, row.error);
  return [
    el('table',
      el('thead', el('tr', el('th', 'Key'), result.columns.map(name => el('th', name)))),
      el('tbody', result.rows.map(row => el('tr', el('td.muted', text(row.key)), cells(row))))),
    !result.rows.length && empty('No rows'),
    result.note ? el('p.more', result.note) : result.more && moreRows(result),
  ];
}

export function letters(result) {
  if (!result.topics.length) {
    return empty('This job has no dead-letter topic', 'Use ', el('code', 'stream.DeadLetter'), ' to keep records that fail.');
  }
  if (!result.open) return empty('No open dead letters', `Records that fail are written to ${result.topics.join(', ')}.`);
  return [
    el('ul.list', result.letters.map(letter => el('li',
      el('div.row', el('span.pill.problem', letter.reason), el('span.muted.cut', `in ${letter.operator}`),
        el('span.end.muted', time(letter.first_seen))),
      el('p.text', letter.error),
      el('div.row', text(letter.key), el('span.text.muted.cut', {title: letter.value}, letter.value),
        el('span.end.muted', {title: `in ${letter.topic}, from ${letter.from}, failed in ${letter.operator}`}, `ID ${letter.id}`))))),
    result.open > result.letters.length && el('p.more', `The newest ${result.letters.length}. Use streamrun dlq list for all.`),
  ];
}

export function sagas(list, more) {
  if (!list.length) return empty('No stuck sagas', 'A saga that can neither continue nor compensate appears here.');
  return [
    el('ul.list', list.map(saga => el('li',
      el('div.row', text(saga.key),
        el('span.pill.problem', saga.step ? `${saga.phase === 'compensating' ? 'undo ' : ''}${saga.step}` : saga.phase),
        el('span.wrap', saga.error), el('span.end.muted', 'since ', time(saga.updated))),
      el('div.row', el('span.text.muted.cut', {title: saga.data}, saga.data),
        el('span.end.muted', [
          saga.saga, saga.tenant && `tenant ${saga.tenant}`, saga.step && `${saga.attempt} ${plural(saga.attempt, 'attempt')}`,
        ].filter(Boolean).join(', ')))))),
    el('p.more', more && `The first ${list.length}. `, 'Resolve them with ', el('code', 'streamrun saga retry'), ', ',
      el('code', 'skip'), ' or ', el('code', 'cancel'), '.'),
  ];
}

export function savepoints(result) {
  if (!result.configured) {
    return empty('No location given', 'Run ', el('code', 'streamrun console --savepoints DIR'), ' to list the savepoints there.');
  }
  if (!result.savepoints?.length) return empty('No savepoints yet', 'Take one with ', el('code', 'streamrun savepoint take'), '.');
  return table(['Taken', '>Records', '>Size'], result.savepoints.map((savepoint, i) => [
    [time(savepoint.created, `savepoints.${i}.created`), savepoint.drained && [' ', el('span.pill.ok', 'drained')],
      savepoint.status !== 'complete' && [' ', el('span.pill.problem', {title: savepoint.problem}, savepoint.status)],
      el('div.text.muted', {title: savepoint.location}, savepoint.id)],
    count(savepoint.records, `savepoints.${i}.records`),
    bytes(savepoint.bytes, `savepoints.${i}.bytes`),
  ]).reverse());
}
