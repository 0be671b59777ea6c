// What the pages of apps show: gaps in the usage, and their output.

import assert from 'node:assert/strict';
import {withoutEscapes} from './ansi.js';
import {columns} from './chart.js';
import {severityOf} from './log.js';

const [times, values] = columns({times: [0, 60, 120, 600], interval: 60, series: [{values: [1, null, 2, 3]}]});
assert.deepEqual(times.map(Math.round), [0, 60, 60, 120, 120, 180, 180, 600, 660, 660]);
assert.deepEqual(values, [1, 1, null, null, 2, 2, null, 3, 3, null]);

assert.equal(withoutEscapes('\x1b]0;title\x07\x1b[1;38;5;196ma\x1b(B\x1b[m\x1b[?25lb\x1b'), 'ab');

for (const [severity, lines] of Object.entries({
  2: ['\x1b[31mERROR\x1b[0m x', 'ERROR: no configuration', '2026-01-01T00:00:00Z [error] x', '2026-01-01 00:00:00,123 CRITICAL x', 'time=2026-01-01T00:00:00Z level=error msg=x', 'E0101 00:00:00.0 1 main.go:1] x'],
  1: ['WARNING x', '2026-01-01T00:00:00Z WARN x', 'W0101 00:00:00.0 1 main.go:1] x'],
  0: ['GET /error 200', '2026-01-01T00:00:00Z INFO no error', 'Everything works'],
})) for (const line of lines) assert.equal(severityOf(line), Number(severity), line);
