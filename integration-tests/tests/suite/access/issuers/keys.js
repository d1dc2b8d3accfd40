// Keys by their ids, made at first use, and JWTs signed with them. An id that begins with "rsa" is for RS256, any other for ES256.
const crypto = require('node:crypto');

const pairs = new Map();

function pair(id) {
  if (!pairs.has(id)) {
    const [type, options] = id.startsWith('rsa') ? ['rsa', { modulusLength: 2048 }] : ['ec', { namedCurve: 'P-256' }];
    pairs.set(id, crypto.generateKeyPairSync(type, options));
  }
  return pairs.get(id);
}

const jwk = (half) => (id) => ({ ...pair(id)[half].export({ format: 'jwk' }), kid: id, use: 'sig' });
exports.privateJwk = jwk('privateKey');
exports.publicJwk = jwk('publicKey');

// Also makes what no provider would: "none" has no signature, and the secret of HS256 is the public key.
exports.sign = (alg, kid, claims) => {
  const text = [{ alg, kid }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  const { privateKey, publicKey } = pair(kid);
  if (alg === 'none') return `${text}.`;
  const signature = alg === 'HS256'
    ? crypto.createHmac('sha256', publicKey.export({ type: 'spki', format: 'pem' })).update(text).digest()
    : crypto.sign('sha256', Buffer.from(text), { key: privateKey, dsaEncoding: 'ieee-p1363' });
  return `${text}.${signature.toString('base64url')}`;
};
