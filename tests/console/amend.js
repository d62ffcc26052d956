// @ts-check
/** Changes the node's answers on their way to a page, for texts and figures that a test has to know exactly. */

/**
 * Reloads the page, since it has a connection already.
 * @param {import('playwright-core').Page} page
 * @param {Record<string, (data: any, body: any) => unknown>} changes by path; each changes an answer or an event, or returns another answer
 */
export async function amend(page, changes) {
  /** @param {string} path */
  const changeOf = (path) => changes[path.split('?')[0]];
  await page.routeWebSocket(/live$/, (socket) => {
    const server = socket.connectToServer();
    /** @type {Map<number, {path: string, body: unknown}>} */
    const requests = new Map();
    socket.onMessage((text) => {
      const message = JSON.parse(String(text));
      if (message.path) requests.set(message.id, message);
      server.send(text);
    });
    server.onMessage((text) => {
      const message = JSON.parse(String(text));
      const request = requests.get(message.id);
      const change = request && changeOf(request.path);
      if (!change || !message.data) return socket.send(text);
      const data = change(message.data, request.body);
      socket.send(JSON.stringify(data ? { ...message, status: 200, data } : message));
    });
  });
  // Until its socket is open, a page asks by HTTP.
  await page.route((url) => !!changeOf(url.pathname), async (route) => {
    const response = await route.fetch();
    const json = await response.json();
    const data = changeOf(new URL(response.url()).pathname)(json, route.request().postDataJSON());
    await route.fulfill({ status: data ? 200 : response.status(), json: data ?? json });
  });
  await page.reload();
}
