// Each function renders the JSON of one command.

import {bytes, count, el, empty, percent, plural, rate, share, svg, table, text, time} from './dom.js';

function sparkline(values) {
  if (values.length < 3 || !values.some(value => value > 0)) return null;
  const highest = Math.max(...values);
  const points = values.map((value, i) => `${i / (values.length - 1) * 100},${30 - (value ?? 0) / highest * 30}`).join(' ');
  return svg('svg', {viewBox: '0 0 100 30', preserveAspectRatio: 'none', 'aria-hidden': true},
    svg('polygon', {points: `0,30 ${points} 100,30`}), svg('polyline', {points}));
}

// stats takes the latest result of top, which may be undefined, and the earlier ones.
export function stats(top, history) {
  const stat = (title, figure, caption, {tone = 'ok', field} = {}) => el(`div.stat.${tone}`,
    el('h2', title), el('div.figure', top ? figure : count(null)), el('p', top ? caption : 'measuring'),
    field && sparkline(history.map(earlier => earlier[field])));
  const instances = top?.instances.length, allRun = top?.running_tasks === top?.tasks.length;
  return [
    stat('Input', rate(top?.records_per_second, 'top.records_per_second'), 'records per second', {field: 'records_per_second'}),
    stat('Lag', count(top?.lag, 'top.lag'), 'offsets not yet committed', {field: 'lag'}),
    stat('Watermark', time(top?.watermark, 'top.watermark', 'clock'),
      top?.watermark ? [time(top.watermark, 'top.watermark', 'date'), ', slowest task'] : 'a task has no event time yet'),
    stat('Tasks', [count(top?.running_tasks, 'top.running_tasks'), el('span.muted', ` / ${top?.tasks.length}`)],
      instances ? `running on ${instances} ${plural(instances, 'instance')}` : 'no instance is running',
      {tone: allRun ? 'ok' : instances ? 'waiting' : 'problem'}),
    stat('Late records', count(top?.late_total, 'top.late_total'), 'since the tasks started'),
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

const stateTones = {running: 'ok', assigned: 'ok', restoring: 'waiting'};

export function tasks(top) {
  if (!top.tasks.length) return empty('No tasks yet', 'They appear when the input topics exist.');
  const several = top.instances.length > 1;
  const columns = ['Task', several && 'Instance', 'Reads', '>Records/s', 'Share', '>Busy', '>Lag', '>Watermark'].filter(Boolean);
  return table(columns, top.tasks.map((task, i) => {
    const field = `top.tasks.${i}`, tone = stateTones[task.state] ?? 'problem';
    const inputs = task.inputs.map(input => input.topic + (input.idle ? ' (idle)' : '') +
      (input.watermark_moved_by ? `, watermark set by offset ${input.watermark_moved_by.offset}` : ''));
    return [
      el(`span.state.${tone}`, {title: task.reason ?? task.state}, task.task, tone !== 'ok' && [' ', el('span.pill', task.state)]),
      several && el('span.clip.muted', {title: task.instance}, task.instance ?? '–'),
      el('span.clip.muted', {title: inputs.join('\n')}, task.inputs.map(input => shortTopic(top, input.topic)).join(', ')),
      rate(task.records_per_second, `${field}.records_per_second`),
      share(task.share, `${field}.share`, task.skewed ? 'waiting' : 'ok'),
      percent(task.busy, `${field}.busy`),
      count(task.lag, `${field}.lag`),
      time(task.watermark, `${field}.watermark`),
    ].filter(Boolean);
  }));
}

function shortTopic(top, topic) {
  const prefix = `${top.app}-`, suffix = '-repartition';
  return topic.startsWith(prefix) && topic.endsWith(suffix) ? topic.slice(prefix.length, -suffix.length) : topic;
}

const unmeasured = () => empty('Not measured', 'This needs a running instance with ', el('code', '--queries'), '.');

export function keys(top) {
  if (top.records_per_second == null) return unmeasured();
  if (!top.top_keys.length) return empty('No frequent keys', 'A key appears here while it has at least 1% of its topic.');
  return table(['Key', 'Topic', '>Records/s', 'Share'], top.top_keys.map((key, i) => [
    [key.null ? el('span.muted', 'no key') : text(key.key), key.hot && [' ', el('span.pill.waiting', 'hot')]],
    el('span.clip.muted', {title: `${key.topic}, ${plural(key.tasks.length, 'task')} ${key.tasks.join(', ')}`}, shortTopic(top, key.topic)),
    rate(key.records_per_second, `top.top_keys.${i}.records_per_second`),
    share(key.share, `top.top_keys.${i}.share`, key.hot ? 'waiting' : 'ok'),
  ]));
}

export function late(top) {
  if (top.late_total == null) return unmeasured();
  if (!top.late.length) {
    return top.late_total ? empty('None recently', 'Late records are kept only while this page is open or streamrun top is running.') :
      empty('No late records', 'A record that arrives after its window has closed appears here.');
  }
  return el('ul.list', top.late.map((record, i) => el('li',
    el('div.row', record.key != null && text(record.key), el('span.muted.cut', `late for ${record.operator}`),
      el('span.end.muted', record.topic ? `${shortTopic(top, record.topic)} ${record.partition}:${record.offset}` : `task ${record.task}`)),
    el('p.muted', 'Event time ', time(record.time, `top.late.${i}.time`), ', watermark ', time(record.watermark, `top.late.${i}.watermark`)))));
}

export function rows(result) {
  if (!result.rows.length) return empty('No rows', 'The store has no such key, or its windows have closed.');
  const windowed = result.rows.some(row => row.start);
  return [
    table(['Key', windowed && 'From', windowed && 'To', 'Value'].filter(Boolean), result.rows.map((row, i) => [
      text(row.key), windowed && time(row.start, `rows.${i}.start`), windowed && time(row.end, `rows.${i}.end`),
      row.error ? el('span.muted', row.error) : text(row.value),
    ].filter(Boolean))),
    result.more && el('p.more', `The first ${result.rows.length} rows. Enter a key, or use streamrun get for more.`),
  ];
}

export function letters(result) {
  if (!result.topics.length) {
    return empty('This job has no dead-letter topic', 'Use ', el('code', 'stream.DeadLetter'), ' to keep records that fail.');
  }
  if (!result.open) return empty('No open dead letters', `Records that fail are written to ${result.topics.join(', ')}.`);
  return [
    el('ul.list', result.letters.map(letter => el('li',
      el('div.row', el('span.pill.problem', letter.reason), el('span.cut', {title: letter.error}, letter.error),
        el('span.end.muted', time(letter.first_seen))),
      el('div.row', text(letter.key), el('span.text.muted.cut', {title: letter.value}, letter.value),
        el('span.end.muted', {title: `in ${letter.topic}, from ${letter.from}, failed in ${letter.operator}`}, `ID ${letter.id}`))))),
    result.open > result.letters.length && el('p.more', `The newest ${result.letters.length}. Use streamrun dlq list for all.`),
  ];
}

export function sagas(list, more) {
  if (!list.length) return empty('No stuck sagas', 'A saga that can neither continue nor compensate appears here.');
  return [
    el('ul.list', list.map(saga => el('li',
      el('div.row', text(saga.key), el('span.pill.problem', `${saga.phase === 'compensating' ? 'undo ' : ''}${saga.step}`),
        el('span.cut', {title: saga.error}, saga.error), el('span.end.muted', 'since ', time(saga.updated))),
      el('div.row', el('span.text.muted.cut', {title: saga.data}, saga.data),
        el('span.end.muted', `${saga.saga}, ${saga.attempt} ${plural(saga.attempt, 'attempt')}`))))),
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
