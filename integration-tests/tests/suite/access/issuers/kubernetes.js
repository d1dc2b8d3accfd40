// The two routes by which a Kubernetes API server publishes its keys: over TLS, only for a service account, each in one media type.
const { execFileSync } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const https = require('node:https');
const path = require('node:path');
const keys = require('./keys.js');

let server;

// Leaves the certificate of their CA in `folder` as ca.crt.
function certificateAndKey(folder) {
  const make = (more) => {
    const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 ${more}`;
    execFileSync('openssl', request.split(' '), { cwd: folder, stdio: 'pipe' });
  };
  make('-subj /CN=kubernetes -keyout ca.key -out ca.crt');
  const extensions = '-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE';
  make(`-subj /CN=api -CA ca.crt -CAkey ca.key ${extensions} -keyout api.key -out api.crt`);
  return { cert: fs.readFileSync(path.join(folder, 'api.crt')), key: fs.readFileSync(path.join(folder, 'api.key')) };
}

// Returns its URL.
exports.start = async ({ folder, token, keyId }) => {
  server = https.createServer(certificateAndKey(folder));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `https://127.0.0.1:${server.address().port}`;
  const routes = {
    '/.well-known/openid-configuration': ['application/json', { issuer: url, jwks_uri: `${url}/openid/v1/jwks` }],
    '/openid/v1/jwks': ['application/jwk-set+json', { keys: [keys.publicJwk(keyId)] }],
  };
  server.on('request', ({ url: route, headers }, response) => {
    const [type, body] = routes[route] ?? [];
    if (headers.authorization !== `Bearer ${token}`) return response.writeHead(401).end();
    if (!body) return response.writeHead(404).end();
    const accepted = (headers.accept ?? '*/*').split(',').map((range) => range.split(';')[0].trim());
    if (!accepted.includes(type) && !accepted.includes('*/*')) return response.writeHead(406).end();
    return response.setHeader('content-type', type).end(JSON.stringify(body));
  });
  return url;
};

exports.stop = () => { server?.close(); };
exports.sign = keys.sign;
