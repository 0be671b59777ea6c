// Chronos' pages.

import {chronos} from './chronosstate.js';
import {daemonOf} from './format.js';
import {create} from './jobforms.js';
import {jobPages} from './jobs.js';
import {notFound} from './parts.js';
import {run} from './shell.js';

run({
  name: () => daemonOf('Chronos', chronos.cluster), menu: () => ({entries: [['jobs', 'Jobs'], ['calendar', 'Calendar'], ['graph', 'Dependencies']]}),
  find: (path, query) => jobPages(path, query) ?? notFound('View all jobs'), source: () => chronos,
});
/** @type {HTMLElement} */ (document.getElementById('launch')).onclick = create;
