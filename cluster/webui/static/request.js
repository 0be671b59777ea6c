// Requests to the daemon that served this page. Errors explain what to do.

/** @typedef {{kind: string, subject: string, text: string}} Consequence a side effect of a change, which its request must accept */

/** An unsuccessful response. */
export class Refused extends Error {
  /** @param {number} status @param {string} message @param {Consequence[]} [consequences] those that the request doesn't accept @param {string} [code] */
  constructor(status, message, consequences = [], code = '') {
    super(message);
    this.status = status;
    this.code = code;
    this.consequences = consequences;
    /** The errors in a definition, by the paths of its fields. @type {{path: string, errors: string[]}[]} */
    this.details = [];
  }
}

/** Whether an error means that the user may not view or do something. @param {unknown} error */
export const isDenial = (error) => error instanceof Refused && error.status === 403;

/** Returns a handler of errors that yields a value if the object or the endpoint doesn't exist. @template T @param {T} value */
export const ifAbsent = (value) => (/** @type {unknown} */ error) => {
  if (error instanceof Refused && error.status === 404 && error.code !== 'no_service') return value;
  throw error;
};

/** The consequences that the user has accepted in the open dialog, as KIND:SUBJECT. Servers refuse a change with any other. */
export const acceptance = {keys: /** @type {string[]} */ ([])};

export const asJSON = {'Content-Type': 'application/json', Accept: 'application/json'};

/** The page's own words for refusals whose texts are written for commands, by their codes. @type {Record<string, string>} */
const wordings = {
  deploying: 'Another deployment is in progress. Wait until it has finished, or stop it on the “Deployments” page.',
  no_command: 'Enter an image or a command.',
  no_service: 'The service for this page is not connected to the master. Running tasks continue.',
  no_leader: 'No master leads at the moment. Running tasks continue.',
};

/** Returns the sentences of an error, which is a text, or JSON with a message and details, or with a list of errors. @param {string} text */
function reason(text) {
  if (!/^[{[<]/.test(text)) return text;
  try {
    const {message, details, errors, deployments} = JSON.parse(text);
    if (deployments?.length > 0) return wordings.deploying;
    const list = [details, errors].flat().map((detail) => detail?.errors ? `${detail.path}: ${detail.errors.join(', ')}` : detail?.message ?? detail);
    return [message, ...list].filter((line) => typeof line === 'string').join('\n');
  } catch {
    return ''; // such as the HTML of a proxy
  }
}

/** @param {string} text */
function detailsIn(text) {
  try {
    return JSON.parse(text).details.filter((/** @type {any} */ detail) => detail.errors);
  } catch {
    return [];
  }
}

/** @param {number} status @param {string} text */
function explain(status, text) {
  switch (status) {
    case 401: return /^(401 |$)/.test(text) ? 'Authentication required. Try again with your user name and password.' : text;
    case 403: return `You don’t have permission to do this. Ask an operator of this cluster for access.${/^403 /.test(text) ? '' : `\n${text}`}`;
  }
  return text || `The server returned status ${status}.`;
}

/** On the master's pages, the addresses at which it forwards requests to services, by the beginning of their paths. @type {Record<string, string>} */
export const forwarded = {};

/** @param {string} id */
export const escaped = (id) => id.split('/').map(encodeURIComponent).join('/');

/** Returns the address of a path. A proxy may have added a prefix. @param {string} path */
export function at(path) {
  const start = Object.keys(forwarded).find((start) => path.startsWith(start));
  return new URL(`..${start ? forwarded[start] : ''}${path}`, import.meta.url).href;
}

/** Whether the master serves this page, and therefore a login page. */
const hasLogin = !!globalThis.document?.querySelector('meta[name=login]') || /\/services\/[^/]+\/$/.test(globalThis.location?.pathname ?? '');

/** Opens the login page, which returns to this one. */
export const logIn = () => location.assign(`${at('/ui/login.html')}?${new URLSearchParams({to: location.pathname + location.hash})}`);

/**
 * Sends a request, and throws an error if the response is not successful. A harmless request, which changes nothing, is sent again
 * if it gets no response, because browsers abort their requests when a network interface of their machine changes.
 * @param {string} path @param {RequestInit} [init] @param {boolean} [isHarmless]
 */
export async function request(path, init, isHarmless = (init?.method ?? 'GET') === 'GET') {
  // Browsers would send the request for x/../key to key.
  if (/^[^?]*\/\.\.?(\/|\?|$)/.test(path)) throw new Error('A name, or a part of it between slashes, can’t be “.” or “..”.');
  // With Troupe-Page, the browser doesn't ask for a password itself. With Troupe-Code, Marathon sends all fields.
  const headers = {
    ...init?.headers, ...(hasLogin && {'Troupe-Page': '1'}), 'Troupe-Code': '?',
    ...(!isHarmless && {'Troupe-Accept': acceptance.keys.map(encodeURIComponent).join() || 'none'}),
  };
  const attempt = () => fetch(at(path), {...init, headers});
  const response = await (isHarmless ? attempt().catch(attempt) : attempt()).catch((error) => {
    throw init?.signal?.aborted ? error : new Error('No response. Check that the daemon is running and that this browser can reach it.');
  });
  if (response.ok || response.type === 'opaqueredirect') return response;
  if (response.status === 401 && hasLogin) logIn();
  const [code, text] = [response.headers.get('Troupe-Code') ?? '', (await response.text()).trim()];
  const {consequences} = code === 'unaccepted' ? JSON.parse(text) : {consequences: []};
  const refusal = new Refused(response.status, wordings[code] ?? explain(response.status, reason(text)), consequences, code);
  if (response.status === 422 && !wordings[code]) refusal.details = detailsIn(text);
  throw refusal;
}

/** Reads JSON. @param {string} path @param {RequestInit} [init] @returns {Promise<any>} */
export const read = async (path, init) => (await request(path, {...init, headers: {Accept: 'application/json', ...init?.headers}})).json();

/** @param {any} body @returns {RequestInit} */
const withJSON = (body) => ({
  body: body === undefined ? undefined : typeof body === 'string' ? body : JSON.stringify(body),
  headers: asJSON,
});

/** Sends JSON. @param {string} method @param {string} path @param {any} [body] @param {AbortSignal} [signal] */
export const send = (method, path, body, signal) => request(path, {method, signal, ...withJSON(body)});

/** Posts JSON that changes nothing, and reads the answer. @param {string} path @param {any} body @returns {Promise<any>} */
export const query = async (path, body) => (await request(path, {method: 'POST', ...withJSON(body)}, true)).json();

/** Sends a form. @param {string} path @param {Record<string, string>} values */
export const submit = (path, values) => request(path, {method: 'POST', body: new URLSearchParams(values)});
