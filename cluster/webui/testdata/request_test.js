// A request without a response is sent again only if it changes nothing.

import assert from 'node:assert/strict';
import {query, read, send} from './request.js';

let requests = 0;

/** Lets the next requests get no response. @param {number} count */
function abortNext(count) {
  requests = 0;
  globalThis.fetch = async () => {
    if (++requests <= count) throw new TypeError('the network has changed');
    return new Response('"answer"');
  };
}

abortNext(1);
assert.equal(await read('/v2/apps'), 'answer');
abortNext(1);
assert.equal(await query('/v2/plan', []), 'answer');

abortNext(1);
await assert.rejects(send('POST', '/v2/apps/web/restart'), /No response/);
assert.equal(requests, 1);

abortNext(Infinity);
await assert.rejects(read('/v2/apps'), /No response/);
assert.equal(requests, 2);
