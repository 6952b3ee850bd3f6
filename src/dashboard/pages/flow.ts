import { html } from "hono/html";
import { type CausationNode, causationTree } from "../../operations/summaries/causation.ts";
import { type PageContext, RequestError, required, withUserInput } from "../request.ts";
import { badge, button, code, type Content, link, muted, note, time } from "../ui/components.ts";
import { formatDuration, plural } from "../ui/format.ts";
import type { Page } from "../ui/layout.ts";

/** Deeper levels would leave no width for their content. */
const MAX_INDENT = 8;

/** The events of a correlation id, nested by cause. */
export async function flowPage(context: PageContext): Promise<Page> {
  const id = required(context.fields, "id");
  const { roots, count, isPartial } = await withUserInput(() => causationTree(context.core, id));
  if (!roots[0]) throw new RequestError(404, "No event has this correlation id.");
  return {
    title: "Causation tree",
    section: "events",
    kind: "live",
    subtitle: [
      code(id),
      muted([isPartial && "more than ", plural(count, "event"), ", started ", time(context, roots[0].atMs)]),
    ],
    actions: button("Show as a list", "events", { correlation: id }),
    body: [
      isPartial && note("This chain is too long to draw in full. The list has every event."),
      tree(roots, roots[0].atMs, 0),
    ],
  };
}

function tree(nodes: readonly CausationNode[], startMs: number, depth: number): Content {
  const items = nodes.map(({ id, name, key, atMs, deliveries, effects }) => {
    const results = deliveries.map(({ receiverKey, status, count }) =>
      badge(status, count > 1 ? `${receiverKey} ×${count}` : receiverKey)
    );
    return html`
      <li>
        <div class="card item">
          <div class="row spread">
            <h2 class="row">${link(name, "event", { id })}${muted(code(key))}</h2>
            ${muted(`+${formatDuration(atMs - startMs)}`)}
          </div>
          <div class="row">${results}</div>
        </div>
        ${tree(effects, startMs, depth + 1)}
      </li>
    `;
  });
  return items.length > 0 && html`<ul class="tree ${depth > 0 && depth <= MAX_INDENT && "indented"}">${items}</ul>`;
}
