// Draws the diagram that the server has laid out.

import {bytes, count, delay, el, rate, show, svg, time} from './dom.js';

const icons = {
  source: 'M1.5 8h9M7.5 5l3 3-3 3M10 2.5h4v11h-4',
  sink: 'M5.5 8h9M11.5 5l3 3-3 3M6 2.5H2v11h4',
  repartition: 'M1.5 4.5h2c4 0 4 7 8 7h3M1.5 11.5h2c4 0 4-7 8-7h3M12.5 2.5l2 2-2 2M12.5 9.5l2 2-2 2',
  store: 'M2.5 4c0-3 11-3 11 0s-11 3-11 0v8c0 3 11 3 11 0V4M2.5 8c0 3 11 3 11 0',
  join: 'M2 3.5v9l12-9v9z',
  global: 'M8 1.5a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13c-4 3-4 10 0 13 4-3 4-10 0-13M1.5 8h13',
};
icons.database = icons.store;

const roles = {sink: 'Output topic', database: 'Database sink', join: 'Table join', global: 'Global table'};

// Below this scale the text is too small, and the diagram scrolls instead.
const minScale = 0.72;
const padding = 44; // of the container, with room for a scroll bar that appears later

export class Topology {
  constructor(container, diagram, onSelect) {
    this.diagram = diagram;
    this.edges = diagram.edges.map(edge => svg('path', {class: edge.lookup ? 'edge lookup' : 'edge', d: edge.path}));
    this.nodes = diagram.nodes.map(node => {
      const title = `${node.name} (${[node.detail, node.where].filter(Boolean).join(', ')})`;
      const element = el(`${node.kind === 'store' ? 'button' : 'div'}.node.${node.kind}`, {title, 'data-name': node.name});
      Object.assign(element.style, {
        left: `${node.x}px`, top: `${node.y}px`, width: `${diagram.node_width}px`, height: `${diagram.node_height}px`,
      });
      if (node.kind === 'store') element.addEventListener('click', () => onSelect(node.name));
      return element;
    });
    const arrow = id => svg('marker',
      {id, viewBox: '0 0 8 8', refX: 7, refY: 4, markerWidth: 8, markerHeight: 8, markerUnits: 'userSpaceOnUse', orient: 'auto'},
      svg('path', {d: 'M0 .5 8 4 0 7.5z'}));
    this.canvas = el('div.canvas',
      svg('svg', {width: diagram.width, height: diagram.height, 'aria-hidden': true},
        svg('defs', {}, arrow('arrow'), arrow('arrow-on')), this.edges),
      this.nodes);
    Object.assign(this.canvas.style, {width: `${diagram.width}px`, height: `${diagram.height}px`});
    container.replaceChildren(this.canvas);
    const fit = () => {
      this.canvas.style.zoom = Math.max(Math.min((container.clientWidth - padding) / diagram.width, 1), minScale);
    };
    addEventListener('resize', fit);
    fit();
    this.update();
  }

  // update shows the figures of live, and highlights the path of its answer with the index selected.
  update(live, selected) {
    const answer = live?.why?.answers[selected], route = live?.routes[selected];
    this.canvas.className = `canvas ${answer?.severity ?? ''}`;
    this.edges.forEach((edge, i) => edge.classList.toggle('on', !!route?.edges.includes(i)));
    this.diagram.nodes.forEach((node, i) => {
      const element = this.nodes[i];
      element.classList.toggle('on', !!route?.nodes.includes(i));
      element.classList.toggle('cause', route?.cause === i);
      const own = node.kind === 'store' ? live?.why?.answers.find(a => a.store === node.name) : undefined;
      if (node.kind === 'store') element.setAttribute('aria-pressed', !!own && own === answer);
      show(element,
        el('span.title', svg('svg', {viewBox: '0 0 16 16'}, svg('path', {d: icons[node.kind]})), el('b', node.name),
          own && own.severity !== 'ok' && el(`span.flag.${own.severity}`, {role: 'img', 'aria-label': own.severity})),
        lines(node, live, own).filter(Boolean).map(line => el('span.line', line)));
    });
  }
}

function lines(node, live, answer) {
  if (node.kind === 'source' || node.kind === 'repartition') return topicLines(node, live?.top.topics ?? []);
  if (node.kind === 'sink' || node.kind === 'database') return outputLines(node, live?.top.outputs ?? []);
  const at = live?.top.operators.findIndex(operator => operator.name === node.name) ?? -1;
  const operator = live?.top.operators[at];
  const misses = operator?.misses_per_second > 0 &&
    [rate(operator.misses_per_second, `top.operators.${at}.misses_per_second`), ' misses/s'];
  if (node.kind !== 'store') return [roles[node.kind], misses];
  const late = operator?.late > 0 && [count(operator.late, `top.operators.${at}.late`), ' late'];
  const watermark = answer?.watermark &&
    ['watermark ', time(answer.watermark, `why.answers.${live.why.answers.indexOf(answer)}.watermark`)];
  return [[late && [late, ' · '], misses && [misses, ' · '], node.detail], watermark, sizeLine(node, live?.top.stores ?? [])];
}

function sizeLine(node, stores) {
  const at = stores.findIndex(store => store.name === node.name), size = stores[at]?.size, field = `top.stores.${at}.size`;
  if (!size) return 'size unknown';
  return [bytes(size.disk_bytes, `${field}.disk_bytes`), ' disk · ', bytes(size.cache_bytes, `${field}.cache_bytes`), ' memory'];
}

// A sink without a topic chooses one per record. It shows the busiest of the topics that no other sink names.
function outputLines(node, outputs) {
  const line = output => [rate(output?.records_per_second, `top.outputs.${outputs.indexOf(output)}.records_per_second`), ' records/s'];
  if (node.topic) return [node.detail ?? roles[node.kind], line(outputs.find(output => output.topic === node.topic))];
  const busiest = outputs.filter(output => output.routed).sort((a, b) => b.records_per_second - a.records_per_second).slice(0, 2);
  return ['Busiest routed topics', ...busiest.map(output => [line(output), ` to ${output.topic}`])];
}

function topicLines(node, topics) {
  const own = topics.filter(topic => topic.operator === node.operator);
  if (own.length !== 1) return [own.length ? `${own.length} matching topics` : node.kind === 'source' ? 'Input topic' : 'Repartition topic'];
  const [topic] = own, field = `top.topics.${topics.indexOf(topic)}`;
  return [
    [topic.records_per_second != null && [rate(topic.records_per_second, `${field}.records_per_second`), ' records/s · '],
      'lag ', count(topic.lag, `${field}.lag`)],
    topic.lookup_only ? 'lookups only' :
      topic.watermark ? [topic.idle ? 'idle at ' : 'watermark ', time(topic.watermark, `${field}.watermark`)] :
        topic.idle ? 'idle, no watermark' : 'no watermark yet',
    !topic.lookup_only && topic.watermark_delay_seconds != null &&
      ['delay ', delay(topic.watermark_delay_seconds, `${field}.watermark_delay_seconds`)],
  ];
}
