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

// A browser would resolve the dots, and change another object.
abortNext(0);
await assert.rejects(send('PUT', '/secrets/x/../key', 'value'), /can’t be “.” or “..”/);
await assert.rejects(send('DELETE', '/v2/apps/shop/web/..?force=true'), /can’t be/);
assert.equal(requests, 0);
assert.equal(await read('/files/read?path=/a/../b'), 'answer');

abortNext(Infinity);
await assert.rejects(read('/v2/apps'), /No response/);
assert.equal(requests, 2);

// Errors are sentences, whatever the format of the response.
for (const [body, code, message] of [
  ['{"message": "Object is not valid", "details": [{"path": "/cpus", "errors": ["is negative"]}]}', '', 'Object is not valid\n/cpus: is negative'],
  ['{"errors": [{"code": "DENIED", "message": "the image is used"}]}', '', 'the image is used'],
  ['{"other": {"format": 1}}', '', 'The server returned status 503.'],
  ['<html>Bad gateway</html>', '', 'The server returned status 503.'],
  ['{"message": "Revision 2 is still deploying; replace it with --force"}', 'deploying', /stop it on the “Deployments” page/],
  ['No leader elected; another master may lead, which --master=b:5050 finds', 'no_leader', 'No master leads at the moment. Running tasks continue.'],
]) {
  globalThis.fetch = async () => new Response(body, {status: 503, headers: {'Troupe-Code': code}});
  await assert.rejects(read('/state'), {message});
}
