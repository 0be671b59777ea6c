// Marathon's pages.

import {appPages} from './apps.js';
import {create} from './appforms.js';
import {daemonOf} from './format.js';
import {marathon, watch} from './marathonstate.js';
import {notFound} from './parts.js';
import {run} from './shell.js';

const changed = run({
  name: () => daemonOf('Marathon', marathon.cluster), menu: () => ({entries: [['apps', 'Apps', 'group'], ['deployments', 'Deployments'], ['volumes', 'Volumes']]}),
  find: (path) => appPages(path) ?? notFound('View all apps'), source: () => marathon,
});
/** @type {HTMLElement} */ (document.getElementById('launch')).onclick = create;
const watchApps = () => watch(!document.hidden, changed);
watchApps();
addEventListener('visibilitychange', watchApps);
