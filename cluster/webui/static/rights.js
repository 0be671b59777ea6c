// The user's rights. Buttons without permission are not shown.

import {read} from './request.js';

/** The permitted actions, with the names from ACLs; undefined if they are unknown, so that the master decides. @type {Set<string>|undefined} */
let allowed;

/** @param {() => void} changed */
export async function readRights(changed) {
  try {
    allowed = new Set((await read('/rights?grants=true')).actions);
  } catch {
    allowed = undefined;
  }
  changed();
}

/** @param {...string} actions */
export const may = (...actions) => !allowed || actions.every((action) => allowed?.has(action));
