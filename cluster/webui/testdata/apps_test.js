// What the pages of apps show: changes without secrets, and gaps in the usage.

import assert from 'node:assert/strict';
import {withoutEscapes} from './ansi.js';
import {differences} from './changes.js';
import {columns} from './chart.js';
import {severityOf} from './log.js';

const before = {id: '/web', version: '1', mem: 32, env: {MODE: 'a', DB_PASSWORD: 'old'}, container: {docker: {image: 'shop:1.4', privileged: false}}};
assert.deepEqual(differences(before, {...before, version: '2', env: {MODE: 'b', DB_PASSWORD: 'old'}}), [{path: 'env.MODE', before: 'a', after: 'b'}]);
assert.deepEqual(differences(before, {...before, env: {MODE: 'a', DB_PASSWORD: 'new'}}), [{path: 'env.DB_PASSWORD', before: '***', after: '***'}]);
assert.deepEqual(differences(before, {...before, container: {docker: {privileged: false, image: 'shop:1.5'}}}), [{path: 'container.docker.image', before: 'shop:1.4', after: 'shop:1.5'}]);
assert.deepEqual(differences({}, {variables: [{name: 'API_KEY', value: 'x'}, {name: 'A', value: '1'}], labels: {team: 'a'}}), [
  {path: 'labels.team', before: undefined, after: 'a'}, {path: 'variables', before: undefined, after: [{name: 'API_KEY', value: '***'}, {name: 'A', value: '1'}]}]);

const samples = [10, 20, 100, 200, 210].map((seconds) => ({at: seconds * 1000, value: 1, limit: 2}));
assert.deepEqual(columns(samples, 10_000).slice(0, 2), [[10, 20, 80, 90, 100, 180, 200, 210], [1, 1, null, 1, 1, null, 1, 1]]);

assert.equal(withoutEscapes('\x1b]0;title\x07\x1b[1;38;5;196ma\x1b(B\x1b[m\x1b[?25lb\x1b'), 'ab');

for (const [severity, lines] of Object.entries({
  2: ['\x1b[31mERROR\x1b[0m x', 'ERROR: no configuration', '2026-01-01T00:00:00Z [error] x', '2026-01-01 00:00:00,123 CRITICAL x', 'time=2026-01-01T00:00:00Z level=error msg=x', 'E0101 00:00:00.0 1 main.go:1] x'],
  1: ['WARNING x', '2026-01-01T00:00:00Z WARN x', 'W0101 00:00:00.0 1 main.go:1] x'],
  0: ['GET /error 200', '2026-01-01T00:00:00Z INFO no error', 'Everything works'],
})) for (const line of lines) assert.equal(severityOf(line), Number(severity), line);
