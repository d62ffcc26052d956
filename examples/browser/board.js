// @ts-check
import { find, join } from './join.js';

const { agent, name } = await join('board');
const input = find('#add input', HTMLInputElement);
// Before anything is awaited: the form is enabled, and without a handler it would reload the page.
find('#add', HTMLFormElement).onsubmit = async (event) => {
  event.preventDefault();
  const Text = input.value;
  input.value = '';
  await agent.run('broadcast(add(Who, Text))', { Who: name, Text });
};
input.focus();

const columns = await agent.query('column(Column, Title)');

const lists = new Map(columns.map(({ Column, Title }) => {
  const [section, title, list] = ['section', 'h2', 'ul'].map((tag) => document.createElement(tag));
  title.textContent = Title;
  section.append(title, list);
  find('#columns', HTMLElement).append(section);
  return [Column, list];
}));

agent.live('task(Id, Column, Who, Text)', (tasks) => {
  // The button that was pressed is there again, perhaps in another column.
  const focused = document.activeElement?.id;
  for (const [column, list] of lists) {
    list.replaceChildren(...tasks.filter((task) => task.Column === column).map(item));
  }
  if (focused) document.getElementById(focused)?.focus();
});

/** @param {import('/client/agent.js').Answer} task */
function item({ Id, Column, Who, Text }) {
  const [item, text, who] = ['li', 'p', 'small'].map((tag) => document.createElement(tag));
  text.textContent = Text;
  who.textContent = Who;
  item.append(text, who);
  if (lists.has(Column - 1)) item.append(button(`back-${Id}`, '←', `Move back: ${Text}`, `move(Id, ${Column - 1})`, Id));
  if (lists.has(Column + 1)) item.append(button(`on-${Id}`, '→', `Move on: ${Text}`, `move(Id, ${Column + 1})`, Id));
  item.append(button(`remove-${Id}`, '✕', `Remove: ${Text}`, 'remove(Id)', Id));
  return item;
}

/** @param {string} id @param {string} sign @param {string} label @param {string} event @param {string} Id */
function button(id, sign, label, event, Id) {
  const button = document.createElement('button');
  Object.assign(button, { id, textContent: sign, ariaLabel: label });
  button.onclick = () => agent.run(`broadcast(${event})`, { Id });
  return button;
}
