// The user's rights. Buttons without permission are not shown.

import {read} from './request.js';

/** @typedef {'viewer'|'deployer'|'admin'} Level */

/** Each level includes the ones before it. @type {Level[]} */
export const levelNames = ['viewer', 'deployer', 'admin'];

/** The permitted actions, with the names from ACLs; undefined if they are unknown, so that the master decides. @type {Set<string>|undefined} */
let allowed;

/** The user's levels by group; undefined if they are unknown or unlimited. @type {Record<string, Level>|undefined} */
let levels;

/** Whether only grants give the user permissions. */
let limited = false;

/** The user's principal; empty without a login. */
let principal = '';

/** Whether the first request for the rights is running. */
let awaited = false;

/** Allows nothing until readRights has returned, so that buttons don't appear and disappear again. */
export function awaitRights() {
  awaited = true;
}

/** @param {() => void} changed */
export async function readRights(changed) {
  try {
    const own = await read('/rights?grants=true');
    const before = allowed && limited ? groupsWith('viewer') : [];
    [allowed, limited, principal] = [new Set(own.actions), !!own.grants, own.principal ?? ''];
    // ACLs can allow changes of one service and not of another. An anonymous user is asked to log in.
    levels = limited || own.read_only || own.principal && !may('RUN_TASK') ? own.levels : undefined;
    if (!before.every((group) => mayIn('viewer', group))) location.reload(); // No event removes what the user may no longer view.
  } catch {
    // The last known rights stay.
  }
  awaited = false;
  changed();
}

/** Sets the levels that a service has reported, for pages that the master doesn't serve. @param {Record<string, Level>|undefined} reported */
export function noteLevels(reported) {
  if (!allowed) levels = reported;
}

/** @param {...string} actions */
export const may = (...actions) => !awaited && (!allowed || actions.every((action) => allowed?.has(action)));

/** Returns the groups in which the user has at least this level. @param {Level} level */
export const groupsWith = (level) => awaited ? [] : !levels ? ['/'] : Object.keys(levels).filter((group) => levelNames.indexOf(levels?.[group] ?? level) >= levelNames.indexOf(level)).sort();

/** Whether the user has the level in a group. @param {Level} level @param {string} group */
export const mayIn = (level, group) => groupsWith(level).some((granted) => granted === '/' || `${group}/`.startsWith(`${granted}/`));

/** Whether the user has the level in any group. @param {Level} level */
export const mayAnywhere = (level) => groupsWith(level).length > 0;

/** Whether the user may change an app or a pod. @param {string} id */
export const mayChange = (id) => mayIn('deployer', id.replace(/\/[^/]*$/, '') || '/');

/** Whether the definitions that the user sends are confined, and therefore can't use the network of their host. */
export const confines = () => !mayIn('admin', '/');

/** Whether the user may open a terminal in the tasks of a group. @param {string} group @param {boolean} confined */
export const mayEnter = (group, confined) => may('LAUNCH_NESTED_CONTAINER_SESSION') && (!limited || mayIn('admin', '/') || confined && mayIn('deployer', group));

/** Whether the user may kill a task or remove a framework of a group. @param {string} group @param {boolean} confined */
export const mayEnd = (group, confined) => may('TEARDOWN_FRAMEWORK') || limited && confined && mayIn('deployer', group);

/** Whether the user may read the files of a batch job that runs without an image. @param {string} submitter */
export const mayReadFilesOf = (submitter) => operates() || submitter === principal;

/** Whether the user may start a batch job again. @param {{job: {group: string, image?: string}, confined?: boolean, principal?: string}} status */
export const mayRetry = ({job, confined, principal: submitter}) => mayIn('admin', '/') || !!confined && mayIn('deployer', job.group) && (!!job.image || submitter === principal);

/** Whether the user sees only some groups, and therefore nothing that describes the whole cluster. */
export const seesOnlyGroups = () => limited && !mayIn('viewer', '/');

/** Whether the user may use the pages for operators, such as maintenance and flags. */
export const operates = () => !limited || mayIn('admin', '/');
