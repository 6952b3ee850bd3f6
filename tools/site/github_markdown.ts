/**
 * Makes VitePress render pages that were written for GitHub.
 * @module
 */
import { slug } from "github-slugger";
import type { MarkdownOptions, MarkdownRenderer } from "vitepress";

/** The HTML that a page may use. Anything else that looks like a tag, such as `<T>`, is text. */
const HTML = /^\s*<(!--|\/?(br|details|summary|kbd|sub|sup|EventPath)\b)/;

export const githubMarkdown: MarkdownOptions = {
  anchor: { slugify: (heading) => slug(heading) },
  // It would read text such as `{ seconds: 5 }` as attributes.
  attrs: { disable: true },
  config: (md) => void md.use(hideTextFromVue).use(keepSpacesAtLineEnds).use(renderFences),
};

function hideTextFromVue(md: MarkdownRenderer): void {
  for (const type of ["text", "code_inline", "html_inline", "html_block"]) {
    const render = md.renderer.rules[type]!;
    md.renderer.rules[type] = (...args) => {
      const html = render(...args);
      // VitePress adds HTML without a tag to each heading: the entity in its link.
      const isText = type.startsWith("html") && html.includes("<") && !HTML.test(html);
      return (isText ? md.utils.escapeHtml(html) : html).replaceAll("{{", "&#123;&#123;");
    };
  }
}

/** Vue drops a line break between two elements, which would join a link to the code on the line before it. */
function keepSpacesAtLineEnds(md: MarkdownRenderer): void {
  md.renderer.rules.softbreak = () => " ";
}

function renderFences(md: MarkdownRenderer): void {
  const render = md.renderer.rules.fence!;
  md.renderer.rules.fence = (tokens, index, ...rest) => {
    const token = tokens[index]!;
    // The words after the language are for the tests of the examples, and GitHub does not show them either.
    token.info = token.info.split(" ")[0]!;
    if (token.info === "mermaid") return `<MermaidDiagram source="${md.utils.escapeHtml(token.content)}" />`;
    return render(tokens, index, ...rest);
  };
}
