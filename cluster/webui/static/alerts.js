// The receivers of notifications, the silences, and the problems of the last week.

import {ask, field, typed} from './dialog.js';
import {h} from './dom.js';
import {ago, duration, number, time} from './format.js';
import {badge, button, heading, loading} from './parts.js';
import {read, send} from './request.js';
import {groupsWith, mayAnywhere, mayIn} from './rights.js';
import {table} from './table.js';
import {severityBadge} from './troubles.js';

/** @typedef {{name: string, type: string, group: string, severity?: string, events?: string[], email?: string[], from?: string, host: string, delivered?: number, failing_since?: number, error?: string, waiting?: number, paused_by?: string, rejected?: string}} Receiver */
/** @typedef {{group: string, target?: string, until: number, creator?: string}} Silence */
/** @typedef {{trouble: {severity: string, summary: string}, started: number, ended?: number}} Problem */

/** @type {{receivers?: Receiver[], silences?: Silence[], problems?: Problem[]}|undefined} */
let listed;

/** The result of the last action, which is shown until the next one. @type {[string, string|false]|void} */
let result;

/** Runs an action, and shows the text that it returns. @param {(values: FormData) => Promise<[string, string|false]|void>} act returns a text and a warning */
const reporting = (act) => async (/** @type {FormData} */ values) => {
  result = undefined;
  result = await act(values);
};

/** @param {string} name */
const receiverPath = (name) => `/alerts/${encodeURIComponent(name)}`;

/** The types of receivers, with their titles and the hints for their URLs. @type {Record<string, [string, string]>} */
const types = {
  slack: ['Chat', 'An incoming webhook of Slack, Mattermost or Discord.'],
  email: ['Email', 'The mail server: smtps://USER:PASSWORD@HOST, or smtp://… for STARTTLS.'],
  webhook: ['Webhook', 'It receives JSON in the format of Alertmanager.'],
  heartbeat: ['Heartbeat', 'It is requested every minute, so that another service notices when the cluster is down.'],
};

/** Adds a receiver, or changes one. @param {Receiver} [former] */
function editReceiver(former) {
  const url = field('url', 'URL', {required: !former, placeholder: former && `unchanged, at ${former.host}`, autocomplete: 'off', spellcheck: 'false', hint: ' '});
  const mail = h('fieldset', null, field('email', 'Recipients', {type: 'email', multiple: true, required: true, value: former?.email?.join(), hint: 'Separated by commas.'}),
    field('from', 'Sender', {type: 'email', value: former?.from, hint: 'Empty: the user of the mail server, or the first recipient.'}));
  const event = (/** @type {string} */ value, /** @type {string} */ label) => field('events', label, {type: 'checkbox', value, checked: !!former?.events?.includes(value)});
  const filters = h('fieldset', null,
    field('severity', 'Problems', {value: former?.severity, options: [['WARNING', 'Warnings and critical problems'], ['CRITICAL', 'Only critical problems']]}),
    event('deployments', 'Also finished deployments'), event('jobs', 'Also runs of jobs'));
  const choose = (/** @type {string} */ type) => {
    /** @type {Element} */ (url.lastChild).textContent = types[type][1];
    Object.assign(mail, {hidden: type !== 'email', disabled: type !== 'email'});
    Object.assign(filters, {hidden: type === 'heartbeat', disabled: type === 'heartbeat'});
  };
  choose(former?.type ?? 'slack');
  ask({
    title: former ? `Change the receiver ${former.name}` : 'Add a receiver', button: former ? 'Change' : 'Add', about: 'The masters store the URL as a secret.',
    fields: [h('div', {class: 'fields'},
      field('name', 'Name', {required: true, value: former?.name, readonly: !!former, placeholder: 'team', autocomplete: 'off', pattern: '[^.\\/]+', title: 'Lowercase letters, digits, - and _'}),
      h('div', {oninput: (/** @type {any} */ {target}) => choose(target.value)},
        field('type', 'Type', {value: former?.type, options: Object.entries(types).map(([type, [title]]) => [type, title])}))),
    url, mail, field('group', 'Group', {required: true, value: former?.group ?? groupsWith('admin')[0], hint: 'Only problems in this group are sent. / includes those of hosts.'}), filters],
    act: reporting(async (values) => {
      const [name, group] = [typed(values, 'name'), typed(values, 'group').replace(/^\/?/, '/')];
      if (!former && listed?.receivers?.some((other) => other.name === name)) throw new Error(`The receiver ${name} already exists. Use “Change…” in the list.`);
      const receiver = {type: typed(values, 'type'), group, severity: values.get('severity') ?? undefined, events: values.getAll('events'),
        email: typed(values, 'email').split(',').filter(Boolean), from: typed(values, 'from')};
      const {unknown_target} = await (await send('PUT', receiverPath(name), {receiver, url: typed(values, 'url'), replace: !!former})).json();
      return [`${former ? 'Changed' : 'Added'} the receiver ${name}. Check it with “Test…”.`, unknown_target && `The group ${group} has no recent tasks; check its name.`];
    }),
  });
}

/** @param {Receiver} receiver */
const test = ({name}) => ask({
  title: `Send a test message to ${name}?`, button: 'Send',
  act: reporting(() => send('POST', receiverPath(name)).then(() => [`The receiver ${name} has accepted the test.`, false])),
});

/** @param {Receiver} receiver */
const remove = ({name}) => ask({
  title: `Delete the receiver ${name}?`, button: 'Delete', danger: true, about: 'Its undelivered messages are deleted, too.',
  act: reporting(async () => { await send('DELETE', receiverPath(name)); }),
});

const silence = () => ask({
  title: 'Silence notifications', button: 'Silence', about: 'A problem that outlasts the silence is announced then. Heartbeats continue.',
  fields: [field('target', 'Host, app, group or job', {placeholder: '/shop/web', autocomplete: 'off', hint: 'Empty: all problems.'}),
    field('seconds', 'Duration', {options: [1800, 7200, 28800, 86400, 604800].map((seconds) => [`${seconds}`, duration(seconds)]), value: '7200'})],
  act: reporting(async (values) => {
    const target = typed(values, 'target').replace(/^(?=[^/]+\/)/, '/');
    const {silenced = 0, unknown_target} = await (await send('POST', '/silences', {target, seconds: Number(typed(values, 'seconds'))})).json();
    return [`Silenced ${target || 'all problems'}. Matching current problems: ${number(silenced)}.`, unknown_target && 'No host, app, group or job with recent tasks has this name; check it.'];
  }),
});

/** @param {Silence} silence */
const endSilence = ({target, group}) => ask({
  title: `End the silence of ${target ?? 'all problems'}?`, button: 'End silence', about: 'Problems that still last are announced.',
  act: reporting(async () => { await send('POST', `/silences?${new URLSearchParams({group})}`, {target}); }),
});

/** @param {Receiver} receiver */
function status({paused_by, error, rejected, waiting = 0, delivered}) {
  if (paused_by) return [badge('paused', 'bad'), h('small', {class: 'hits'}, `A critical problem can’t be sent to ${paused_by}.`)];
  if (error) return [badge('failing', 'bad'), h('small', {class: 'hits'}, h('bdi', null, error), waiting > 0 && `; ${number(waiting)} waiting`)];
  if (rejected) return [badge('incomplete', 'bad'), h('small', {class: 'hits'}, h('bdi', null, rejected))];
  return delivered ? [badge('delivered', 'good'), ' ', ago(delivered)] : 'no notification yet';
}

/** @param {Receiver} receiver */
const gets = ({severity, events = []}) => severity ? [severity === 'CRITICAL' ? 'critical problems' : 'all problems', ...events].join(', ') : 'heartbeats';

/** @param {Receiver} receiver */
const destination = ({type, email, host}) => `${type}: ${email?.join(', ') ?? host}`;

/** @param {Problem} problem */
const length = ({started, ended = Date.now() / 1000}) => ended - started;

/** @param {NonNullable<typeof listed>} lists @param {() => void} changed */
const alertTables = ({receivers = [], silences, problems = []}, changed) => [table({
  title: 'Receivers', rows: receivers, changed,
  empty: mayIn('admin', '/') ? 'No receivers: problems are not sent anywhere.' : 'No receivers that you may view.',
  text: (receiver) => `${receiver.name} ${destination(receiver)} ${receiver.group}`,
  columns: [
    {title: 'Name', cell: (receiver) => receiver.name, by: (receiver) => receiver.name},
    {title: 'To', cell: (receiver) => h('bdi', null, destination(receiver))},
    {title: 'Group', cell: (receiver) => receiver.group, by: (receiver) => receiver.group},
    {title: 'Gets', cell: gets},
    {title: 'Status', cell: status},
    {title: 'Change', cell: (receiver) => mayIn('admin', receiver.group) && [button('Test…', () => test(receiver)), ' ', button('Change…', () => editReceiver(receiver)), ' ', button('Delete…', () => remove(receiver), true)]},
  ],
}), silences && table({
  title: 'Silences', rows: silences, changed, empty: 'No silences.',
  text: (silence) => `${silence.target ?? ''} ${silence.group}`,
  columns: [
    {title: 'Target', cell: (silence) => h('bdi', null, silence.target ?? 'all problems')},
    {title: 'Receivers in', cell: (silence) => silence.group},
    {title: 'Until', cell: (silence) => time(silence.until), by: (silence) => silence.until},
    {title: 'Creator', cell: (silence) => silence.creator && h('bdi', null, silence.creator)},
    {title: 'Change', cell: (silence) => mayIn('admin', silence.group) && button('End…', () => endSilence(silence))},
  ],
}), table({
  title: 'Problems of the last week', rows: problems, changed,
  empty: 'No problem has lasted a minute.',
  text: (problem) => problem.trouble.summary,
  columns: [
    {title: 'Severity', cell: (problem) => severityBadge(problem.trouble.severity), by: (problem) => problem.trouble.severity},
    {title: 'Problem', cell: (problem) => h('bdi', null, problem.trouble.summary)},
    {title: 'Started', cell: (problem) => time(problem.started), by: (problem) => problem.started},
    {title: 'Ended', cell: (problem) => problem.ended ? time(problem.ended) : badge('ongoing', 'warn'), by: (problem) => problem.ended ?? Infinity},
    {title: 'Duration', cell: (problem) => duration(length(problem)), by: length},
  ],
})];

/** @type {Page} */
export const alertsPage = {
  title: 'Alerts',
  async read() {
    listed = await read('/alerts?history=true');
  },
  leave() { listed = result = undefined; },
  show: (changed) => [
    heading('Alerts', undefined, mayAnywhere('admin') && [button('Add receiver…', () => editReceiver()), button('Silence…', silence)]),
    h('div', {role: 'status'}, result && h('p', {class: result[1] ? 'notice hint' : 'notice plain'}, result.filter(Boolean).join(' '))),
    listed ? alertTables(listed, changed) : loading(),
  ],
};
