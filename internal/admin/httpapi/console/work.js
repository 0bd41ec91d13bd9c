// Background work: the timers and effects of one group, and the page of all work that fails in the fleet.

import { h } from './dom.js';
import { command, dot, facts, groupLink, panel, problems, quiet, table, tag } from './parts.js';
import { clock, count, number, operand, since } from './words.js';

const time = (at) => h('time', { datetime: at, title: at }, clock(at));

const total = (n, shown) => h('span', { class: 'quiet' }, n > shown ? `${number(shown)} of ${number(n)}` : '');

function timerState(t) {
  if (t.failure?.final) return tag('failed', 'bad');
  return [time(t.at), t.every && ` every ${t.every}`, t.waits && [' ', tag('waits for a build', 'warn')]];
}

const timerRow = (t) => ({
  key: JSON.stringify([t.operation, t.key]),
  cells: [t.operation, t.key, timerState(t), t.failure && number(t.failure.count), t.failure?.error],
});

const effectRow = (e) => ({ key: e.id, cells: [e.action, e.key, e.failures > 0 && number(e.failures), e.error] });

// pendingWork returns the panels with the timers and the effects of a group. Failed timers come first.
export function pendingWork(g) {
  const p = g.pending;
  if (!p || g.name === 'catalog') return false;
  const timers = [...(p.first_failed ?? []), ...p.first_timers];
  const timersPanel = panel('Timers', { answer: p }, () => (timers.length === 0 ? quiet('None are pending.')
    : table(['Command', 'Key', 'Fires', '#Failures', 'Last error'], timers.map(timerRow), true)),
  [total(p.timers + (p.failed_timers ?? 0), timers.length), p.failed_timers > 0 && command(`fleetctl timer retry ${operand(g.name)}`)]);
  const effectsPanel = panel('Effects', { answer: p }, () => (p.oldest_effects.length === 0 ? quiet('None are pending.')
    : table(['Action', 'Key', '#Failures', 'Last error'], p.oldest_effects.map(effectRow), true)),
  total(p.effects, p.oldest_effects.length));
  return h('div', { class: 'columns', 'data-key': 'work' }, timersPanel, effectsPanel);
}

const mostRows = 50;

// unlisted are the kinds of problems with background work that the tables of the page do not show.
const unlisted = new Set(['timers_late', 'timers_wait', 'effect_stuck', 'consumer_behind', 'consumer_unknown', 'consumer_removed', 'table_limit']);

const silent = (list) => list.unanswered.length > 0 && h('p', { class: 'failed' }, `No answer from ${list.unanswered.join(', ')}, so the list may be incomplete.`);

const failingTimers = (list) => [
  list.objects.length === 0 ? quiet('No timer is failing, and none has failed.')
    : table(['Object', '#Failing', '#Failed', 'Command', 'Key', '#Since', 'Last error'], list.objects.map((o) => ({
      key: o.group,
      cells: [groupLink(o.group), o.failing > 0 && number(o.failing), o.failed > 0 && tag(number(o.failed), 'bad'), o.operation, o.key, since(o.failure.since), o.failure.error],
    })), true),
  silent(list),
];

const failingEffects = (list) => [
  list.oldest.length === 0 ? quiet('No effect or consumer is failing.')
    : table(['Group', 'Action', 'Key', '#Failures', '#Since', 'Last error'], list.oldest.map((e) => ({
      key: e.id,
      cells: [
        e.ended ? [e.group, ' ', tag('ended')] : groupLink(e.group), e.action, e.key,
        e.state === 'unreadable' ? tag('unreadable', 'warn') : number(e.failures), since(e.since), e.error,
      ],
    })), true),
  silent(list),
];

const waitingMessages = (list) => [
  list.oldest.length === 0 ? quiet('No message is failing.')
    : table(['From', 'To', 'Command', '#Waiting', '#Since', 'Last error'], list.oldest.map((m) => ({
      key: JSON.stringify([m.from, m.to]),
      cells: [groupLink(m.from), groupLink(m.to), m.operation, number(m.waiting), since(m.since), m.error],
    })), true),
  silent(list),
];

const retryTimers = () => command('fleetctl timer retry', {
  text: 'Retry all', path: 'timers/retry', question: 'Run all failed and failing timers of the fleet again?',
});

const retryEffects = () => command('fleetctl effect retry', {
  text: 'Retry all', path: 'effects/retry', question: 'Try all failing effects and consumers again now?',
});

function headline(answers, others) {
  const [timers, effects, messages] = answers.map((a) => a?.answer);
  if (!timers || !effects || !messages) return h('h1', {}, dot('off'), 'Background work');
  const failing = timers.failing + effects.total + messages.total + others.length > 0;
  const unknown = [timers, effects, messages].some((list) => list.unanswered.length > 0);
  const [tone, text] = timers.failed > 0 ? ['bad', `${count(timers.failed, 'timer')} failed`]
    : failing ? ['warn', 'Some work is failing'] : unknown ? ['off', 'Some nodes do not answer'] : ['ok', 'No work is failing'];
  return [h('h1', {}, dot(tone), text), facts([
    ['Failing timers', number(timers.failing)], ['Failing effects and consumers', number(effects.total)], ['Blocked senders', number(messages.total)],
  ])];
}

export const work = {
  questions: () => [`/v1/timers/failing?limit=${mostRows}`, `/v1/effects?failing=true&limit=${mostRows}`, `/v1/messages?limit=${mostRows}`],
  show: (page, answer) => {
    const answers = work.questions().map(answer);
    const [timers, effects, messages] = answers;
    const others = (answer('/v1/status')?.answer?.problems ?? []).filter((p) => unlisted.has(p.kind));
    const aside = (list, act) => list?.answer?.total > 0 && [total(list.answer.total, mostRows), act];
    return [
      h('section', { class: 'summary', 'data-key': 'summary' }, headline(answers, others)),
      panel('Timers', timers, failingTimers, aside(timers, retryTimers())),
      panel('Effects and consumers', effects, failingEffects, aside(effects, retryEffects())),
      panel('Messages', messages, waitingMessages, aside(messages, command('fleetctl message ls'))),
      others.length > 0 && problems(others),
    ];
  },
};
