// The sentences of the servers. A step within a sentence is a command between backticks, which a page shows as its own control.
// TestTextsNameControls checks that the servers name no other commands and flags, except those that need a shell.

import {h} from './dom.js';
import {button, link} from './parts.js';
import {targetOf} from './steps.js';

/**
 * The controls by the words and flags of their commands: a label, and the action of steps.js that leads to its page. Without an action,
 * the control is in the form that shows the sentence. null: this variant of a command needs a shell.
 * @type {Record<string, [string, string?]|null>}
 */
const controls = {
  'agents': ['Hosts', 'list-agents'], 'frameworks': ['Frameworks', 'list-frameworks'], 'masters': ['Masters', 'list-masters'],
  'top': ['Tasks', 'list-tasks'], 'trouble': ['Problems', 'list-problems'], 'roles': ['Roles', 'list-roles'], 'quota': ['Quota…', 'list-roles'],
  'drain --mark_gone': ['Remove…', 'list-agents'], 'reactivate': ['Reactivate…', 'list-agents'], 'unreserve': ['Unreserve…', 'list-agents'],
  'maintenance stop': ['End maintenance…', 'list-windows'], 'masters remove': ['Remove…', 'list-masters'], 'forget': ['Forget…', 'list-problems'],
  'teardown': ['Tear down…', 'list-frameworks'], 'kill': ['Kill…', 'list-tasks'], 'cat': ['Output', 'task-file'], 'logs': ['Output', 'task-logs'],
  'why': ['Details', 'explain'], 'exec': ['Terminal', 'show-app'], 'exec --': null,
  'app list': ['Apps', 'list-apps'], 'app logs': ['Logs', 'app-logs'], 'app scale': ['Scale…', 'scale'], 'app start': ['Scale…', 'scale'],
  'app stop': ['Stop…', 'show-app'], 'app restart': ['Restart…', 'restart'], 'app delete': ['Delete…', 'show-app'],
  'app rollback': ['Roll back…', 'roll-back'], 'app cancel': ['Undo…', 'cancel'], 'app wipe': ['Give up…', 'wipe'], 'app renew': ['Renew…'],
  'app versions --group': ['Revisions', 'list-revisions'], 'app delete --group': ['Delete…', 'list-revisions'],
  'app update --port': ['Port'], 'app update --force': ['Replace the deployment in progress'],
  'app update --password': ['Labels: TROUPE_PASSWORD'], 'app update --allow': ['Labels: TROUPE_ALLOW'],
  'app update --certificate': ['Labels: TROUPE_CERTIFICATE'],
  'job add --group': ['Group'], 'batch list': ['Batch', 'list-batch'],
  'volume list': ['Volumes', 'list-volumes'], 'volume create': ['New volume…', 'list-volumes'], 'volume move': ['Move…', 'show-volume'],
  'volume use': ['Use…', 'show-volume'], 'volume delete': ['Delete…', 'show-volume'], 'volume prune': ['Delete…', 'show-volume'],
  'volume restore': ['Restore…', 'show-volume'], 'volume restore FILE': null, 'volume restore --whole_set': null, 'volume restore --discard_current': null,
  'snapshot list': ['Snapshots', 'list-snapshots'], 'snapshot check': ['Check snapshots…', 'check-snapshots'],
  'snapshot delete': ['Delete…', 'list-snapshots'], 'snapshot accept': ['Accept…', 'list-problems'], 'snapshot decline': ['Decline…', 'list-problems'],
  'secret list': ['Secrets', 'set-secret'], 'secret set': ['Secrets', 'set-secret'], 'secret delete': ['Delete…', 'set-secret'],
  'secret rollback': ['Former value…', 'restore-secret'],
  'access grant': ['Grant access…', 'list-grants'], 'access grant --user': null, 'access revoke': ['Revoke…', 'list-grants'],
  'token list': ['Access', 'list-tokens'], 'token create': ['Create token…', 'list-tokens'], 'token revoke': ['Revoke token…', 'list-tokens'],
  'alert': ['Alerts', 'test-receiver'], 'alert list': ['Alerts', 'test-receiver'], 'alert add --replace': ['Change…', 'test-receiver'],
  'alert delete': ['Delete…', 'test-receiver'], 'alert silence --for': ['End…', 'test-receiver'],
};

/** Returns the control of the most specific entry that a command matches; undefined if it has none. @param {string} command */
export function controlOf(command) {
  const [program, ...words] = (command.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replace(/^(--\w+)=.*|^'(.*)'$/, '$1$2'));
  const matches = (/** @type {string[]} */ key) => key.every((word, i) => /^[a-z]/.test(word) ? words[i] === word : words.includes(word));
  const [key] = Object.keys(controls).map((key) => key.split(' ')).filter(matches).sort((a, b) => b.length - a.length);
  const control = program === 'troupe' && key && controls[key.join(' ')];
  if (!control) return undefined;
  return {name: key.join(' '), label: control[0], action: control[1], args: words.filter((word) => !key.includes(word) && !word.startsWith('-'))};
}

/** @param {string} command @param {import('./steps.js').Changes} changes */
function shown(command, changes) {
  const control = controlOf(command);
  if (!control) return h('code', null, command);
  const {name, label, action = '', args} = control;
  const [change, href] = [changes[name], targetOf({action, arguments: args})?.href];
  if (change) return button(label, () => change(...args));
  const isHere = href === location.hash.split('?')[0] || href === '#/agents' && location.hash.startsWith('#/agents/');
  return href && !isHere ? ['“', link(href, label), '”'] : `“${label}”`;
}

/** Shows a text of a server. @param {string} text @param {import('./steps.js').Changes} [changes] by the entries of controls */
export const prose = (text, changes = {}) => text.split('`').map((part, i) => i % 2 ? shown(part, changes) : part);
