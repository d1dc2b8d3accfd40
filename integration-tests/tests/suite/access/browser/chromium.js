// Drives one tab of a headless Chromium through its DevTools pipe, and serves an empty page for it.
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const http = require('node:http');
const { setTimeout: sleep } = require('node:timers/promises');
const page = require('./page.js');

const FLAGS = [
  '--headless',
  '--remote-debugging-pipe',
  '--disable-gpu',
  '--disable-dev-shm-usage',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--no-proxy-server',
  '--password-store=basic',
  // Only the tests' own names resolve.
  '--host-resolver-rules=MAP *.test 127.0.0.1, MAP localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
  // As root, Chromium does not start with its sandbox.
  ...(process.getuid() === 0 ? ['--no-sandbox'] : []),
];

let chromium;
let ended;
let sessionId;
let commands = 0;
let log = '';
// Answers and events since the step began.
let messages = [];

async function until(probe) {
  for (;;) {
    const found = probe();
    if (found) return found;
    if (ended) throw new Error(`Chromium has ended: ${log}`);
    await sleep(10);
  }
}

async function command(method, params) {
  const id = (commands += 1);
  chromium.stdio[3].write(`${JSON.stringify({ id, sessionId, method, params })}\0`);
  const { result, error } = await until(() => messages.find((message) => message.id === id));
  const failure = error ?? result.exceptionDetails;
  if (failure) throw new Error(`${method}: ${JSON.stringify(failure)}`);
  return result;
}

const events = (method) => messages.filter((message) => message.method === method).map((message) => message.params);

async function evaluate(expression) {
  return (await command('Runtime.evaluate', { expression, awaitPromise: true, returnByValue: true })).result.value;
}

// The status with which the server has answered, also where the page is not told.
function statusOf(url) {
  const sent = [...events('Network.requestWillBeSent'), ...events('Network.webSocketCreated')];
  const { requestId } = sent.find((event) => (event.request ?? event).url === new URL(url).href) ?? {};
  const own = (method) => events(method).find((event) => event.requestId === requestId);
  const refusal = own('Network.webSocketFrameError')?.errorMessage.match(/response code: (\d+)/);
  const upgrade = own('Network.webSocketHandshakeResponseReceived')?.response.status;
  return own('Network.responseReceivedExtraInfo')?.statusCode ?? upgrade ?? Number(refusal?.[1]);
}

async function loadedPage() {
  await until(() => events('Page.loadEventFired')[0]);
  return evaluate('({ url: location.href, text: (document.querySelector("pre") ?? document.body).textContent })');
}

// Returns the port of the empty page.
exports.start = async (program, folder) => {
  const env = { ...process.env, HOME: folder, XDG_CONFIG_HOME: folder, XDG_CACHE_HOME: folder };
  chromium = spawn(program, [...FLAGS, `--user-data-dir=${folder}/profile`], { env, stdio: ['ignore', 'ignore', 'pipe', 'pipe', 'pipe'] });
  chromium.on('close', () => { ended = true; });
  for (const source of [chromium, chromium.stdio[3], chromium.stdio[4]]) source.on('error', (error) => { log += error; });
  chromium.stderr.on('data', (text) => { log += text; });
  let rest = '';
  chromium.stdio[4].setEncoding('utf8').on('data', (text) => {
    const parts = (rest + text).split('\0');
    rest = parts.pop();
    messages.push(...parts.map((part) => JSON.parse(part)));
  });
  const { targetId } = await command('Target.createTarget', { url: 'about:blank' });
  ({ sessionId } = await command('Target.attachToTarget', { targetId, flatten: true }));
  await command('Page.enable');
  await command('Network.enable');
  await evaluate('document.readyState === "complete" || new Promise((resolve) => { onload = () => resolve(true); })');
  const site = http.createServer((_, response) => response.setHeader('content-type', 'text/html').end('<!doctype html><body>'));
  await once(site.listen(0, '127.0.0.1'), 'listening');
  return site.address().port;
};

// Chromium ends when its pipe is closed.
exports.stop = async () => {
  chromium?.stdio[3].end();
  await until(() => !chromium || ended);
};

// As if it were typed into the address bar. Returns the URL and the text of the page that it leads to.
exports.open = async (url) => {
  messages = [];
  const { errorText } = await command('Page.navigate', { url });
  if (errorText) throw new Error(`${url}: ${errorText}`);
  return loadedPage();
};

// Fills the page's only field and sends its form. Returns as `open` does.
exports.submit = async (value) => {
  messages = [];
  await evaluate(`document.querySelector('input').value = ${JSON.stringify(value)}; document.querySelector('button').click()`);
  return loadedPage();
};

// Has the open page call a function of page.js.
exports.act = async (name, url, body) => {
  messages = [];
  const text = await evaluate(`(${page[name]})(${JSON.stringify(url)}, ${JSON.stringify(body)})`);
  const status = await until(() => statusOf(url));
  // A form leaves the page, unless the answer is empty.
  if (name === 'form' && status !== 204) await loadedPage();
  return { status, text };
};

exports.pageCookies = () => evaluate('document.cookie');
