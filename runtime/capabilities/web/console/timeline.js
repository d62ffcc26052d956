// @ts-check
/** The commands of a log as a timeline, the newest on top. */

import { callFilter } from './calls.js';
import { MOST_EFFECTS, commandItem, shortened } from './command.js';
import { h, sync } from './dom.js';
import { number } from './format.js';

const PAGE = 50;
/** So many are shown before the rest of the page is read, since commands can be large. */
const NEWEST = 8;
const MOST_KEPT = 2000;

/** @typedef {import('./command.js').Command} Command */

/**
 * @param {import('./link.js').Link} api
 * @param {(index: number) => void} chosen
 * @param {(why: unknown) => void} failed
 * @param {(command: Command) => void} came a command was read
 */
export function timeline(api, chosen, failed, came) {
  const list = h('ol', { class: 'timeline', 'aria-label': 'Commands, the newest first', onkeydown: move });
  const older = h('button', { type: 'button', onclick: () => turn(-PAGE) }, 'Older');
  const newer = h('button', { type: 'button', onclick: () => turn(PAGE) }, 'Newer');
  const range = h('span', { class: 'muted' });
  const element = h('section', { class: 'card flush' },
    h('div', { class: 'head' }, h('h3', {}, 'Log'), range, h('span', { class: 'buttons' }, newer, older)), callFilter(select), list);

  /** What is in the log stays as it is. @type {Map<number, Command>} */
  const known = new Map();
  let [space, first, last, end, at] = ['', 1, 0, 0, 0];
  let stop = () => {};
  /** @type {(() => void) | null} */
  let unfollow = null;
  let timer = 0;
  /** The place that was brought into view. */
  let seen = 0;

  /** The conditions on calls, and the newest commands that meet them, in their order. */
  let conditions = '';
  /** @type {Command[]} */
  let found = [];
  /** So many of the newest ones are before the page. */
  let skipped = 0;
  /** @type {(() => void) | null} */
  let endSearch = null;

  /** Shows only the writes of some calls, from all of the log. @param {string} query */
  function select(query) {
    endSearch?.();
    [conditions, found, skipped, endSearch] = [query, [], 0, null];
    // The same command has other effects now.
    sync(list, [], () => 0, () => h('li'));
    draw();
    if (!query) return;
    endSearch = api.follow({ path: `${path(first)}&follow=true${query}` }, {
      event(command) {
        if (command.index <= (found.at(-1)?.index ?? 0)) return;
        if (found.push(shortened(command)) > MOST_KEPT) found.shift();
        drawSoon();
      },
      end(why) {
        endSearch = null;
        failed(why);
      },
    });
  }

  /** @param {number} by */
  function turn(by) {
    if (conditions) {
      skipped = Math.max(0, skipped - by);
      draw();
      return;
    }
    end = Math.max(first + PAGE - 1, Math.min(last, end + by));
    load().catch(failed);
  }

  /** Fetches what is not known of the page. */
  async function load() {
    stop();
    let isStale = false;
    const from = Math.max(first, end - PAGE + 1);
    draw();
    list.setAttribute('aria-busy', 'true');
    const missing = Array.from({ length: end - from + 1 }, (_, i) => from + i).filter((index) => !known.has(index));
    if (missing.length > 0) {
      const [read, cancel] = fetch(missing[0], missing[missing.length - 1]);
      stop = () => {
        isStale = true;
        cancel();
      };
      await read;
      if (isStale) return;
      draw();
    }
    list.removeAttribute('aria-busy');
  }

  /** @param {any} command */
  function keep(command) {
    const kept = shortened(command);
    known.set(command.index, kept);
    came(kept);
    drawSoon();
  }

  /** Many commands are drawn at once. */
  function drawSoon() {
    timer ||= setTimeout(() => {
      timer = 0;
      draw();
    }, 50);
  }

  /** @param {number} from */
  const path = (from) => `/v1/log?space=${encodeURIComponent(space)}&from=${from}&effects=${MOST_EFFECTS + 1}&summary=true`;

  /**
   * @param {number} from
   * @param {number} to
   * @returns {[Promise<void>, () => void]} what ends with the answer, and what cancels it
   */
  function fetch(from, to) {
    let cancel = () => {};
    /** @type {Promise<void>} */
    const read = new Promise((resolve, reject) => {
      const end = api.follow({ path: `${path(from)}&to=${to}` }, { event: keep, end: (why) => (why ? reject(why) : resolve()) }, false);
      cancel = () => {
        end();
        resolve();
      };
    });
    return [read, cancel];
  }

  /** Shows the newest commands as they come, and then the older ones of the page. */
  function follow() {
    if (unfollow || last === 0) return;
    stop();
    end = last;
    const newest = last;
    const from = Math.max(first, newest - NEWEST + 1);
    list.setAttribute('aria-busy', 'true');
    unfollow = api.follow({ path: `${path(from)}&follow=true` }, {
      event(command) {
        if (command.index > last) {
          if (end === last) end = command.index;
          last = at = command.index;
        }
        keep(command);
        if (command.index === newest) load().catch(failed);
      },
      end(why) {
        unfollow = null;
        failed(why);
      },
    });
  }

  function draw() {
    const from = Math.max(first, end - PAGE + 1);
    /** @type {Command[]} */
    const commands = found.slice(0, found.length - skipped).slice(-PAGE).reverse();
    for (let index = end; !conditions && index >= from; index--) {
      const command = known.get(index);
      if (command) commands.push(command);
    }
    if (commands.length > 0 && unfollow) list.removeAttribute('aria-busy');
    range.textContent = last ? `${number(from)} to ${number(end)} of ${number(last)}` : 'empty';
    older.disabled = from <= first;
    newer.disabled = end >= last;
    if (conditions) {
      range.textContent = `${found.length < MOST_KEPT ? '' : 'the newest '}${number(found.length)} found`;
      [older.disabled, newer.disabled] = [skipped + PAGE >= found.length, skipped === 0];
    }
    const entry = commands.some(({ index }) => index === at) ? at : commands[0]?.index;
    sync(list, commands, (command) => command.index, (command) => commandItem(command, chosen), (element, command) => {
      const isAt = command.index === at;
      element.classList.toggle('later', command.index > at);
      // Tab enters the list once; arrow keys go on from there.
      /** @type {HTMLElement} */ (element.firstElementChild).tabIndex = command.index === entry ? 0 : -1;
      if (isAt) element.firstElementChild?.setAttribute('aria-current', 'true');
      else element.firstElementChild?.removeAttribute('aria-current');
    });
    const marked = list.querySelector('[aria-current]')?.parentElement;
    if (marked && at !== seen) {
      seen = at;
      const isInView = marked.offsetTop >= list.scrollTop && marked.offsetTop + 24 <= list.scrollTop + list.clientHeight;
      if (!isInView) list.scrollTop = marked.offsetTop - list.clientHeight / 3;
    }
    for (const index of known.keys()) {
      if (known.size <= MOST_KEPT) break;
      if (index < from || index > end) known.delete(index);
    }
  }

  return {
    element,
    /**
     * Shows the log with a place in it marked, which is brought into view.
     * @param {{space: string, first: number, last: number, at: number, isNow: boolean}} to
     */
    async show(to) {
      const isOther = to.space !== space;
      if (isOther) {
        known.clear();
        sync(list, [], () => 0, () => h('li'));
      }
      if (isOther || !to.isNow) {
        unfollow?.();
        unfollow = null;
      }
      const isInView = !isOther && to.at <= end && to.at > end - PAGE;
      ({ space, first } = to);
      if (conditions && (isOther || !endSearch)) select(conditions);
      if (to.isNow && unfollow) return;
      ({ last, at } = to);
      if (to.isNow) {
        follow();
        draw();
      } else {
        if (!isInView) end = Math.min(last, Math.max(at + 12, first + PAGE - 1));
        await load();
      }
    },
    /** When a command was written, if it was read. @param {number} index */
    written: (index) => known.get(index)?.micros,
    /** Ends what is followed, until it is shown again. */
    hide() {
      endSearch?.();
      endSearch = null;
      unfollow?.();
      unfollow = null;
    },
  };
}

/** @param {KeyboardEvent} event */
function move(event) {
  const item = document.activeElement?.closest('li');
  const next = { ArrowDown: item?.nextElementSibling, ArrowUp: item?.previousElementSibling }[event.key];
  if (!next) return;
  event.preventDefault();
  next.querySelector('button')?.focus();
}
