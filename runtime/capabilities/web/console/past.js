// @ts-check
/** The goals that were asked before, in this browser's tab. */

const KEY = 'synod-goals';
const MOST = 200;

export function past() {
  /** @type {string[]} */
  const goals = JSON.parse(sessionStorage.getItem(KEY) ?? '[]');
  let at = goals.length;
  let draft = '';
  return {
    /** @param {string} goal */
    add(goal) {
      if (goals[goals.length - 1] !== goal) goals.push(goal);
      goals.splice(0, goals.length - MOST);
      at = goals.length;
      sessionStorage.setItem(KEY, JSON.stringify(goals));
    },
    /**
     * Returns an earlier goal or a later one, if there is one.
     * @param {-1 | 1} by
     * @param {string} current
     */
    go(by, current) {
      const to = at + by;
      if (to < 0 || to > goals.length) return null;
      if (at === goals.length) draft = current;
      at = to;
      return at === goals.length ? draft : goals[at];
    },
  };
}
