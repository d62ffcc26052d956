// @ts-check
/** What an agent keeps in the browser: its position, its own clauses, and the writes that the node may not have yet. */

/** @typedef {{ seq: number, term: string }} Write */
/** @typedef {[number, string | undefined][]} Changes Texts of clauses by their keys, or `undefined` for one that is gone. */
/**
 * What one or several handlers have done, which is kept as a whole or not at all.
 *
 * @typedef {object} Step
 * @property {Record<string, unknown>} state Entries that are `undefined` are removed.
 * @property {Changes} clauses
 * @property {Write[]} writes
 */

const STORES = ['state', 'clauses', 'writes'];
/** How many changes are written one after the other before they become one. */
const MAX_CHANGES = 1000;

export class Store {
  #db;
  #changes = 0;

  /** @param {IDBDatabase} db */
  constructor(db) {
    this.#db = db;
  }

  /** @param {string} name */
  static async open(name) {
    const request = indexedDB.open(name, 1);
    request.onupgradeneeded = () => {
      for (const store of STORES) request.result.createObjectStore(store, { autoIncrement: store === 'clauses' });
    };
    return new Store(await settled(request));
  }

  /** Reads all of it. */
  async read() {
    const stores = this.#db.transaction(STORES, 'readwrite');
    const [state, writes] = await Promise.all(['state', 'writes'].map((name) => entries(stores.objectStore(name))));
    return {
      state: Object.fromEntries(state),
      clauses: await this.#compact(stores),
      /** @type {Write[]} */
      writes: writes.map(([seq, term]) => ({ seq, term })),
    };
  }

  /** Makes one of all changes to the clauses, and returns them in their order. @param {IDBTransaction} stores */
  async #compact(stores) {
    const store = stores.objectStore('clauses');
    /** @type {Map<number, string>} */
    const known = new Map();
    /** @type {Changes[]} */
    const all = await settled(store.getAll());
    for (const [key, text] of all.flat()) {
      if (text === undefined) known.delete(key);
      else known.set(key, text);
    }
    const clauses = [...known].sort(([a], [b]) => a - b);
    store.clear();
    store.add(clauses);
    this.#changes = 1;
    return clauses;
  }

  /**
   * Writes what is to be sent to others waits for the disk, so that not even a power cut lets it be done anew.
   *
   * @param {Partial<Step>} step
   */
  async commit({ state = {}, clauses = [], writes = [] }) {
    const durability = writes.length > 0 ? 'strict' : 'relaxed';
    const stores = this.#db.transaction(STORES, 'readwrite', { durability });
    for (const [key, value] of Object.entries(state)) {
      if (value === undefined) stores.objectStore('state').delete(key);
      else stores.objectStore('state').put(value, key);
    }
    for (const { seq, term } of writes) stores.objectStore('writes').put(term, seq);
    if (clauses.length > 0) {
      stores.objectStore('clauses').add(clauses);
      if (++this.#changes > MAX_CHANGES) await this.#compact(stores);
    }
    stores.commit();
    await completed(stores);
  }

  /** Forgets a write that has been done. @param {number} seq */
  async settle(seq) {
    const stores = this.#db.transaction('writes', 'readwrite', { durability: 'relaxed' });
    stores.objectStore('writes').delete(seq);
    stores.commit();
    await completed(stores);
  }

  async clear() {
    const stores = this.#db.transaction(STORES, 'readwrite');
    for (const name of STORES) stores.objectStore(name).clear();
    await completed(stores);
  }
}

/** @param {IDBObjectStore} store @returns {Promise<[any, any][]>} */
async function entries(store) {
  const [keys, values] = await Promise.all([settled(store.getAllKeys()), settled(store.getAll())]);
  return keys.map((key, i) => [key, values[i]]);
}

/**
 * @template T
 * @param {IDBRequest<T>} request
 * @returns {Promise<T>}
 */
function settled(request) {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/** @param {IDBTransaction} stores */
function completed(stores) {
  return new Promise((resolve, reject) => {
    stores.oncomplete = () => resolve(undefined);
    stores.onabort = () => reject(stores.error);
  });
}
