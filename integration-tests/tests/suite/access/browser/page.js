// What a page can do to a server. Each function runs in the page, and returns what the page learns. A body is a list of bytes.

// A POST that needs no preflight. A page may send it anywhere.
exports.post = async (url, body) => {
  await fetch(url, { method: 'POST', mode: 'no-cors', credentials: 'include', body: new Blob([Uint8Array.from(body)], { type: 'text/plain' }) });
  return '';
};

// The body has the fields as a query string.
exports.form = (url, body) => {
  const form = Object.assign(document.createElement('form'), { method: 'post', action: url });
  const fields = new URLSearchParams(String.fromCharCode(...body));
  for (const [name, value] of fields) form.append(Object.assign(document.createElement('input'), { name, value }));
  document.body.appendChild(form).submit();
  return '';
};

exports.image = (url) => new Promise((resolve) => {
  const done = () => resolve('');
  Object.assign(new Image(), { onload: done, onerror: done, src: url });
});

exports.read = (url) => fetch(url).then((answer) => answer.text(), () => '');

// The first message.
exports.tail = (url) => new Promise((resolve) => {
  const socket = new WebSocket(url);
  socket.onclose = () => resolve('');
  socket.onmessage = ({ data }) => {
    resolve(data);
    socket.close();
  };
});
