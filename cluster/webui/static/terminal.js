// A terminal in a running task: terminal.html?task=ID, and optionally framework=ID. The master connects it to the agent.

import {byID} from './dom.js';
import {at, Refused, request} from './request.js';
import {FitAddon} from './xterm/fit.js';
import {Terminal} from './xterm/xterm.js';

const query = new URLSearchParams(location.search);
const task = query.get('task') ?? '';
const [main, status, again] = [byID('main'), byID('connection'), byID('again')];
byID('task').textContent = task;
document.title = `${task} – Terminal`;

const screen = new Terminal({fontSize: 14, cursorBlink: true, scrollback: 10_000});
const fit = new FitAddon();
screen.loadAddon(fit);
main.style.cssText = 'padding: 0; max-width: none; height: calc(100vh - 48px); background: #000;';
screen.open(main);
fit.fit();

/** @param {string} text @param {boolean} isOpen */
function show(text, isOpen) {
  status.textContent = text;
  status.className = !isOpen ? 'bad' : socket?.readyState === WebSocket.OPEN ? 'live' : '';
  again.hidden = isOpen;
}

/** @type {WebSocket|undefined} */
let socket;
const size = () => ({rows: screen.rows, columns: screen.cols});
const encoder = new TextEncoder();
/** @param {string|Uint8Array<ArrayBuffer>} message */
const send = (message) => { if (socket?.readyState === WebSocket.OPEN) socket.send(message); };
screen.onData((/** @type {string} */ text) => {
  const most = 64 << 10; // The master limits the size of a message.
  for (let i = 0; i < text.length; i += most) send(encoder.encode(text.slice(i, i + most)));
});
screen.onBinary((/** @type {string} */ text) => send(Uint8Array.from(text, (letter) => letter.charCodeAt(0))));
screen.onResize(() => send(JSON.stringify(size())));
new ResizeObserver(() => fit.fit()).observe(main);

async function connect() {
  show('Connecting…', true);
  try {
    const asked = new URLSearchParams({task_id: task, framework_id: query.get('framework') ?? ''});
    const {ticket} = await (await request(`/terminal?${asked}`, {method: 'POST', headers: {'Troupe-Page': '1'}})).json();
    socket = new WebSocket(at('/terminal').replace(/^http/, 'ws'));
    socket.binaryType = 'arraybuffer';
    socket.onopen = () => {
      send(JSON.stringify({ticket, ...size()}));
      show('Connected', true);
      screen.focus();
    };
    socket.onmessage = ({data}) => screen.write(new Uint8Array(data));
    socket.onclose = ({reason}) => show(reason || 'The connection is lost.', false);
  } catch (error) {
    if (error instanceof Refused && error.status === 401) {
      location.assign(`${at('/ui/login.html')}?${new URLSearchParams({to: location.pathname + location.search})}`);
      return;
    }
    show(/** @type {Error} */ (error).message, false);
  }
}
again.onclick = connect;
connect();
