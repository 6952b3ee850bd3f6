import assert from "node:assert/strict";
import { spawnSync, type SpawnSyncReturns } from "node:child_process";
import {
  appendFileSync,
  cpSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { after, before, describe, it } from "node:test";
import type { Browser, Page } from "playwright-core";
import { serveSite } from "../../tools/preview_site.ts";
import { launchChromium } from "../support/chromium.ts";
import { type TemporaryFile, temporaryFile } from "../support/databases.ts";
import { anchors, findPages, root } from "../support/doc_pages.ts";
import { runtimePath, startProcess } from "../support/processes.ts";
import { HANG_LIMIT_MS } from "../support/wait_for.ts";

const BASE = "/repo/";
const REPOSITORY = "https://example.com/owner/repo";

const SAMPLE = `# Sample

## 1. \`ctx.fail\` & \`--dry-run\`

Keep {{ this }}, \`{{ that }}\`, Promise<T> and { seconds: 5 }

See \`demo.ts\`
[in the shop](../examples/shop/).

\`\`\`ts file=api/[job].ts
const template = "{{ name }}";
\`\`\`

\`\`\`mermaid
flowchart LR
  pending --> succeeded
\`\`\`
`;

/** The repository with one more page, docs/sample.md, which is not yet in the contents. */
function repositoryWith(sample: string): TemporaryFile {
  const copy = temporaryFile("repository");
  mkdirSync(copy.path);
  for (const name of readdirSync(root)) {
    if (name === "docs") cpSync(root + name, join(copy.path, name), { recursive: true });
    else if (name !== "_site") symlinkSync(root + name, join(copy.path, name));
  }
  writeFileSync(join(copy.path, "docs/sample.md"), sample);
  return copy;
}

function listSample({ path }: TemporaryFile): void {
  appendFileSync(join(path, "docs/README.md"), "\n## Extra\n\n- [Sample](sample.md): a wrapped\n  description\n");
}

function build({ path }: TemporaryFile): SpawnSyncReturns<string> {
  return spawnSync(runtimePath("deno"), ["run", "-A", "--check", `${root}tools/site/build.ts`], {
    cwd: path,
    env: { ...process.env, SITE_URL: BASE, SITE_REPOSITORY_URL: REPOSITORY },
    encoding: "utf8",
  });
}

describe("building the site", () => {
  it("fails on a link to a missing page, heading or source file", async () => {
    await using copy = repositoryWith("[a](gone.md)\n[b](tutorial.md#gone)\n[c](../src/gone.ts)\n");
    listSample(copy);
    const { status, stderr } = build(copy);
    assert.equal(status, 1);
    assert.deepEqual(stderr.split("\n").filter((line) => line.startsWith("docs/sample.md")), [
      "docs/sample.md:1: dead link gone.md (no such file)",
      "docs/sample.md:2: dead link tutorial.md#gone (no such heading)",
      "docs/sample.md:3: dead link ../src/gone.ts (no such file)",
    ]);
  });

  it("fails on a page that the contents leave out", async () => {
    await using copy = repositoryWith(SAMPLE);
    const { status, stderr } = build(copy);
    assert.equal(status, 1);
    assert.match(stderr, /docs\/sample.md: add this page to docs\/README.md/);
  });
});

describe("the site under a base path", () => {
  let copy: TemporaryFile;
  let server: Awaited<ReturnType<typeof serveSite>>;
  let browser: Browser;

  before(async () => {
    copy = repositoryWith(SAMPLE);
    listSample(copy);
    const { status, stderr } = build(copy);
    assert.equal(status, 0, stderr);
    server = await serveSite(join(copy.path, "_site"), BASE, 0);
    browser = await launchChromium();
  });

  after(async () => {
    await browser?.close();
    await server?.close();
    await copy?.[Symbol.asyncDispose]();
  });

  async function open(path: string): Promise<Page> {
    const page = await browser.newPage();
    page.setDefaultTimeout(HANG_LIMIT_MS);
    await page.goto(server.url + BASE + path);
    // Buttons do nothing until Vue has mounted.
    await page.waitForFunction("document.querySelector('#app').__vue_app__ !== undefined");
    return page;
  }

  async function download(path: string): Promise<string> {
    const response = await fetch(server.url + path);
    assert.equal(response.status, 200, path);
    return await response.text();
  }

  it("leads from the home page to the tutorial, the API reference and the manual", async () => {
    await using page = await open("");
    await page.getByRole("figure", { name: "The path of an event" }).waitFor();
    assert.equal(
      await page.getByRole("banner").getByRole("link", { name: "llms" }).getAttribute("href"),
      `${BASE}llms.txt`,
    );
    await page.getByRole("link", { name: "Get started" }).click();
    await page.getByRole("heading", { level: 1, name: "Tutorial" }).waitFor();
    await page.getByRole("banner").getByRole("link", { name: "API reference" }).click();
    await page.getByRole("link", { name: "Core", exact: true }).first().click();
    await page.getByRole("link", { name: "createOutbox", exact: true }).first().click();
    await page.getByRole("link", { name: "← Manual" }).click();
    await page.locator(".VPSidebar").waitFor();
    assert.equal(page.url(), `${server.url}${BASE}docs/`);
  });

  it("shows the README as the overview", async () => {
    await using page = await open("overview.html");
    assert.equal(await page.locator(".edit-link a").getAttribute("href"), `${REPOSITORY}/blob/main/README.md`);
  });

  it("fits the home page on a phone", async () => {
    await using page = await open("");
    await page.setViewportSize({ width: 390, height: 800 });
    assert.equal(await page.evaluate("document.documentElement.scrollWidth"), 390);
  });

  const homes = {
    "maxAttempts": "reference/configuration",
    "ctx.signal": "api",
    "W001": "reference/checks",
    "--dry-run": "reference/cli",
    "graceful shutdown": "operations/relay",
    "DLQ": "operations/recovery",
    "tuning": "operations/scaling",
  };
  for (const [query, home] of Object.entries(homes)) {
    it(`finds ${query}`, async () => {
      await using page = await open("");
      await page.getByRole("button", { name: "Search" }).click();
      await page.locator("#localsearch-input").fill(query);
      await page.locator(`a.result[href^="${BASE}docs/${home}.html"]`).first().click();
      await page.waitForURL(({ pathname }) => pathname === `${BASE}docs/${home}.html`);
      const section = page.locator(new URL(page.url()).hash);
      await section.waitFor();
      assert.ok((await page.locator("main").innerText()).includes(query.replace("ctx.", "")));
    });
  }

  const answers: Record<string, string> = {
    "install": "installation.html#install-owed",
    "send an email 3 days later": "guides/scheduling.html",
    "run a job every night": "guides/scheduling.html",
    "why is my receiver not running": "operations/troubleshooting.html#a-receiver-is-not-running",
    "My handler doesn't run": "operations/troubleshooting.html#a-receiver-is-not-running",
    "How do I clean up old events?": "operations/maintenance.html#delete-old-events",
    "does it work with Prisma": "guides/orms.html#prisma",
    "what happens if the worker crashed": "operations/relay.html#when-a-relay-crashes",
    "kuber": "operations/deployment.html#kubernetes",
    "dashbord": "operations/dashboard.html",
  };
  const cases: [question: string, answer: string][] = [
    ...Object.entries(answers),
    // The reader may mean automatic retries or a requeue.
    ["Retry failed messages", "guides/retries.html"],
    ["Retry failed messages", "operations/recovery.html"],
  ];
  for (const [question, answer] of cases) {
    it(`answers "${question}" with ${answer} in the first three results`, async () => {
      await using page = await open("");
      await page.getByRole("button", { name: "Search" }).click();
      await page.locator("#localsearch-input").fill(question);
      const results = page.locator("a.result");
      await results.first().waitFor();
      const links = await Promise.all((await results.all()).slice(0, 3).map((link) => link.getAttribute("href")));
      assert.ok(links.some((link) => link?.startsWith(`${BASE}docs/${answer}`)), links.join(", "));
    });
  }

  /** The built pages whose HTML matches. */
  function pagesWith(pattern: RegExp): string[] {
    const cwd = join(copy.path, "_site");
    return globSync("**/*.html", { cwd }).filter((path) => pattern.test(readFileSync(join(cwd, path), "utf8")));
  }

  it("shows every example without sideways scrolling at 1360 pixels", async () => {
    await using page = await browser.newPage({ viewport: { width: 1360, height: 900 }, javaScriptEnabled: false });
    page.setDefaultTimeout(HANG_LIMIT_MS);
    const paths = pagesWith(/<pre\b/);
    assert.ok(paths.includes("index.html") && paths.includes("api-reference/~/fire.html"));
    const scrolling: string[] = [];
    for (const path of paths) {
      await page.goto(server.url + BASE + path);
      const scrolls = await page.evaluate(
        "[...document.querySelectorAll('html, pre, pre > code')].some((box) => box.scrollWidth > box.clientWidth)",
      );
      if (scrolls) scrolling.push(path);
    }
    assert.deepEqual(scrolling, []);
  });

  it("keeps the compiler's hints out of the API reference", async () => {
    const hints = pagesWith(/, pass (joinTransaction|withOrm)\(/);
    assert.deepEqual(hints.filter((path) => path.startsWith("api-reference")), []);
    const html = await download(`${BASE}api-reference/~/fire.html`);
    assert.match(html.replace(/<[^>]+>/g, ""), /into: FireInto,/);
  });

  for (const width of [390, 1280]) {
    it(`fits the API reference into a window of ${width} pixels`, async () => {
      await using page = await browser.newPage({ viewport: { width, height: 900 } });
      await page.goto(`${server.url}${BASE}api-reference/~/receiver.html`);
      await page.getByText("Declares a batch receiver").waitFor();
      assert.equal(await page.evaluate("document.documentElement.scrollWidth"), width);
    });
  }

  it("adds no hidden words to a heading", async () => {
    await using page = await open("docs/guides/ordering.html");
    assert.equal(await page.locator("h1").textContent(), "Process events in order \u200B");
  });

  it("shows braces, type parameters, code, diagrams and linked source files", async () => {
    await using page = await open("docs/sample.html");
    const text = await page.locator("main p").first().innerText();
    assert.equal(text, "Keep {{ this }}, {{ that }}, Promise<T> and { seconds: 5 }");
    assert.equal(await page.locator(".language-ts code").innerText(), 'const template = "{{ name }}";');
    await page.locator(".diagram svg").getByText("succeeded").waitFor();
    await page.getByRole("link", { name: "the shop" }).click();
    await page.getByRole("link", { name: "demo.ts", exact: true }).click();
    const source = readFileSync(`${root}examples/shop/demo.ts`, "utf8").trimEnd();
    assert.equal(await page.locator(".language-ts code").textContent(), source);
  });

  it("keeps the space between code and a link on the next line", async () => {
    await using page = await open("docs/sample.html");
    assert.equal(await page.locator("main p").nth(1).innerText(), "See demo.ts in the shop.");
  });

  it("gives every heading the anchor that GitHub gives it", async () => {
    for (const path of [...findPages("docs/**/*.md", "*.md"), "docs/sample.md"]) {
      const html = await download(
        BASE + path.replace(/^README/, "overview").replace("README.md", "").replace(/\.md$/, ".html"),
      );
      const ids = [...html.matchAll(/<h\d id="(.+?)"/g)].map(([, id]) => id);
      assert.deepEqual(ids, [...anchors(readFileSync(join(copy.path, path), "utf8"))], path);
    }
  });

  it("is served by the preview", async () => {
    const env = { SITE_URL: BASE, PORT: "0" };
    await using preview = startProcess(`${root}tools/preview_site.ts`, { runtime: "deno", cwd: copy.path, env });
    const address = (await preview.line(/^The site is at /)).split(" ").at(-1)!;
    assert.match(await (await fetch(`${address}llms.txt`)).text(), /^# owed/);
  });

  it("links to each page's Markdown from llms.txt", async () => {
    const text = await download(`${BASE}llms.txt`);
    assert.ok(text.endsWith(`## Extra\n\n- [Sample](${BASE}docs/sample.md): a wrapped description\n`), text);
    for (const [, link] of text.matchAll(/\]\((.+?)\)/g)) assert.match(await download(link!), /^# /);
  });
});
