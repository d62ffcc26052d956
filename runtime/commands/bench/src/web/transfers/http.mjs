// The HTTP server before the databases that `synod bench web` compares with.

import { createServer } from 'node:http';

/**
 * Answers POST requests with JSON, and prints the port.
 * @param {Record<string, (body: any) => unknown>} routes
 */
export function serve(routes) {
  const server = createServer((request, response) => {
    const parts = [];
    request.on('data', (part) => parts.push(part));
    request.on('end', async () => {
      let answer;
      try {
        answer = await routes[request.url](JSON.parse(Buffer.concat(parts).toString()));
      } catch (error) {
        response.statusCode = 500;
        answer = { code: 'internal', message: String(error) };
      }
      response.setHeader('Content-Type', 'application/json');
      response.end(JSON.stringify(answer));
    });
  });
  server.listen(0, '127.0.0.1', () => console.log(server.address().port));
}
