// The layout of an acyclic graph: each node is to the right of all its ancestors.

/**
 * @typedef {{name: string, parents?: string[]}} Node
 * @typedef {{name: string, column: number, row: number}} Place
 */

/**
 * Arranges nodes in columns and rows. Connected nodes are together, with the largest group first.
 * @param {Node[]} nodes all their parents must be in the list
 * @returns {{places: Map<string, Place>, columns: number, rows: number}}
 */
export function layers(nodes) {
  /** @type {Map<string, Place>} */
  const places = new Map();
  let [columns, rows] = [0, 0];
  for (const group of groups(nodes)) {
    const levels = levelsOf(group);
    straighten(levels);
    const height = Math.max(...levels.map((level) => level.length));
    for (const [column, level] of levels.entries()) {
      // Shorter levels are centered vertically.
      for (const [i, {name}] of level.entries()) places.set(name, {name, column, row: rows + Math.floor((height - level.length) / 2) + i});
    }
    rows += height;
    columns = Math.max(columns, levels.length);
  }
  return {places, columns, rows};
}

/** Returns the groups of connected nodes, regardless of the direction. @param {Node[]} nodes @returns {Node[][]} */
function groups(nodes) {
  /** @type {Map<string, Node[]>} */
  const neighbours = new Map(nodes.map((node) => [node.name, []]));
  const byName = new Map(nodes.map((node) => [node.name, node]));
  for (const node of nodes) {
    for (const parent of node.parents ?? []) {
      neighbours.get(parent)?.push(node);
      neighbours.get(node.name)?.push(/** @type {Node} */ (byName.get(parent)));
    }
  }
  const seen = new Set();
  const found = [];
  for (const first of nodes) {
    if (seen.has(first.name)) continue;
    seen.add(first.name);
    const group = [first];
    for (const node of group) { // The list grows during the loop.
      for (const next of neighbours.get(node.name) ?? []) {
        if (seen.has(next.name)) continue;
        seen.add(next.name);
        group.push(next);
      }
    }
    found.push(group);
  }
  return found.sort((a, b) => b.length - a.length);
}

/** Assigns each node to the level after the last of its parents. @param {Node[]} group @returns {Node[][]} */
function levelsOf(group) {
  const waiting = new Map(group.map((node) => [node.name, node.parents?.length ?? 0]));
  const children = childrenIn(group);
  const levels = [];
  for (let level = group.filter((node) => !node.parents?.length); level.length > 0;) {
    levels.push(level);
    const next = [];
    for (const node of level) {
      for (const child of children(node)) {
        const left = (waiting.get(child.name) ?? 0) - 1;
        waiting.set(child.name, left);
        if (left === 0) next.push(child);
      }
    }
    level = next;
  }
  return levels;
}

/** Sorts each level by the positions of connected nodes, to reduce crossing lines. @param {Node[][]} levels */
function straighten(levels) {
  /** @type {Map<string, number>} */
  const position = new Map();
  const note = (/** @type {Node[]} */ level) => level.forEach((node, i) => position.set(node.name, (i + 0.5) / level.length));
  const children = childrenIn(levels.flat());
  levels.forEach(note);
  const order = (/** @type {Node[]} */ level, /** @type {(node: Node) => string[]} */ neighbours) => {
    const wish = new Map(level.map((node) => {
      const near = neighbours(node).map((name) => position.get(name) ?? 0);
      return [node, near.length > 0 ? near.reduce((a, b) => a + b) / near.length : position.get(node.name) ?? 0];
    }));
    level.sort((a, b) => (wish.get(a) ?? 0) - (wish.get(b) ?? 0));
    note(level);
  };
  for (let round = 0; round < 4; round++) {
    for (const level of levels.slice(1)) order(level, (node) => node.parents ?? []);
    for (const level of levels.slice(0, -1).reverse()) order(level, (node) => children(node).map(({name}) => name));
  }
}

/** @param {Iterable<Node>} nodes @returns {(parent: Node) => Node[]} */
export function childrenIn(nodes) {
  const children = new Map();
  for (const node of nodes) for (const parent of node.parents ?? []) children.set(parent, [...children.get(parent) ?? [], node]);
  return ({name}) => children.get(name) ?? [];
}
