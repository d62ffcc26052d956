// @ts-check
/** What those parts share that try again. */

/**
 * Waits so many milliseconds, or until the signal, or the end of a connection.
 *
 * @param {number} pause
 * @param {AbortSignal} signal
 * @param {import('@libp2p/interface').Connection} [connection]
 * @returns {Promise<void>}
 */
export function sleep(pause, signal, connection) {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener('abort', end);
      connection?.removeEventListener('close', end);
      resolve();
    };
    const timer = setTimeout(end, pause);
    signal.addEventListener('abort', end);
    connection?.addEventListener('close', end);
    if (signal.aborted || (connection && connection.status !== 'open')) end();
  });
}

/** Why something has failed. A browser's WebSocket fails with an event that says nothing. @param {any} error @returns {string} */
export function reasonOf(error) {
  return error?.errors?.length > 0 ? reasonOf(error.errors[0]) : error?.message || 'the connection failed';
}
