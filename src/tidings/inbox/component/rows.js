// The messages in the list.

/** Keeps a row for each item in `list`. `onSeen` gets the ids of unseen items that appear in `scroller`. */
export class Rows {
  #list;
  #rowOf;
  #rows = new Map();
  #unseen = new Set();
  #watcher;
  #sizes;
  #ended = new AbortController();

  constructor(list, scroller, { rowOf, onSeen }) {
    this.#list = list;
    this.#rowOf = rowOf;
    // Items count as seen once half of them has been on the screen.
    this.#watcher = new IntersectionObserver((entries) => {
      if (document.hidden) return; // Firefox also observes in hidden tabs
      const seen = entries.filter(({ isIntersecting, target }) => isIntersecting && this.#unseen.has(target.id));
      if (seen.length > 0) onSeen(seen.map(({ target }) => target.id));
    }, { root: scroller, threshold: 0.5 });
    this.#sizes = new ResizeObserver(() => requestAnimationFrame(() => this.forEach((row) => row.measure())));
    this.#sizes.observe(list);
    list.addEventListener("keydown", (event) => this.#move(event));
    list.addEventListener("click", ignoreRepeated, { capture: true });
    document.addEventListener("visibilitychange", () => this.#watchAgain(), { signal: this.#ended.signal });
  }

  end() {
    this.#ended.abort();
    this.#watcher.disconnect();
    this.#sizes.disconnect();
    this.#rows.clear();
    this.#unseen.clear();
  }

  forEach(action) {
    this.#rows.forEach(action);
  }

  show(items) {
    const list = this.#list;
    const ids = new Set(items.map((item) => item.id));
    this.#unseen = new Set(items.filter((item) => item.seen_at === null).map((item) => item.id));
    // An element that is moved loses the focus. So rows are removed first, and the others keep their places.
    for (const id of this.#rows.keys()) {
      if (!ids.has(id)) this.#remove(id);
    }
    items.forEach((item, index) => {
      const row = this.#rows.get(item.id) ?? this.#add(item);
      row.show(item);
      if (list.children[index] !== row.element) list.insertBefore(row.element, list.children[index] ?? null);
    });
  }

  /** The position of the row that contains an element, or -1. */
  placeOf(element) {
    return [...this.#list.children].findIndex((row) => row.contains(element));
  }

  /** After an item was archived with the keyboard, the same button of the next one gets the focus. */
  buttonNear(place, name) {
    const { children } = this.#list;
    return children[Math.min(place, children.length - 1)]?.querySelector(`[name="${name}"]:not([hidden])`);
  }

  #add(item) {
    const row = this.#rowOf(item);
    this.#rows.set(item.id, row);
    this.#watcher.observe(row.element);
    return row;
  }

  #remove(id) {
    const { element } = this.#rows.get(id);
    this.#watcher.unobserve(element);
    this.#rows.delete(id);
    element.remove();
  }

  /** The observer only reports changes, so it would leave out the rows that appeared while the tab was hidden. */
  #watchAgain() {
    this.#watcher.disconnect();
    this.forEach((row) => this.#watcher.observe(row.element));
  }

  /** The arrow keys lead from item to item, past the buttons in between. */
  #move(event) {
    const [rows, current] = [this.#list.children, this.placeOf(event.target)];
    const index = { ArrowDown: current + 1, ArrowUp: current - 1, Home: 0, End: rows.length - 1 }[event.key];
    if (index === undefined || !rows[index]) return;
    event.preventDefault();
    rows[index].querySelector('[part~="link"]').focus();
  }
}

/** The second click of a double click would undo the first, or hit the row that has moved under the pointer. */
function ignoreRepeated(event) {
  if (event.detail < 2) return;
  event.preventDefault();
  event.stopPropagation();
}
