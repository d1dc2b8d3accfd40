// A real OpenID provider on the loopback interface. Its login page asks only for a name.
const { once } = require('node:events');
const http = require('node:http');
const { text } = require('node:stream/consumers');
const { Provider } = require('oidc-provider');
const keys = require('./keys.js');

// Of the people who can log in, and of the programs that get JWTs by client credentials.
const GROUPS = { ana: ['shop', 'staff'], shipper: [], dashboard: ['shop'] };
const ALGORITHMS = { shipper: 'RS256', dashboard: 'ES256' };

const LOGIN_PAGE = `<!doctype html><title>Log in</title><link rel="icon" href="data:,">
<form method="post"><label>Who are you? <input name="user"></label><button>Log in</button></form>`;

let server;
let keyFetches = 0;

function configuration({ keyIds, secret, redirects }) {
  const people = Object.entries(redirects).map(([client_id, url]) => ({ client_id, redirect_uris: [url] }));
  const programs = Object.keys(ALGORITHMS).map((client_id) => ({ client_id, grant_types: ['client_credentials'], response_types: [] }));
  return {
    clients: [...people, ...programs].map((client) => ({ ...client, client_secret: secret })),
    jwks: { keys: keyIds.map(keys.privateJwk) },
    cookies: { keys: [secret] },
    pkce: { required: () => true },
    claims: { openid: ['sub'], profile: ['groups'], email: ['email'] },
    conformIdTokenClaims: false,
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, groups: GROUPS[sub] }) }),
    extraTokenClaims: (_, token) => ({ groups: GROUPS[token.clientId] }),
    ttl: Object.fromEntries(['AccessToken', 'ClientCredentials', 'Grant', 'IdToken', 'Interaction', 'Session'].map((kind) => [kind, 3600])),
    // Like the login page that comes with the package, its error page loads a remote font.
    renderError: (context, error) => { context.body = error; },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: {
        getResourceServerInfo: (_, resource, client) => ({
          scope: '',
          audience: resource.replace('urn:', ''),
          accessTokenFormat: 'jwt',
          jwt: { sign: { alg: ALGORITHMS[client.clientId] } },
        }),
      },
    },
  };
}

async function logIn(provider, request, response) {
  if (request.method === 'GET') return response.setHeader('content-type', 'text/html').end(LOGIN_PAGE);
  const accountId = new URLSearchParams(await text(request)).get('user');
  if (!GROUPS[accountId]) return provider.interactionFinished(request, response, { error: 'access_denied' });
  const { params } = await provider.interactionDetails(request, response);
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

// Starts it, in place of the one that runs. `redirects` has the redirect URL of each client that logs people in.
exports.start = async (settings) => {
  await exports.stop();
  const provider = new Provider(`http://127.0.0.1:${settings.port}`, configuration(settings));
  const answer = provider.callback();
  server = http.createServer((request, response) => {
    if (request.url === '/jwks') keyFetches += 1;
    // A restart then leaves no client with a dead connection.
    response.setHeader('connection', 'close');
    if (!request.url.startsWith('/interaction/')) return answer(request, response);
    return logIn(provider, request, response).catch((error) => response.writeHead(500).end(error.stack));
  });
  await once(server.listen(settings.port, '127.0.0.1'), 'listening');
};

exports.stop = async () => {
  if (!server?.listening) return;
  server.close().closeAllConnections();
  await once(server, 'close');
};

exports.keyFetches = () => keyFetches;
exports.sign = keys.sign;
