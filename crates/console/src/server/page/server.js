// Calls to the console's server, with the secret of the printed address.

const SECRET = 'preau-secret';

// The page takes the secret out of the address bar, where bystanders could read it. Other tabs, sites and ports can't read
// this storage.
if (location.hash.length > 1) {
  sessionStorage.setItem(SECRET, location.hash.slice(1));
  history.replaceState(null, '', location.pathname);
}
window.addEventListener('hashchange', () => location.reload());

export const hasSecret = () => sessionStorage.getItem(SECRET) !== null;

// Returns the server's answer. An error has its `status`: 0 if no server answers.
// It also has `why` if the server names a cause, and `range` for a field with a wrong number.
// An answer has `madeMs`: when the server made it, by this machine's clock.
export async function call(path, body) {
  const headers = { authorization: `Bearer ${sessionStorage.getItem(SECRET)}` };
  const request = { headers, signal: AbortSignal.timeout(20_000) };
  if (body) {
    request.method = 'POST';
    request.body = JSON.stringify(body);
    headers['content-type'] = 'application/json';
  }
  let response;
  try {
    response = await fetch(`/api/${path}`, request);
  } catch (cause) {
    throw Object.assign(new Error('no answer', { cause }), { status: 0 });
  }
  const madeMs = Date.now() - Number(response.headers.get('age')) * 1_000;
  if (response.ok) return { ...await response.json(), madeMs };
  const text = await response.text();
  let refused = { error: text };
  try { refused = JSON.parse(text); } catch { /* Refusals are plain text. */ }
  const { error, cause: why, range } = refused;
  throw Object.assign(new Error(error), { status: response.status, why, range });
}
